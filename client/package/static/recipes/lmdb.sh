# shellcheck shell=sh disable=SC2154
# qemu-user has no robust mutexes. muster needs none: only one process opens a store at a time.
code=$source/libraries/liblmdb
archive lmdb -DMDB_USE_ROBUST=0 "$code/mdb.c" "$code/midl.c"
cp "$code/lmdb.h" "$prefix/include"
write_pc lmdb -llmdb
