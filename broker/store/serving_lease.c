/* serving_lease.c: records the current problems with the database, and counts the standbys that are
 * ready. */
#include "broker/store/serving_lease.h"

#include <stdio.h>

uint32_t standbys_count_ready(const struct standbys *all)
{
    uint32_t ready = 0;
    for (uint32_t i = 0; i < all->count; i++)
        if (standby_is_ready(&all->list[i]))
            ready++;
    return ready;
}

void serving_set_problem(struct serving *s, enum serving_part part, const char *why)
{
    (void)pthread_mutex_lock(&s->lock);
    if (!why)
        s->troubles[part].since_ms = 0;
    else if (!s->troubles[part].since_ms)
        s->troubles[part].since_ms = clock_ms();
    if (why)
        (void)snprintf(s->troubles[part].why, SERVING_WHY_BYTES, "%s", why);
    (void)pthread_mutex_unlock(&s->lock);
}

uint64_t serving_oldest_problem_age(struct serving *s, char ret_why[SERVING_WHY_BYTES])
{
    uint64_t oldest_ms = 0;
    (void)pthread_mutex_lock(&s->lock);
    for (int i = 0; i < SERVING_PARTS; i++) {
        uint64_t since_ms = s->troubles[i].since_ms;
        if (!since_ms || (oldest_ms && since_ms >= oldest_ms))
            continue;
        oldest_ms = since_ms;
        (void)snprintf(ret_why, SERVING_WHY_BYTES, "%s", s->troubles[i].why);
    }
    (void)pthread_mutex_unlock(&s->lock);
    uint64_t now_ms = clock_ms();
    if (!oldest_ms)
        return 0;
    return now_ms > oldest_ms ? now_ms - oldest_ms : 1;
}
