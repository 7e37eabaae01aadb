/* refusals.c: counts refused handshakes for each peer. A linear search is enough, since a handshake
 * costs far more. */
#include "broker/net/refusals.h"

static bool is_power_of_ten(uint64_t n)
{
    while (n >= 10 && n % 10 == 0)
        n /= 10;
    return n == 1;
}

bool refusals_count_should_log(struct refusals *r, uint64_t hash, uint64_t now_ms,
                               uint64_t *ret_times)
{
    struct refused_peer *p = &r->peers[0];
    for (uint32_t i = 0; i < REFUSALS_KEPT && p->hash != hash; i++)
        if (r->peers[i].hash == hash || r->peers[i].newest_ms < p->newest_ms)
            p = &r->peers[i];
    if (p->hash != hash || now_ms - p->newest_ms >= REFUSALS_QUIET_MS)
        *p = (struct refused_peer){.hash = hash};
    p->newest_ms = now_ms;
    *ret_times = ++p->times;
    return is_power_of_ten(p->times);
}
