#!/bin/sh
# Lays a bundle out as the archive and the container image have it. The result can be copied over
# /usr/local, because the bundle stays in a folder of its own.
# usage: prefix.sh BUNDLE FOLDER
set -eu
umask 022
mkdir -p "$2/bin" "$2/lib/muster"
cp -R "$1"/. "$(dirname "$0")/../../LICENSE" "$2/lib/muster/"
for program in "$2"/lib/muster/bin/*; do
    ln -s "../lib/muster/bin/${program##*/}" "$2/bin/"
done
