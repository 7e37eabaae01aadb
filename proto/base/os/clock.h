/* clock.h: the two clocks, and how long the machine has slept. Only code that drives a pure state
 * machine reads them; the state machines get the time in their events. */
#ifndef PROTO_BASE_OS_CLOCK_H
#define PROTO_BASE_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_read_us(clockid_t clock)
{
    struct timespec t = {0};
    (void)clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* Monotonic microseconds. They stand still while the machine sleeps. */
static inline uint64_t clock_us(void)
{
    return clock_read_us(CLOCK_MONOTONIC);
}

/* Monotonic milliseconds. */
static inline uint64_t clock_ms(void)
{
    return clock_us() / 1000;
}

/* Unix milliseconds. */
static inline uint64_t clock_wall_ms(void)
{
    return clock_read_us(CLOCK_REALTIME) / 1000;
}

/* Microseconds since the machine booted, including its sleep. */
static inline uint64_t clock_boot_us(void)
{
    return clock_read_us(CLOCK_BOOTTIME);
}

/* Milliseconds that the machine has slept since it booted, accurate to one or two. */
static inline uint64_t clock_slept_ms(void)
{
    uint64_t before, with_sleep;
    do {
        before = clock_us();
        with_sleep = clock_boot_us();
    } while (clock_us() - before > 1000); /* interrupted between the two readings */
    return with_sleep > before ? (with_sleep - before) / 1000 : 0;
}

static inline void clock_sleep_ms(uint64_t ms)
{
    const struct timespec time = {.tv_sec = (time_t)(ms / 1000),
                                  .tv_nsec = (long)(ms % 1000) * 1000000};
    (void)nanosleep(&time, NULL);
}

#endif
