/* standby_watch.c: checks the standbys' state, as the serving broker last read it from the
 * database. */
#include "broker/run/pg/standby_watch.h"

#include "broker/run/broker.h"
#include "broker/run/log.h"
#include "broker/run/pg/outage.h"

#define CHECK_MS          250
#define WARN_AFTER_MS     3000 /* a standby needs less time to return after a handover or outage */
#define HANDOVER_AFTER_MS 1500 /* longer than the standbys' known state can be out of date */

static const struct standby_watch_warning warnings[] = {
    [STANDBY_NO_ROOM] = {"standby_disk_low",
                         "the standby's local disk is nearly full: free up space on it"},
    [STANDBY_MISCONFIGURED] = {"standby_misconfigured",
                               "the standby cannot take over because of a problem with its key "
                               "files or addresses: see its log"},
    [STANDBY_LAGS] = {"standby_lags",
                      "the standby is lagging and cannot take over: check its host and its log"},
    [STANDBY_NONE] =
        {"no_standby",
         "there is no standby broker: start musterd on the other host, and upgrade it first if "
         "it is older than this broker"},
};

static const struct standby_watch_warning keys_warning = {
    "standby_keys_differ", "the standby's keys differ from those in use: use the same `key` and "
                           "`keys` files on both hosts, then reload the active broker"};

static enum standby_watch_state state_of(const struct standby_host *standby)
{
    if (standby->keys_digest == DIGEST_MISCONFIGURED)
        return STANDBY_MISCONFIGURED;
    if (!standby_is_ready(standby))
        return STANDBY_LAGS;
    return standby->has_room ? STANDBY_READY : STANDBY_NO_ROOM;
}

static enum standby_watch_state best_standby_state(const struct standbys *all)
{
    enum standby_watch_state best = STANDBY_NONE;
    for (uint32_t i = 0; i < all->count; i++)
        if (state_of(&all->list[i]) < best)
            best = state_of(&all->list[i]);
    return best;
}

static bool has_other_keys(const struct standbys *all, uint32_t own)
{
    for (uint32_t i = 0; i < all->count; i++) {
        uint32_t theirs = all->list[i].keys_digest;
        if (keys_digest_is_comparable(theirs) && theirs != own)
            return true;
    }
    return false;
}

/* Whether `holds` has been true at every call for `ms`. */
static bool has_condition_lasted(const struct broker *b, uint64_t *since_ms, bool holds,
                                 uint64_t ms)
{
    if (!holds || !*since_ms)
        *since_ms = holds ? b->now_ms : 0;
    return holds && b->now_ms - *since_ms >= ms;
}

static void log_standby_changes(struct broker *b, enum standby_watch_state state)
{
    struct standby_watch *watch = &b->standby_watch;
    bool first = !watch->expected && state == STANDBY_READY;
    watch->expected = watch->expected || state != STANDBY_NONE;
    bool wrong = has_condition_lasted(b, &watch->unready_since_ms,
                                      watch->expected && state != STANDBY_READY, WARN_AFTER_MS);
    if (wrong && state != watch->reported)
        log_write(LEVEL_WARN, warnings[state].text, LOG_NO_FIELDS);
    if (first || (state == STANDBY_READY && watch->reported != STANDBY_READY))
        log_write(LEVEL_INFO, "a standby is ready to take over", LOG_NO_FIELDS);
    if (wrong || state == STANDBY_READY)
        watch->reported = state;
}

static void compare_keys(struct broker *b, const struct standbys *all)
{
    struct standby_watch *watch = &b->standby_watch;
    bool differ = has_condition_lasted(b, &watch->keys_since_ms,
                                       has_other_keys(all, b->serving.keys_digest), WARN_AFTER_MS);
    if (differ && !watch->reported_keys)
        log_write(LEVEL_WARN, keys_warning.text, LOG_NO_FIELDS);
    watch->reported_keys = differ;
}

static void hand_over_if_disk_full(struct broker *b, enum standby_watch_state state)
{
    struct standby_watch *watch = &b->standby_watch;
    bool full = b->serving.disk_full;
    if (full && !watch->reported_full)
        log_write(LEVEL_WARN,
                  "the broker's local disk (not the database's) is full: free up space on it",
                  LOG_FIELDS(log_text("data", b->config->data)));
    watch->reported_full = full;
    if (!has_condition_lasted(b, &watch->handover_since_ms, full && state == STANDBY_READY,
                              HANDOVER_AFTER_MS))
        return;
    log_write(LEVEL_WARN, "handing over to a standby that has disk space", LOG_NO_FIELDS);
    broker_begin_shutdown(b, EXIT_HANDOVER);
}

void standby_watch_check(struct broker *b)
{
    struct standby_watch *watch = &b->standby_watch;
    if (!b->config->store || b->stopping || b->now_ms < watch->checked_ms + CHECK_MS)
        return;
    watch->checked_ms = b->now_ms;
    if (outage_reason(b)) {
        watch->unready_since_ms = watch->handover_since_ms = 0;
        return;
    }
    struct standbys standbys = serving_copy_standbys(&b->serving);
    enum standby_watch_state state = best_standby_state(&standbys);
    if (!b->config->alone)
        log_standby_changes(b, state);
    compare_keys(b, &standbys);
    hand_over_if_disk_full(b, state);
}

const struct standby_watch_warning *standby_watch_warning(const struct broker *b)
{
    return b->standby_watch.reported == STANDBY_READY ? NULL : &warnings[b->standby_watch.reported];
}

const struct standby_watch_warning *standby_watch_keys_warning(const struct broker *b)
{
    return b->standby_watch.reported_keys ? &keys_warning : NULL;
}

const char *standby_watch_why_unready(const struct standbys *all)
{
    return warnings[best_standby_state(all)].text;
}
