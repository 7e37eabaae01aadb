#!/bin/sh
# The work of ./run release: static programs for each architecture, and their packages in
# FOLDER/packages, along with the Debian packages from FOLDER/debian. zig, the libraries and their
# sources stay in a cache that all clones share.
# usage: release.sh FOLDER
set -eu
here=$(dirname "$0")
folder=$1
packages=$folder/packages
# The cache is outside of the clone, also because configure scripts fail on a path with spaces.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/muster/release

ARCHITECTURES='x86_64 aarch64'
# Debian's source packages, each after those that it needs. recipes/ has a file for each.
LIBRARIES='zlib lmdb libyaml jansson msgpack-c libsodium zeromq3 czmq libmicrohttpd mimalloc
    openssl curl postgresql-15'
ZIG_VERSION=0.15.2
ZIG_SHA256=4c0f1c18284dff9edd9216bff4bc6f88679d8657f4244d6cd8ea597452172d82 # of zig_impl_linux-64

say() { printf 'run: %s\n' "$*"; }
die() {
    printf 'run: %s\n' "$*" >&2
    exit 2
}

install_zig_if_missing() {
    export PATH="$cache/zig/bin:$PATH" ZIG_GLOBAL_CACHE_DIR="$cache/zig-cache"
    [ "$(zig version 2>/dev/null)" != $ZIG_VERSION ] || return 0
    command -v micromamba >/dev/null ||
        die "a release needs zig $ZIG_VERSION. Put it on PATH, or install micromamba, which gets" \
            "it from conda-forge"
    say "installing zig $ZIG_VERSION from conda-forge"
    rm -rf "$cache/zig"
    micromamba create --yes --quiet --prefix "$cache/zig" --override-channels -c conda-forge \
        "zig=$ZIG_VERSION" "zig_impl_linux-64[sha256=$ZIG_SHA256]"
}

# The builds run in parallel, since configure scripts use only one core.
build_all_architectures() {
    builds='' failed=''
    for arch in $ARCHITECTURES; do
        # shellcheck disable=SC2086  # a list of words
        sh "$here/build.sh" "$arch" "$cache" "$folder/$arch" $LIBRARIES &
        builds="$builds $!"
    done
    for build in $builds; do
        wait "$build" || failed=yes
    done
    [ -z "$failed" ]
}

case $cache in
*[!A-Za-z0-9/._+-]*)
    die "cannot build in $cache; set XDG_CACHE_HOME to a path without spaces or symbols"
    ;;
esac
mkdir -p "$cache"
exec 9>"$cache/lock"
flock --nonblock 9 || die "another ./run release is using $cache; wait until it ends"
# A shell's background commands ignore Ctrl-C.
trap 'trap - INT; kill 0' INT
rm -rf "$packages"

install_zig_if_missing
say "fetching the libraries' sources"
# shellcheck disable=SC2086
sh "$here/sources.sh" "$cache/sources" $LIBRARIES
build_all_architectures

say "packing"
sh "$here/../pack.sh" --public "$packages" "$folder"/*/static-bundle
cp "$folder"/debian/*.deb "$packages/"
# The licenses of libzmq and libmicrohttpd ask that the sources and recipes go with the programs.
tar --sort=name --owner=0 --group=0 --transform 's,^current,debian,' \
    -cf "$packages/muster-$(sh "$here/../version.sh")-library-sources.tar" \
    -C "$cache/sources" current -C "$(cd "$here/.." && pwd)" static
(cd "$packages" && sha256sum -- *) >"$folder/SHA256SUMS"
mv "$folder/SHA256SUMS" "$packages/"
say "the packages are in ${packages#"$PWD/"}/: see docs/install.md"
if [ -e "$cache/sources/outdated" ]; then
    cp "$cache/sources/outdated" "$packages/OUTDATED"
    say "WARNING: this machine's mirror did not give Debian's security updates for the libraries," \
        "so these packages cannot be published. The file OUTDATED there has apt's messages."
fi
