#!/bin/sh
# Makes the npm tarball of the library, and for each bundle one of its programs.
# client/package/pack.sh calls it, and explains MUSTER_PUBLIC and MUSTER_REPOSITORY.
# usage: pack.sh FOLDER [BUNDLE...]
set -eu
umask 022
scripts=$(dirname "$0")
version=$(sh "$scripts/../../../package/version.sh")
folder=$1
shift
mkdir -p "$folder"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# pack_tarball library|programs BUNDLE...: what is in $stage/package
pack_tarball() {
    cp "$scripts/../../../../LICENSE" "$stage/package/"
    sh "$scripts/../../../package/readme.sh" typescript >"$stage/package/README.md"
    name=$(node "$scripts/manifest.js" "$stage/package" "$version" "$@")
    # Several times faster than `npm pack`. Like that, it lists only files, and no folders.
    (cd "$stage" && find package -type f | LC_ALL=C sort |
        tar --owner=0 --group=0 --numeric-owner -czT -) >"$folder/$name-$version.tgz"
    rm -r "$stage/package"
}

node "$scripts/build.js" "$stage/package/dist"
chmod +x "$stage/package/dist/esm/cli/main.js" "$stage/package/dist/cjs/bullmq/move/main.js"
pack_tarball library "$@"
for bundle; do
    cp -R "$bundle" "$stage/package"
    pack_tarball programs "$bundle"
done
