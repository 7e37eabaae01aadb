# shellcheck shell=sh disable=SC2154
code=$source/libraries/liblmdb
# The lock file holds musl's mutexes. With this version, an LMDB that was built for glibc refuses to
# open a store that is in use, instead of writing into them.
sed -i 's/^#define MDB_LOCK_VERSION\s.*/#define MDB_LOCK_VERSION 77/' "$code/mdb.c"
# qemu-user has no robust mutexes. muster needs none: only one process opens a store at a time.
$CC -w -c -DMDB_USE_ROBUST=0 "$code/mdb.c" "$code/midl.c"
install_static_library lmdb
cp "$code/lmdb.h" "$prefix/include"
write_pc lmdb -llmdb
