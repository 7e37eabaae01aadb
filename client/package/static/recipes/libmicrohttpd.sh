# shellcheck shell=sh disable=SC2154,SC2046
# Its configure script would take minutes. No TLS, authentication or forms: muster uses none.
{
    print_defines _GNU_SOURCE NDEBUG EPOLL_SUPPORT MHD_USE_POSIX_THREADS _MHD_ITC_EVENTFD \
        _MHD_NORETURN=_Noreturn '_MHD_static_inline=static inline' \
        "PACKAGE_VERSION=\"${source##*-}\"" SIZEOF_INT=4 SIZEOF_UNSIGNED_INT=4
    print_defines $(printf 'SIZEOF_%s=8 ' SIZE_T UINT64_T INT64_T OFF_T UNSIGNED_LONG_LONG \
        STRUCT_TIMEVAL_TV_SEC)
    print_defines $(printf 'HAVE_%s_H ' STDBOOL STDINT STDLIB STDDEF STRING UNISTD SYS_TYPES \
        SYS_SOCKET SYS_SELECT SYS_TIME SYS_STAT SYS_MMAN SYS_UIO NETINET_IN NETINET_TCP ARPA_INET \
        NETDB FCNTL ERRNO TIME SIGNAL LIMITS SEARCH PTHREAD POLL)
    print_defines $(printf 'HAVE_%s ' EPOLL_CREATE1 ACCEPT4 SOCK_NONBLOCK LISTEN_SHUTDOWN \
        REAL_BOOL POLL INET6 CLOCK_GETTIME GMTIME_R SNPRINTF CALLOC SENDMSG WRITEV PREAD ASSERT \
        SYSCONF MESSAGES)
} >MHD_config.h
$CC -w -c -I. -I"$source/src/include" $(printf "$source/src/microhttpd/%s.c " connection \
    reason_phrase daemon internal memorypool response sysfdsetsize mhd_mono_clock mhd_itc \
    mhd_sockets mhd_str mhd_send mhd_threads mhd_compat)
install_static_library microhttpd
cp "$source/src/include/microhttpd.h" "$prefix/include"
write_pc libmicrohttpd -lmicrohttpd
