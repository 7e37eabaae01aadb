#!/bin/sh
# Builds muster's programs for one architecture, linked statically, and makes a bundle of them.
# The libraries stay in CACHE until their source or their recipe changes. zig must be on PATH.
# usage: build.sh x86_64|aarch64 CACHE BUILD-FOLDER LIBRARY...
set -eu
here=$(cd "$(dirname "$0")" && pwd)
arch=$1 cache=$2 build=$3
shift 3
prefix=$cache/$arch
# shellcheck source=client/package/static/toolchain.sh
. "$here/toolchain.sh"

# run_logged LOG COMMAND...: shows the output only if the command fails
run_logged() {
    log=$1
    shift
    # It runs in the background because the shell ignores set -e on the left of && or ||.
    (set -e && "$@") >"$log" 2>&1 &
    wait $! && return
    tail -n 30 "$log" >&2
    echo "run: the build for $arch failed; $log has all of its output" >&2
    exit 1
}

# build_library LIBRARY: a recipe runs in an empty folder, and installs $source into $prefix
build_library() {
    work=$prefix/work
    rm -rf "$work"
    mkdir -p "$work/build"
    (cd "$work" && dpkg-source --no-copy --extract "$cache/sources/current/$1"_*.dsc)
    source=$(echo "$work/$1"-*)
    cd "$work/build"
    # shellcheck disable=SC1090
    . "$here/recipes/$1.sh"
    rm -rf "$work"
}

# list_defined_symbols FOLDER: the symbols that its objects and archives define, except weak ones
list_defined_symbols() {
    find "$1" -name '*.[ao]' -exec nm --extern-only --defined-only --quiet {} + |
        awk 'NF == 3 && $2 !~ /[VW]/ { print $3 }' | sort -u
}

# If muster and a library define the same name, a static link silently takes either.
check_symbol_clashes() {
    list_defined_symbols "$prefix/lib" >"$build/names"
    if list_defined_symbols "$build" | grep -xFf "$build/names"; then
        echo "muster and a library both define the names above; rename or remove one of each"
        return 1
    fi
}

build_programs() {
    # With musl, the stack size is also that of each thread, which otherwise gets 128 KiB.
    cross_cmake -S "$here/../../.." -B "$build" -DMUSTER_TESTS=OFF \
        -DCMAKE_C_FLAGS="'-ffile-prefix-map=$(cd "$here/../../.." && pwd)/='" \
        -DCMAKE_EXE_LINKER_FLAGS="-static -Wl,-z,stack-size=8388608 $prefix/lib/mimalloc.o"
    rm -f "$build"/bin/* # ninja does not know all the libraries, and would not link again
    ninja -C "$build" programs
    check_symbol_clashes
}

make_bundle() {
    bundle=$build/static-bundle
    rm -rf "$bundle"
    mkdir -p "$bundle/bin" "$bundle/licenses"
    cp "$build"/bin/muster* "$bundle/bin/"
    for library; do
        tar -xOf "$cache/sources/current/$library"_*.debian.tar.* debian/copyright \
            >"$bundle/licenses/$library"
    done
    zig_lib=$(zig env | sed -n 's/.*\.lib_dir = "\(.*\)",/\1/p')
    cp "$zig_lib/libc/musl/COPYRIGHT" "$bundle/licenses/musl"
    cp "$zig_lib/libcxx/LICENSE.TXT" "$bundle/licenses/libcxx"
    {
        echo "The programs contain musl and libc++ from zig $(zig version), and these of Debian's"
        echo "source packages. muster-VERSION-library-sources.tar of the same release has the"
        printf 'packages, and the recipes that built them.\n\n'
        (cd "$cache/sources/current" && basename -s .dsc -- *.dsc)
    } >"$bundle/licenses/README"
    sh "$here/../bundle_data.sh" "$bundle" "$arch static"
}

step=0
for library; do
    step=$((step + 1))
    inputs=$({
        zig version
        cat "$here/toolchain.sh" "$here/recipes/$library.sh" "$cache/sources/current/$library"_*.dsc
    } | sha256sum)
    [ "$inputs" != "$(cat "$prefix/$library.built" 2>/dev/null)" ] || continue
    echo "run: $arch: building $library (library $step of $#)"
    rm -rf "$prefix/$library.built"
    run_logged "$prefix/$library.log" build_library "$library"
    echo "$inputs" >"$prefix/$library.built"
done
echo "run: $arch: building muster"
mkdir -p "$build"
run_logged "$build/build.log" build_programs
make_bundle "$@"
