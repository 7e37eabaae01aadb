# shellcheck shell=sh disable=SC2154
print_defines USE_URANDOM HAVE_STDINT_H HAVE_UNISTD_H HAVE_FCNTL_H HAVE_SYS_TYPES_H HAVE_OPEN \
    HAVE_CLOSE HAVE_READ HAVE_ATOMIC_BUILTINS HAVE_SCHED_H HAVE_SCHED_YIELD \
    >jansson_private_config.h
sed 's/@json_inline@/inline/; s/@json_have_[a-z_]*@/1/' "$source/src/jansson_config.h.in" \
    >"$prefix/include/jansson_config.h"
cp "$source/src/jansson.h" "$prefix/include"
$CC -w -c -DHAVE_CONFIG_H -I. "$source"/src/*.c
install_static_library jansson
write_pc jansson -ljansson
