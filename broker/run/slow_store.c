/* slow_store.c: follows the core's health reasons about the store. */
#include "broker/run/slow_store.h"

#include <poll.h>

#include "broker/run/broker.h"
#include "broker/run/log.h"
#include "proto/base/compare.h"

#define CHECK_MS  500
#define REPEAT_MS 60000

const char *slow_store_cause(const struct broker *b)
{
    /* After a wait for the lease, the loop may not have seen yet that the commit has ended. */
    struct pollfd finished = {.fd = store_thread_fd(b->store), .events = POLLIN};
    bool has_ended = b->config->store && poll(&finished, 1, 0) > 0;
    return b->serving.committing || has_ended ? "PostgreSQL" : "the broker's own disk";
}

static void warn(const struct broker *b, const struct health *health)
{
    if (health->is_store_stalled)
        log_write(
            LEVEL_WARN,
            "the store is stalled; nothing will be acknowledged until the current commit finishes",
            LOG_FIELDS(log_number("commit_ms", health->slow_commit_ms),
                       log_text("waiting_for", slow_store_cause(b)),
                       log_text("data", b->config->data)));
    else
        log_write(LEVEL_WARN, "the store is slow: a commit took longer than commit-limit",
                  LOG_FIELDS(log_number("commit_ms", health->slow_commit_ms),
                             log_text("store", b->config->store ? "PostgreSQL" : b->config->data)));
}

void slow_store_check(struct broker *b)
{
    struct slow_store *s = &b->slow_store;
    struct health health;
    if (b->now_ms < s->checked_ms + CHECK_MS)
        return;
    s->checked_ms = b->now_ms;
    core_get_health(b->core, &health);
    s->longest_ms = max_u64(s->longest_ms, health.slow_commit_ms);
    bool is_slow = health.slow_commit_ms > 0;
    if (is_slow && (!s->warned_ms || b->now_ms >= s->warned_ms + REPEAT_MS)) {
        warn(b, &health);
        s->warned_ms = b->now_ms;
    } else if (!is_slow && s->warned_ms) {
        log_write(LEVEL_INFO, "the store is no longer slow",
                  LOG_FIELDS(log_number("longest_commit_ms", s->longest_ms)));
        s->warned_ms = s->longest_ms = 0;
    }
}
