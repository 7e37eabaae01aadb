#!/bin/sh
# Makes the npm tarballs of the library and of the programs, with the version of those programs.
# usage: pack.sh PROGRAMS FOLDER
set -eu
umask 022
scripts=$(dirname "$0")
programs=$1 folder=$2
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
version=$("$programs/muster" --version | cut -d ' ' -f 2)
mkdir -p "$folder" "$stage/library/package" "$stage/programs/package"

node "$scripts/build.js" "$stage/library/package/dist"
sh "$scripts/../../bundle_programs.sh" "$programs" "$stage/programs/package"
for part in library programs; do
    cp "$scripts/../../../../LICENSE" "$stage/$part/package/"
    name=$(node "$scripts/manifest.js" $part "$version" "$stage/$part/package")
    # Several times faster than `npm pack`.
    tar -C "$stage/$part" --sort=name --owner=0 --group=0 --numeric-owner -cz package \
        >"$folder/$name-$version.tgz"
done
