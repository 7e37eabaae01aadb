/* error_summary.c: groups the newest parked or failing jobs by their reasons. Reads them page by
 * page, so that the brokers and this server can do other work in between. */
#include <inttypes.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/api/error_groups.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/wire/map_writer.h"

#define SCAN_DEFAULT 10000
#define SCAN_MAX     100000
#define PAGE_JOBS    250 /* small, so that the store is soon free again */
#define EXTRA_PAGES  50  /* with a filter, pages may have few jobs or none */

struct error_scan {
    struct muster_filter filter; /* borrows from the request */
    struct error_groups *groups;
    struct client_search search;
    struct id_page page;   /* all of the brokers' pages, as one */
    uint64_t left, looked; /* jobs that may still be grouped, and those that were */
    uint32_t pages;        /* pages that may still be read */
    bool begun;            /* there was at least one page */
};

static void error_scan_free(struct request *r)
{
    struct error_scan *l = r->state;
    error_groups_free(&l->groups);
    free(l);
    r->state = NULL;
}

/* Answers with the groups and the number of jobs examined. If there are `more` jobs, "next" is the
 * cursor at which to continue, and "looked_to" is its time. */
static void answer_groups(struct request *r, bool more)
{
    const struct error_scan *l = r->state;
    char next[MUSTER_ID_TEXT_BYTES], time[TIME_TEXT_BYTES];
    struct buf out;
    uint64_t cursor = token_scope_next_cursor(r, &l->page);
    muster_id_format(cursor, next);
    time_format(job_id_time(cursor), time);
    buf_init(&out, SIZE_MAX);
    struct map_writer map = wire_map_begin(&out);
    error_groups_write(l->groups, &map);
    put_number(&map, "looked", l->looked);
    put_cstr(&map, "looked_to", more ? time : NULL);
    put_cstr(&map, "next", more ? next : NULL);
    wire_map_end(&map);
    if (out.error)
        answer_problem(r, out.error, "%s", "");
    else
        answer_msgpack(r, 200, buf_slice(&out));
    buf_fini(&out);
}

static void ask_failed_jobs_page(struct request *r);

static void on_page_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct error_scan *l = r->state;
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    if (error && error != MUSTER_EDENIED && l->begun) { /* a partial result is better than none */
        answer_groups(r, true);
        return;
    }
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    l->begun = true;
    while (!error && field_list_next(&jobs, &job)) {
        if (!grant_reaches_queue(&r->grant, field_text(job, "queue")))
            continue;
        l->left--;
        l->looked++;
        l->page.shown = field_job_id(job);
        error = error_groups_add(l->groups, job);
    }
    if (error) {
        answer_problem(r, error, "%s", "");
        return;
    }
    bool more = muster_reply_more(reply, &l->page.examined);
    bool advanced = token_scope_next_cursor(r, &l->page) != l->page.from;
    if (more && l->left && (l->pages || !advanced))
        ask_failed_jobs_page(r);
    else
        answer_groups(r, more);
}

static void ask_failed_jobs_page(struct request *r)
{
    struct error_scan *l = r->state;
    if (l->pages > 0)
        l->pages--;
    l->filter.limit = l->left < PAGE_JOBS ? (uint32_t)l->left : PAGE_JOBS;
    struct ask a = ask_list(&l->filter, &l->search, l->page.examined);
    pending_ask(r, &a, on_page_reply);
}

/* Parses ?group=, which has 16 hexadecimal digits as in the answer. Returns false after answering
 * with an error. */
static bool parse_group_param(struct request *r, uint64_t *ret)
{
    const char *text = http_param(r, "group");
    if (!text)
        return true;
    *ret = strspn(text, "0123456789abcdef") == 16 && !text[16] ? strtoull(text, NULL, 16) : 0;
    if (!*ret)
        answer_problem(r, MUSTER_EINVAL,
                       "group must be an error group name (16 hexadecimal digits), not \"%.100s\"",
                       text);
    return *ret != 0;
}

void web_errors(struct request *r)
{
    struct error_scan l = {.page = {.from = UINT64_MAX, .falling = true}, .left = SCAN_DEFAULT};
    uint64_t group = 0, preview = 0;
    if (!param_job_filter(r, &l.filter) || !param_time(r, "since", &l.search.since_ms) ||
        !parse_group_param(r, &group) || !param_number(r, "look", 1, SCAN_MAX, &l.left) ||
        !param_parse_before(r, &l.page.from) || !param_failing_flag(r, &l.search.failing) ||
        !param_number(r, "preview", PREVIEW_MIN, PREVIEW_MAX, &preview))
        return;
    l.search.preview = group ? (uint32_t)preview : PREVIEW_MIN; /* only a group shows its jobs */
    l.page.examined = l.page.from;
    l.filter.state = l.search.failing ? NULL : "parked";
    /* `since` refers to the time of parking. */
    l.search.ended = !l.search.failing && l.search.since_ms > 0;
    l.pages = (uint32_t)(l.left / PAGE_JOBS) + EXTRA_PAGES;
    if (!grant_is_unrestricted(&r->grant))
        l.search.within = &r->grant.token->queues;
    l.groups = error_groups_new(group);
    struct error_scan *kept = l.groups ? malloc(sizeof *kept) : NULL;
    if (!kept) {
        error_groups_free(&l.groups);
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *kept = l;
    r->state = kept;
    r->on_end = error_scan_free;
    ask_failed_jobs_page(r);
}
