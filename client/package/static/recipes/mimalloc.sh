# shellcheck shell=sh disable=SC2154
# musl's malloc makes the broker a fifth slower, so this replaces it.
# It keeps freed pages for a second instead of 25 ms, or a busy broker would fault them in again.
sed -i '/(decommit_delay,/s/{ 25,/{ 1000,/' "$source/src/options.c"
grep -q '{ 1000,.*(decommit_delay,' "$source/src/options.c"
# Without __USE_ISOC11, aligned_alloc stays musl's, and freeing its memory crashes.
$CC -w -DNDEBUG -DMI_MALLOC_OVERRIDE -D__USE_ISOC11=1 -fno-builtin-malloc -ftls-model=local-exec \
    -I"$source/include" -c "$source/src/static.c" -o "$prefix/lib/mimalloc.o"
