/* batches.c: lists batches, returns one or waits for its end, and returns its results. */
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"

#define POLL_MS 200 /* for ?wait=, since the broker cannot wait for a batch to end */

/* Answers with those entries of the reply that the token may see. */
static void answer_token_visible_entries(struct request *r, const char *key,
                                         const muster_reply_t *reply, const char *next)
{
    struct buf entries;
    buf_init(&entries, reply_body(reply).len + 8);
    token_scope_filter_list(r, reply_body(reply), &entries);
    answer_list_page(r, key, buf_slice(&entries), reply->more ? next : NULL);
    buf_fini(&entries);
}

/* ---- the list of batches ---- */

static void ask_batches_in_scope(struct request *r, struct msg_batches filter,
                                 pending_reply_fn *then)
{
    const struct access *queues = &r->grant.token->queues;
    filter.queues = (struct strs){.items = queues->patterns, .count = queues->count};
    struct ask a = ask_batches(&filter);
    pending_ask(r, &a, then);
}

static void ask_list_page(struct request *r, const char *after);

/* The broker's cursor may name a batch of any queue, which a token for some queues must not see.
 * Such a token gets the name of the last batch in its scope as the cursor, so further pages are
 * read until there is one. */
static void on_list_reply(struct request *r, int error, muster_reply_t *reply)
{
    char last[NAME_MAX_BYTES + 1];
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    struct slice name = field_text(token_scope_last_visible_entry(r, reply_body(reply)), "name");
    (void)snprintf(last, sizeof last, "%.*s", SLICE_FMT(name));
    if (grant_is_unrestricted(&r->grant))
        answer_token_visible_entries(r, "batches", reply, reply->after_name);
    else if (*last || !reply->more)
        answer_token_visible_entries(r, "batches", reply, last);
    else
        ask_list_page(r, reply->after_name);
}

static void ask_list_page(struct request *r, const char *after)
{
    const char *name;
    uint64_t limit = LIST_DEFAULT;
    if (!param_batch_pattern(r, "name", &name) || !param_number(r, "limit", 1, LIST_MAX, &limit))
        return;
    const struct msg_batches filter = {.name = slice_str(name),
                                       .after = slice_str(after),
                                       .state = slice_str(http_param(r, "state")),
                                       .limit = limit};
    ask_batches_in_scope(r, filter, on_list_reply);
}

void web_batches(struct request *r)
{
    const char *after;
    if (param_name(r, "after", &after))
        ask_list_page(r, after);
}

/* ---- one batch ---- */

static void ask_one_batch(struct request *r, pending_reply_fn *then)
{
    ask_batches_in_scope(r, (struct msg_batches){.name = slice_str(r->name)}, then);
}

struct batch_wait {
    struct pending pause;
    uint64_t until_ms;
};

static void on_batch_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct batch_wait *w = r->state;
    struct slice batch = field_first_entry(reply), state = field_text(batch, "state");
    struct buf shown;
    if (!token_scope_require_batch(r, error, reply))
        return;
    if ((slice_is(state, "open") || slice_is(state, "running")) && clock_ms() < w->until_ms) {
        pending_start_timeout(&w->pause, r, POLL_MS);
        w->pause.until_ms = clock_ms() + POLL_MS;
        return;
    }
    buf_init(&shown, batch.len + 256);
    token_scope_write_batch(r, batch, &shown);
    answer_msgpack(r, 200, buf_slice(&shown));
    buf_fini(&shown);
}

static void on_poll_timer(struct pending *p, int error)
{
    if (error)
        answer_broker_error(p->request, error, NULL, "");
    else
        ask_one_batch(p->request, on_batch_reply);
}

static void batch_wait_free(struct request *r)
{
    free(r->state);
}

/* With `wait`, answers when the batch is neither open nor running, or when that time is over. */
void web_batch(struct request *r)
{
    uint64_t wait_ms = 0;
    if (!param_check_path_name(r, "the batch name") ||
        !param_duration(r, "wait", REPLY_HOLD_MS, &wait_ms))
        return;
    struct batch_wait *w = malloc(sizeof *w);
    r->state = w;
    if (!w) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *w = (struct batch_wait){.pause.late = on_poll_timer, .until_ms = clock_ms() + wait_ms};
    r->on_end = batch_wait_free;
    ask_one_batch(r, on_batch_reply);
}

/* ---- the results of a batch ---- */

static bool parse_after_param(struct request *r, uint64_t *ret)
{
    const char *text = http_param(r, "after");
    return !text || param_parse_job_id(r, "after", text, ret);
}

static void ask_results_page(struct request *r, uint64_t after);

static void on_results_reply(struct request *r, int error, muster_reply_t *reply)
{
    char next[MUSTER_ID_TEXT_BYTES];
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    struct id_page page = {.shown =
                               field_job_id(token_scope_last_visible_entry(r, reply_body(reply))),
                           .examined = reply->after};
    if (!parse_after_param(r, &page.from))
        return;
    uint64_t cursor = token_scope_next_cursor(r, &page);
    muster_id_format(cursor, next);
    if (reply->more && cursor == page.from)
        ask_results_page(r, page.examined);
    else
        answer_token_visible_entries(r, "results", reply, next);
}

static void ask_results_page(struct request *r, uint64_t after)
{
    uint64_t limit = LIST_DEFAULT;
    if (!param_number(r, "limit", 1, LIST_MAX, &limit))
        return;
    struct ask a = ask_batch_results(r->name, after, (uint32_t)limit);
    pending_ask(r, &a, on_results_reply);
}

static void on_results_batch_reply(struct request *r, int error, muster_reply_t *reply)
{
    uint64_t after = 0;
    if (token_scope_require_batch(r, error, reply) && parse_after_param(r, &after))
        ask_results_page(r, after);
}

void web_batch_results(struct request *r)
{
    if (param_check_path_name(r, "the batch name"))
        ask_one_batch(r, on_results_batch_reply);
}
