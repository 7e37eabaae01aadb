# shellcheck shell=sh disable=SC2154
# muster uses only the functions in its headers.
cp -R "$source"/include/* "$prefix/include"
for header in sysdep pack_template; do
    sed 's/@MSGPACK_ENDIAN_BIG_BYTE@/0/; s/@MSGPACK_ENDIAN_LITTLE_BYTE@/1/' \
        "$source/cmake/$header.h.in" >"$prefix/include/msgpack/$header.h"
done
write_pc msgpack ''
