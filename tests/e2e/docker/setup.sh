#!/bin/bash
# Gives a Debian machine what the tests of containers need, and keeps whatever it has already.
# Run it as root, on a machine that is meant for tests: the engine stays running.
#   engine   installs Docker with Compose and Buildx, and starts it
#   images   pulls the base images; without a registry, builds stand-ins from Debian's packages
set -euo pipefail
unset CDPATH
cd "$(dirname "$0")"
# shellcheck source=tests/lib/downloads.sh
. ../../lib/downloads.sh

ENGINE_LOG=/var/log/dockerd.log
PLUGINS=/usr/local/lib/docker/cli-plugins
PULL_S=240 # after that, a stand-in is quicker
START_S=120

say() { echo "docker/setup.sh: $*" >&2; }
succeeds() { "$@" >/dev/null 2>&1; }

# For machines without an init system, where the package does not start the engine.
start_engine() {
    say "starting dockerd"
    # An engine that was killed leaves these, and their numbers may be those of other processes.
    succeeds pidof dockerd || rm -f /run/docker.pid
    succeeds pidof containerd || rm -f /run/docker/containerd/containerd.pid
    setsid dockerd </dev/null >$ENGINE_LOG 2>&1 &
    local deadline=$((SECONDS + START_S))
    until succeeds docker version; do
        if ! succeeds kill -0 $! || ((SECONDS > deadline)); then
            tail -n 5 $ENGINE_LOG >&2
            say "dockerd did not start; see $ENGINE_LOG"
            return 1
        fi
        sleep 0.2
    done
}

# Debian 12 has neither Buildx nor Compose 2, but those of Debian 13 run there.
install_plugin() {
    local folder
    folder=$(mktemp -d)
    unpack_from_debian_13 "$folder" "docker-$1"
    install -D -t $PLUGINS "$folder/usr/libexec/docker/cli-plugins/docker-$1"
    rm -r "$folder"
}

provide_engine() {
    succeeds docker version || succeeds command -v dockerd ||
        apt_install docker.io docker-compose apparmor ca-certificates iptables mmdebstrap
    succeeds command -v docker || apt_install docker-cli # a package of its own in Debian 13
    succeeds docker version || start_engine
    for plugin in compose buildx; do
        succeeds docker $plugin version || install_plugin $plugin
    done
}

# build_debian NAME: like the published image, it has no manuals, keeps no index for apt, and starts
# no services. It takes this machine's mirror, settings for that mirror, and extra certificates.
# shellcheck disable=SC2016  # $1 in a hook is the image's root
build_debian() {
    local mirror settings archive authorities=/usr/local/share/ca-certificates
    succeeds command -v mmdebstrap || apt_install mmdebstrap
    mirror=$(debian_mirror)
    settings=$(apt-config dump Acquire::{Check-Valid-Until,Check-Date,http::Proxy})
    archive=$(mktemp --suffix=.tar)
    mmdebstrap --quiet --variant=minbase --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
        --aptopt="Acquire::Languages \"none\"; $settings" \
        --aptopt='Dir::Cache { pkgcache ""; srcpkgcache ""; }' \
        --dpkgopt={force-unsafe-io,path-exclude=/usr/share/{doc,info,locale,man}/'*'} \
        --dpkgopt='path-include=/usr/share/doc/*/copyright' \
        --customize-hook='printf "#!/bin/sh\nexit 101\n" >"$1/usr/sbin/policy-rc.d"' \
        --customize-hook='chmod 755 "$1/usr/sbin/policy-rc.d"' \
        --customize-hook="[ ! -d $authorities ] || cp -RL --parents $authorities \"\$1\"" \
        bookworm "$archive" "$mirror"
    docker import --change='CMD ["bash"]' "$archive" "$1"
    rm "$archive"
}

build_postgres() { docker build --quiet --tag "$1" postgres; }

provide_images() {
    docker version >/dev/null
    for image in debian:bookworm-slim postgres:15; do
        if ! succeeds docker image inspect $image &&
            ! timeout $PULL_S docker pull --quiet $image; then
            say "cannot pull $image: building a stand-in"
            "build_${image%:*}" $image >/dev/null
        fi
    done
}

case $* in
engine | images) "provide_$1" ;;
*) say "usage: setup.sh engine | images" && exit 2 ;;
esac
