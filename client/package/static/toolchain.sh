# shellcheck shell=sh disable=SC2154
# Sets up zig as the compiler for musl on $arch, with the libraries in $prefix. Sourced by build.sh.
host=$arch-linux-musl
mkdir -p "$prefix/tools" "$prefix/include" "$prefix/lib/pkgconfig"

# By itself, zig adds UBSan and turns assertions off.
defaults="-fno-sanitize=undefined -UNDEBUG -fstack-protector-strong"
# zig spends minutes on building musl again for each new combination of these, so they override
# what a build system asks for.
fixed="-target $host -O2 -s -fPIE -pie -ffunction-sections -fdata-sections"
[ "$arch" != aarch64 ] || fixed="$fixed -mcpu=generic+crc"

# write_zig_wrapper NAME [FIRST-FLAGS LAST-FLAGS]: build systems want each tool to be a single word
write_zig_wrapper() {
    printf '#!/bin/sh\nexec zig %s %s "$@" %s\n' "$1" "${2:-}" "${3:-}" >"$prefix/tools/$1"
    chmod +x "$prefix/tools/$1"
}
write_zig_wrapper cc "$defaults" "$fixed"
write_zig_wrapper c++ "$defaults" "$fixed"
write_zig_wrapper ar
write_zig_wrapper ranlib
export CC="$prefix/tools/cc" CXX="$prefix/tools/c++" AR="$prefix/tools/ar"
export RANLIB="$prefix/tools/ranlib" CPATH="$prefix/include"
export PKG_CONFIG_LIBDIR="$prefix/lib/pkgconfig"
MAKEFLAGS=-j$(nproc)
export MAKEFLAGS
unset CFLAGS CXXFLAGS CPPFLAGS LDFLAGS PKG_CONFIG_PATH

# cross_cmake OPTION...: configures a build that finds nothing of this machine's own libraries
cross_cmake() {
    cmake -G Ninja -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR="$arch" \
        -DCMAKE_AR="$AR" -DCMAKE_RANLIB="$RANLIB" -DCMAKE_BUILD_TYPE=None -DBUILD_SHARED_LIBS=OFF \
        -DCMAKE_INSTALL_PREFIX="$prefix" -DCMAKE_INSTALL_LIBDIR=lib \
        -DCMAKE_FIND_ROOT_PATH="$prefix" -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY \
        -DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY "$@"
}

# install_static_library NAME: installs the objects of this folder as libNAME.a
install_static_library() {
    rm -f "$prefix/lib/lib$1.a"
    $AR rcs "$prefix/lib/lib$1.a" ./*.o
}

# print_defines NAME[=VALUE]...: the header that a library's configure script would write
print_defines() {
    printf '#define %s\n' "$@" | sed '/=/!s/$/=1/; s/=/ /'
}

# write_pc NAME LINKER-FLAGS: describes the library to pkg-config
write_pc() {
    printf 'Name: %s\nDescription: %s\nVersion: %s\nCflags: -I%s\nLibs: -L%s %s\n' \
        "$1" "$1" "${source##*-}" "$prefix/include" "$prefix/lib" "$2" >"$PKG_CONFIG_LIBDIR/$1.pc"
}
