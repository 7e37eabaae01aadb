# shellcheck shell=sh disable=SC2154,SC2046,SC2086
# Its configure script links with each -m option, and zig would build musl again for each.
code=$source/src/libsodium
cp -R "$code/include/sodium.h" "$code/include/sodium" "$prefix/include"
cp "$source/builds/msvc/version.h" "$prefix/include/sodium"
print_defines CONFIGURED NATIVE_LITTLE_ENDIAN _GNU_SOURCE $(printf 'HAVE_%s ' TI_MODE PTHREAD \
    WEAK_SYMBOLS INLINE_ASM ATOMIC_OPS EXPLICIT_BZERO GETRANDOM SYS_RANDOM_H SYS_MMAN_H MMAP MLOCK \
    MPROTECT MADVISE POSIX_MEMALIGN) >config.h
# CURVE is fast only with the vector code. libsodium picks what the processor has when it starts.
[ "$arch" != x86_64 ] || print_defines HAVE_CPUID HAVE_AMD64_ASM HAVE_AVX_ASM \
    $(printf 'HAVE_%sINTRIN_H ' MM EMM PMM TMM SMM AVX AVX2) >>config.h
# broker/handshake_memory.c replaces these functions; a static link allows that if they are weak.
printf '#pragma weak sodium_%s\n' malloc allocarray free >>config.h

flags="-w -include config.h -I$prefix/include/sodium -fno-strict-aliasing -fno-strict-overflow"
# Left out: what neither CURVE nor muster uses, and assembly that other files include.
find "$code" -name '*.c' -o -name sandy2x.S -o -name salsa20_xmm6-asm.S |
    grep -Ev 'aead|scrypt|secretstream|_kx|_kdf|_sign|ristretto|_ed25519|xchacha|salsa20(12|8)' |
    sort >files
while read -r file; do
    case $arch:$file in
    x86_64:*avx2.c) vector=-mavx2 ;;
    x86_64:*sse41.c) vector=-msse4.1 ;;
    x86_64:*ssse3.c) vector=-mssse3 ;;
    *) vector= ;;
    esac
    $CC $flags $vector -c "$file"
done <files
install_static_library sodium
write_pc libsodium -lsodium
