#!/bin/sh
# Writes the packages of the three libraries into FOLDER. For each bundle it adds an archive, and a
# gem, a wheel and an npm tarball with the programs. Registries refuse the packages unless --public
# is given; they then name $MUSTER_REPOSITORY, if that is set, as the address of their source.
# usage: pack.sh [--public] FOLDER [BUNDLE...]
set -eu
here=$(dirname "$0")
export MUSTER_PUBLIC=
if [ "$1" = --public ]; then
    MUSTER_PUBLIC=yes
    shift
fi
folder=$1
shift
mkdir -p "$folder"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

for bundle; do
    read -r arch _ <"$bundle/platform"
    name=muster-$(sh "$here/version.sh")-linux-$arch
    sh "$here/prefix.sh" "$bundle" "$stage/$name"
    tar -C "$stage" --sort=name --owner=0 --group=0 -czf "$folder/$name.tar.gz" "$name"
done
sh "$here/../sdk/ruby/pack.sh" "$folder" "$@"
sh "$here/../sdk/python/pack.sh" "$folder" "$@"
if command -v node >/dev/null && [ -d "$here/../sdk/typescript/node_modules/typescript" ]; then
    sh "$here/../sdk/typescript/scripts/pack.sh" "$folder" "$@"
else
    echo "pack.sh: the npm tarballs are not built: that needs Node.js and npm" >&2
    [ -z "$MUSTER_PUBLIC" ]
fi
