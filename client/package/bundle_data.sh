#!/bin/sh
# Completes a bundle: a folder with muster's programs that works at any path. It has
#   bin/       the programs
#   lib/       their shared libraries, unless they are static
#   zoneinfo/  time zones, for systems that have none
#   licenses/  those of the libraries and the time zones
#   platform   one line: the architecture, then "static" or the version of glibc that is needed
# There are no symbolic links, because npm drops them.
# usage: bundle_data.sh BUNDLE PLATFORM
set -eu
mkdir "$1/zoneinfo"
tar -C /usr/share/zoneinfo -ch --hard-dereference --exclude=./posix --exclude=./right \
    --exclude=./localtime . | tar -C "$1/zoneinfo" -x
cp /usr/share/doc/tzdata/copyright "$1/licenses/tzdata"
cp -RL /usr/share/common-licenses "$1/licenses/"
echo "$2" >"$1/platform"
chmod -R a+rX "$1"
