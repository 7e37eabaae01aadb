# shellcheck shell=sh disable=SC2154
# muster uses only zloop. The platform.h that comes with the source asks for lz4.
cp "$source"/include/*.h "$prefix/include"
cp -R "$source/src" .
print_defines HAVE_NET_IF_H >src/platform.h
$CC -w -c src/zloop.c src/zlistx.c src/zlist.c src/zclock.c src/zsys.c src/zsock.c \
    src/zactor.c src/zstr.c src/zrex.c src/zmsg.c src/zframe.c
install_static_library czmq
write_pc libczmq '-lczmq -lzmq -lsodium -lc++'
