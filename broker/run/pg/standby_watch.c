/* standby_watch.c: judges what the beat has found out about the standbys. */
#include "broker/run/pg/standby_watch.h"

#include "broker/run/broker.h"
#include "broker/run/log.h"
#include "broker/run/pg/outage.h"

#define LOOK_MS  250
#define WRONG_MS 3000 /* a standby needs less to come back after a handover or an outage */
#define LEAVE_MS 1500 /* longer than what is known about the standbys may be out of date */

static const struct standby_watch_warning warnings[] = {
    [STANDBY_NO_ROOM] = {"standby_disk_low",
                         "the standby's own disk is nearly full: free space there"},
    [STANDBY_LAGS] = {"standby_lags",
                      "the standby lags behind and cannot take over: check its host and its log"},
    [STANDBY_NONE] = {"no_standby",
                      "there is no standby to take over: start musterd on the other host"},
};

static enum standby_watch_state state_of(const struct standbys *all)
{
    enum standby_watch_state best = all->count ? STANDBY_LAGS : STANDBY_NONE;
    for (uint32_t i = 0; i < all->count && best != STANDBY_WELL; i++)
        if (standby_is_ready(&all->list[i]))
            best = all->list[i].has_room ? STANDBY_WELL : STANDBY_NO_ROOM;
    return best;
}

/* Whether `holds` has been true at every call for `ms`. */
static bool lasts(const struct broker *b, uint64_t *since_ms, bool holds, uint64_t ms)
{
    if (!holds || !*since_ms)
        *since_ms = holds ? b->now_ms : 0;
    return holds && b->now_ms - *since_ms >= ms;
}

static void tell_state(struct broker *b, enum standby_watch_state state)
{
    struct standby_watch *p = &b->standby_watch;
    bool first = !p->expected && state == STANDBY_WELL;
    p->expected = p->expected || state != STANDBY_NONE;
    bool wrong = lasts(b, &p->wrong_ms, p->expected && state != STANDBY_WELL, WRONG_MS);
    if (wrong && state != p->told)
        log_write(LEVEL_WARN, warnings[state].text, LOG_NO_FIELDS);
    if (first || (state == STANDBY_WELL && p->told != STANDBY_WELL))
        log_write(LEVEL_INFO, "a standby is ready to take over", LOG_NO_FIELDS);
    if (wrong || state == STANDBY_WELL)
        p->told = state;
}

static void leave_if_full(struct broker *b, enum standby_watch_state state)
{
    struct standby_watch *p = &b->standby_watch;
    bool full = b->serving.disk_full;
    if (full && !p->told_full)
        log_write(LEVEL_WARN, "the broker's own disk is full, not the database's: free space there",
                  LOG_FIELDS(log_text("data", b->config->data)));
    p->told_full = full;
    if (!lasts(b, &p->leave_ms, full && state == STANDBY_WELL, LEAVE_MS))
        return;
    log_write(LEVEL_WARN, "handing over to a standby that has disk space", LOG_NO_FIELDS);
    broker_stop(b, EXIT_HANDOVER);
}

void standby_watch_look(struct broker *b)
{
    struct standby_watch *p = &b->standby_watch;
    if (!b->config->store || b->stopping || b->now_ms < p->looked_ms + LOOK_MS)
        return;
    p->looked_ms = b->now_ms;
    if (outage_reason(b)) {
        p->wrong_ms = p->leave_ms = 0;
        return;
    }
    struct standbys standbys = serving_standbys(&b->serving);
    enum standby_watch_state state = state_of(&standbys);
    tell_state(b, state);
    leave_if_full(b, state);
}

const struct standby_watch_warning *standby_watch_warning(const struct broker *b)
{
    return b->standby_watch.told == STANDBY_WELL ? NULL : &warnings[b->standby_watch.told];
}
