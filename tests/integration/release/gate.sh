#!/bin/sh
# The last check before a release. Run as root on Debian 12 or Alpine with Node.js, it installs what
# gate.py needs, and runs it. On x86-64, it then installs the Debian packages, so use a container.
# On success it leaves a copy of the packages' checksums, which client/package/publish.sh requires.
# usage: gate.sh PACKAGES
set -eu
here=$(dirname "$0")
if [ -e /etc/alpine-release ]; then
    target=alpine
    apk add bash python3 py3-pyzmq py3-msgpack ruby ruby-bundler
    gem install rubygems-generate_index
else
    target=$(uname -m)
    apt-get -qq update
    apt-get -qq install --no-install-recommends python3-venv python3-zmq python3-msgpack \
        ruby-bundler
fi
rm -f "$1/passed-$target"
PYTHONPATH=$here/.. /usr/bin/python3 -B "$here/gate.py" "$1"
# These come last, since the tests above must not find an installed muster.
if [ "$target" = x86_64 ]; then
    apt-get -qq install --no-install-recommends "$(cd "$1" && pwd)"/*.deb
    for program in musterd muster-worker muster muster-web muster-alerts; do
        "/usr/bin/$program" --version
    done
fi
cp "$1/SHA256SUMS" "$1/passed-$target"
