# One image for all services: docker build -f compose/Dockerfile -t muster .

FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
        cmake ninja-build gcc libc6-dev pkg-config \
        libzmq3-dev libmsgpack-dev liblmdb-dev libjansson-dev libyaml-dev libsodium-dev \
        libmicrohttpd-dev libczmq-dev libpq-dev zlib1g-dev libcurl4-openssl-dev
WORKDIR /src
# Only what is compiled, so that other changes do not cause a new build.
COPY CMakeLists.txt .
COPY proto proto
COPY broker broker
COPY client client
COPY worker worker
COPY docs/completion docs/completion
COPY docs/man docs/man
COPY tests/bench tests/bench
# None compiles three times as fast, without optimization.
ARG MUSTER_BUILD_TYPE=Release
RUN cmake -S . -B build -G Ninja -DCMAKE_BUILD_TYPE=$MUSTER_BUILD_TYPE -DMUSTER_TESTS=OFF \
    && ninja -C build programs \
    && strip build/bin/muster*

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
        libzmq5 liblmdb0 libjansson4 libyaml-0-2 libsodium23 tzdata \
        libmicrohttpd12 libczmq4 libpq5 zlib1g libcurl4 ca-certificates \
    && rm -rf /var/lib/apt/lists/*
# New volumes inherit the owner and mode of the directory they are mounted on.
RUN useradd --system --uid 990 --no-create-home muster \
    && install -d -o muster -g muster -m 700 /var/lib/muster /keys /all-keys/broker \
        /all-keys/worker /all-keys/scheduler /all-keys/monitor /all-keys/web /all-keys/admin
COPY --from=build /src/build/bin/muster* /usr/local/bin/
# Owned by the user that runs them, so they are readable whatever umask the repository was cloned with.
COPY --chown=muster docs/examples/package-audit/*.sh compose/keys.sh compose/schedules.yaml \
     compose/alerts.yaml /usr/share/muster/
USER muster
