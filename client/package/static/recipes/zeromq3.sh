# shellcheck shell=sh disable=SC2154
# Its own checks run programs, so a cross build would lose keepalive and close-on-exec.
print_defines ZMQ_HAVE_LINUX ZMQ_IOTHREAD_POLLER_USE_EPOLL ZMQ_IOTHREAD_POLLER_USE_EPOLL_CLOEXEC \
    ZMQ_POLL_BASED_ON_POLL ZMQ_HAVE_EVENTFD ZMQ_HAVE_EVENTFD_CLOEXEC ZMQ_HAVE_SOCK_CLOEXEC \
    ZMQ_HAVE_O_CLOEXEC ZMQ_HAVE_SO_PEERCRED ZMQ_HAVE_SO_KEEPALIVE ZMQ_HAVE_TCP_KEEPIDLE \
    ZMQ_HAVE_TCP_KEEPCNT ZMQ_HAVE_TCP_KEEPINTVL ZMQ_HAVE_CURVE ZMQ_USE_LIBSODIUM ZMQ_HAVE_IPC \
    ZMQ_HAVE_UIO ZMQ_HAVE_IFADDRS ZMQ_HAVE_NOEXCEPT ZMQ_HAVE_STRLCPY ZMQ_USE_CV_IMPL_STL11 \
    ZMQ_CACHELINE_SIZE=64 HAVE_ACCEPT4 HAVE_STRNLEN HAVE_FORK HAVE_CLOCK_GETTIME HAVE_MKDTEMP \
    HAVE_POSIX_MEMALIGN HAVE_IF_NAMETOINDEX >platform.hpp
# As one unit it compiles several times faster. WebSockets are left out.
printf '#include "%s"\n' "$source"/src/*.cpp | grep -Ev '/wss?_[a-z]*\.cpp' >all.cpp
$CXX -w -c -I. all.cpp
install_static_library zmq
cp "$source"/include/*.h "$prefix/include"
write_pc libzmq '-lzmq -lsodium -lc++'
