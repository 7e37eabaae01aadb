# shellcheck shell=sh disable=SC2154
archive z -DHAVE_UNISTD_H -DHAVE_STDARG_H "$source"/*.c
cp "$source/zlib.h" "$source/zconf.h" "$prefix/include"
write_pc zlib -lz
