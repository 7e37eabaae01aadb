/* preflight.c: see preflight.h. An address that is taken or missing only gets a warning, since two
 * brokers on one host may share their ports, and a floating address arrives with the takeover. */
#include "broker/run/preflight.h"

#include <stdio.h>

#include "broker/net/bind_check.h"
#include "broker/run/broker.h"

static const char *const names[PREFLIGHT_ENDPOINTS] = {"frontend", "backend", "feed"};

static int fail(const char *name, const char *why)
{
    char what[64];
    snprintf(what, sizeof what, "cannot open the %s", name);
    log_write(LEVEL_ERROR, what, LOG_FIELDS(log_text("reason", why)));
    return EXIT_BIND;
}

int preflight_check(struct preflight *ret, const struct config *c)
{
    const char *const endpoints[PREFLIGHT_ENDPOINTS] = {c->frontend, c->backend, c->feed};
    struct addresses found[PREFLIGHT_ENDPOINTS] = {0};
    for (size_t i = 0; i < PREFLIGHT_ENDPOINTS; i++) {
        char *why = ret->reasons[i];
        why[0] = '\0';
        if (bind_check(endpoints[i], &found[i], why, PREFLIGHT_REASON_BYTES) == MUSTER_EIO)
            return fail(names[i], why);
        for (size_t earlier = 0; earlier < i; earlier++) {
            if (!bind_check_overlap(&found[earlier], &found[i]))
                continue;
            snprintf(why, PREFLIGHT_REASON_BYTES,
                     "cannot bind %s: the %s uses it too; give each its own address", endpoints[i],
                     names[earlier]);
            return fail(names[i], why);
        }
    }
    return EXIT_NOT_YET;
}

void preflight_warn(const struct preflight *p)
{
    for (size_t i = 0; i < PREFLIGHT_ENDPOINTS; i++)
        if (p->reasons[i][0])
            log_write(LEVEL_WARN,
                      "a takeover will fail unless this address is available by then; if the "
                      "active broker is not the one using it, change the setting",
                      LOG_FIELDS(log_text("setting", names[i]), log_text("reason", p->reasons[i])));
}
