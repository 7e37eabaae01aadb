# shellcheck shell=sh disable=SC2154
# It replaces musl's malloc, with which a broker is a fifth slower.
# Without __USE_ISOC11, aligned_alloc stays musl's, and freeing its memory crashes.
$CC -w -DNDEBUG -DMI_MALLOC_OVERRIDE -D__USE_ISOC11=1 -fno-builtin-malloc -ftls-model=local-exec \
    -I"$source/include" -c "$source/src/static.c" -o "$prefix/lib/mimalloc.o"
