# shellcheck shell=sh disable=SC2154
# qemu-user has no robust mutexes. muster needs none: only one process opens a store at a time.
code=$source/libraries/liblmdb
$CC -w -c -DMDB_USE_ROBUST=0 "$code/mdb.c" "$code/midl.c"
archive lmdb
cp "$code/lmdb.h" "$prefix/include"
write_pc lmdb -llmdb
