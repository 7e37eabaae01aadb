/* audit.c: who did what. */
#include "broker/run/audit.h"

#include "proto/conn/curve.h"

#define LINES_PER_S 20

static const char *const sockets[SIDE_COUNT] = {"backend", "frontend"};

static const char *name_of(const struct principal *key)
{
    if (!key)
        return "unknown";
    return key == &principal_anyone ? "none" : key->name;
}

static bool may_log(const struct broker *b, const struct principal *key, struct quota *quota)
{
    if (quota_take(quota, LINES_PER_S, b->now_ms))
        return true;
    if (quota->refused == 1)
        log_write(LEVEL_WARN, "audit: suppressing further entries for the rest of this second",
                  LOG_FIELDS(log_text("key", name_of(key))));
    return false;
}

/* Peers without a key share one quota. */
static struct quota *refusals(struct broker *b, struct principal *key)
{
    return key ? &key->refusals : &b->strangers;
}

void audit_refused(struct broker *b, int error, const char *why)
{
    struct principal *key = b->from.key;
    if (b->keys && may_log(b, key, refusals(b, key)))
        log_write(LEVEL_WARN, "audit: refused",
                  LOG_FIELDS(log_text("key", name_of(key)),
                             log_text("socket", sockets[b->from.side]),
                             log_text("reason", err_code(error)), log_text("text", why)));
}

void audit_order(struct broker *b)
{
    struct principal *key = b->from.key;
    if (!b->translator.by_ids || may_log(b, key, &key->orders))
        log_write(
            LEVEL_INFO, "audit: order",
            LOG_FIELDS(log_text("key", name_of(key)), log_text("order", b->translator.about)));
}

void audit_handshake(void *user, const struct zap_refusal *refusal)
{
    struct broker *b = user;
    char public_key[CURVE_TEXT_BYTES] = "";
    if (!may_log(b, refusal->key, refusals(b, refusal->key)))
        return;
    if (refusal->public_key.len == CURVE_KEY_BYTES)
        curve_format(refusal->public_key.data, public_key);
    log_write(LEVEL_WARN, "audit: connection refused",
              LOG_FIELDS(log_text("key", name_of(refusal->key)),
                         log_text("socket", zap_domain(refusal->listener)),
                         {.key = "address", .text = refusal->address},
                         log_text("public_key", public_key), log_number("times", refusal->times),
                         log_text("text", refusal->reason)));
}

void audit_local_user(const struct local_user *user, uint64_t times)
{
    bool is_known = user->verdict == LOCAL_STRANGER;
    log_write(LEVEL_WARN, "audit: connection refused",
              LOG_FIELDS(log_text("user", is_known ? user->name : "unknown"),
                         log_number("times", times),
                         log_text("text", is_known ? "without keys, the broker " LOCAL_RULE
                                                   : "cannot tell which user this is")));
}
