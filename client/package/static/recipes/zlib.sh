# shellcheck shell=sh disable=SC2154
$CC -w -c -DHAVE_UNISTD_H -DHAVE_STDARG_H "$source"/*.c
install_static_library z
cp "$source/zlib.h" "$source/zconf.h" "$prefix/include"
write_pc zlib -lz
