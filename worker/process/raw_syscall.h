/* raw_syscall.h: system calls for a process that shares its parent's memory. Those of libc would
 * write errors to the parent's errno. */
#ifndef WORKER_PROCESS_RAW_SYSCALL_H
#define WORKER_PROCESS_RAW_SYSCALL_H

#include <errno.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#if defined __has_feature
#if __has_feature(thread_sanitizer)
#define BARE_CALL_TSAN
#endif
#elif defined __SANITIZE_THREAD__
#define BARE_CALL_TSAN
#endif

/* The flag with which clone() lets the child share our memory. It is 0 on processors without raw
 * system calls below, and with ThreadSanitizer, which does not support two processes in the same
 * memory. */
#if !defined BARE_CALL_TSAN && defined __LP64__ && (defined __x86_64__ || defined __aarch64__)
#define RAW_SYSCALL_MEMORY CLONE_VM
#else
#define RAW_SYSCALL_MEMORY 0
#endif

/* Returns the result, or a negative error number. */
static inline long raw_syscall(long number, long a, long b, long c, long d)
{
#if RAW_SYSCALL_MEMORY && defined __x86_64__
    register long fourth __asm__("r10") = d;
    long result;

    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(fourth)
                     : "rcx", "r11", "memory");
    return result;
#elif RAW_SYSCALL_MEMORY && defined __aarch64__
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;

    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x1), "r"(x2), "r"(x3), "r"(x8) : "memory");
    return x0;
#else
    long result = syscall(number, a, b, c, d);

    return result < 0 ? -errno : result;
#endif
}

#endif
