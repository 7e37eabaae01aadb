/* preflight.c: see preflight.h. An address that is taken or missing is not fatal, since two
 * brokers on one host may share their ports, and a floating address may arrive later. */
#include "broker/run/preflight.h"

#include <stdio.h>

#include "broker/net/bind_check.h"
#include "broker/run/broker.h"
#include "broker/store/engine/files.h"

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
    /* ipc:// sockets may be in the data directory. Opening the store reports any error. */
    char ignored[PREFLIGHT_REASON_BYTES];
    (void)!folder_create(c->data, ignored, sizeof ignored);
    for (size_t i = 0; i < PREFLIGHT_ENDPOINTS; i++) {
        char *why = ret->reasons[i];
        why[0] = '\0';
        int error = bind_check(endpoints[i], &found[i], why, PREFLIGHT_REASON_BYTES);
        if (error == MUSTER_EIO)
            return fail(names[i], why);
        ret->missing[i] = error == MUSTER_ENOTFOUND ? endpoints[i] : NULL;
        for (size_t earlier = 0; earlier < i; earlier++) {
            if (!bind_check_overlap(&found[earlier], &found[i]))
                continue;
            snprintf(
                why, PREFLIGHT_REASON_BYTES,
                "cannot bind %s: the %s uses the same address; give each socket its own address",
                endpoints[i], names[earlier]);
            return fail(names[i], why);
        }
    }
    return EXIT_NOT_YET;
}

void preflight_warn(const struct preflight *p)
{
    static const char missing[] = "this standby cannot take over until its host has this address";
    static const char taken[] = "a takeover will fail unless this address is free by then; if the "
                                "active broker is not the one using it, change the setting";
    for (size_t i = 0; i < PREFLIGHT_ENDPOINTS; i++)
        if (p->reasons[i][0])
            log_write(LEVEL_WARN, p->missing[i] ? missing : taken,
                      LOG_FIELDS(log_text("setting", names[i]), log_text("reason", p->reasons[i])));
}

static bool is_missing(const char *endpoint)
{
    char why[PREFLIGHT_REASON_BYTES];
    struct addresses found = {0};
    return bind_check(endpoint, &found, why, sizeof why) == MUSTER_ENOTFOUND;
}

bool preflight_lacks_address(struct preflight *p)
{
    bool lacks = false;
    for (size_t i = 0; i < PREFLIGHT_ENDPOINTS; i++) {
        if (p->missing[i] && !is_missing(p->missing[i]))
            p->missing[i] = NULL;
        lacks = lacks || p->missing[i];
    }
    return lacks;
}
