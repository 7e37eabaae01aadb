# One image for everything (docs/containers.md): docker build -f compose/Dockerfile -t muster .

FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
        cmake ninja-build gcc libc6-dev pkg-config dpkg-dev patchelf tzdata \
        libzmq3-dev libmsgpack-dev liblmdb-dev libjansson-dev libyaml-dev libsodium-dev \
        libmicrohttpd-dev libczmq-dev libpq-dev zlib1g-dev libcurl4-openssl-dev
WORKDIR /src
# Copy only the source, so that changes to tests and docs do not trigger a rebuild.
COPY CMakeLists.txt LICENSE ./
COPY proto proto
COPY broker broker
COPY client client
COPY worker worker
COPY docs/completion docs/completion
COPY docs/man docs/man
COPY tests/bench tests/bench
COPY tests/lib/preload.cmake tests/lib/slow_sync.c tests/lib/
# The build type None skips optimization and compiles three times as fast.
ARG MUSTER_BUILD_TYPE=Release
# The commit for --version is passed in because the Git metadata is not copied.
ARG MUSTER_COMMIT=
# Use the same hardening flags as Debian's own packages.
ENV DEB_BUILD_MAINT_OPTIONS=hardening=+all DEB_CFLAGS_MAINT_STRIP="-g -O2"
RUN CFLAGS="$(dpkg-buildflags --get CPPFLAGS) $(dpkg-buildflags --get CFLAGS)" \
    LDFLAGS="$(dpkg-buildflags --get LDFLAGS)" \
    cmake -S . -B build -G Ninja -DCMAKE_BUILD_TYPE=$MUSTER_BUILD_TYPE -DMUSTER_TESTS=OFF \
        -DMUSTER_COMMIT="$MUSTER_COMMIT" \
    && ninja -C build programs \
    && sh client/package/bundle_programs.sh build/bin bundle \
    && sh client/package/prefix.sh bundle /opt/muster

FROM debian:bookworm-slim AS image
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/*
# New volumes inherit the owner and mode of the directory they are mounted on.
RUN groupadd --system --gid 990 muster \
    && useradd --system --uid 990 --gid 990 --no-create-home muster \
    && install -d -o muster -g muster -m 700 /var/lib/muster /keys /all-keys/broker \
        /all-keys/worker /all-keys/scheduler /all-keys/monitor /all-keys/web /all-keys/admin
# For other images: COPY --from=muster /opt/muster /usr/local
COPY --from=build /opt/muster /opt/muster
RUN ln -s /opt/muster/bin/* /usr/local/bin/
# Files for the Compose cluster. Setting the owner keeps them readable regardless of the clone's umask.
COPY --chown=muster docs/examples/package-audit/*.sh compose/keys.sh compose/schedules.yaml \
     compose/alerts.yaml /usr/share/muster/
# `muster up` reads muster.yaml from here.
WORKDIR /etc/muster
# Use a numeric ID so that Kubernetes can verify that the user is not root.
USER 990:990
VOLUME /var/lib/muster
EXPOSE 7680
CMD ["muster", "up", "--data", "/var/lib/muster", "--listen", "0.0.0.0:7680"]

# Builds the library packages without binaries:
# docker build -f compose/Dockerfile --target libraries --output build/packages .
# These two stages follow the image because, without BuildKit, Docker builds every stage up to the
# target, whether or not the target uses it.
FROM debian:bookworm-slim AS pack
RUN apt-get update && apt-get install -y --no-install-recommends \
        ca-certificates npm ruby python3-setuptools python3-wheel
WORKDIR /src
COPY client/sdk/typescript/package*.json client/sdk/typescript/
RUN npm ci --prefix client/sdk/typescript --no-audit --no-fund --ignore-scripts --omit=optional
COPY CMakeLists.txt LICENSE ./
COPY client/package client/package
COPY client/sdk client/sdk
RUN sh client/package/pack.sh /packages

FROM scratch AS libraries
COPY --from=pack /packages /

# The last stage is the default target, so a build without --target produces the image.
FROM image
