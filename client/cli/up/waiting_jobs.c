/* waiting_jobs.c: finds jobs that no worker handles. No event reports those, so it polls the
 * queues' figures, whose cost does not depend on the number of jobs. */
#include "client/cli/up/waiting_jobs.h"

#include "client/lib/question.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"

#define POLL_MS 1000
/* A kind is reported only at the second poll, since a reload may still bring its handler. */
#define REPORT_AT_POLL 2

struct poll_state {
    const json_t *before; /* the counts of the previous poll */
    json_t *counts;
    const muster_reply_t *workers;
    waiting_jobs_fn *report;
    void *user;
};

static bool worker_lists_name(struct slice worker, const char *key, const char *name)
{
    struct field_list names = field_entries_of(field_value(worker, key));
    struct wire_token text;
    for (struct slice entry; field_list_next(&names, &entry);) {
        struct wire_reader reader = {entry};
        if (wire_read(&reader, &text) == 0 &&
            (slice_is(text.bytes, name) || slice_is(text.bytes, "*")))
            return true;
    }
    return false;
}

/* Whether any worker handles this queue and kind. A draining worker counts: it gets no jobs, but
 * shows that the names are right. */
static bool any_worker_serves_kind(const muster_reply_t *reply, const char *queue, const char *kind)
{
    struct field_list workers = field_list_of(reply);
    for (struct slice worker; field_list_next(&workers, &worker);)
        if (worker_lists_name(worker, "queues", queue) && worker_lists_name(worker, "kinds", kind))
            return true;
    return false;
}

static void report_kinds_without_worker(const struct poll_state *l, struct slice figures)
{
    char queue[NAME_MAX_BYTES + 1], kind[sizeof queue], key[2 * sizeof queue];
    struct field_list kinds = field_entries_of(field_value(figures, "waiting"));
    (void)snprintf(queue, sizeof queue, "%.*s", SLICE_FMT(field_text(figures, "queue")));
    for (struct slice waiting; field_list_next(&kinds, &waiting);) {
        (void)snprintf(kind, sizeof kind, "%.*s", SLICE_FMT(field_text(waiting, "kind")));
        if (!field_bool(waiting, "no_worker", false) ||
            any_worker_serves_kind(l->workers, queue, kind))
            continue;
        (void)snprintf(key, sizeof key, "%s %s", queue, kind);
        json_int_t count = json_integer_value(json_object_get(l->before, key)) + 1;
        if (json_object_set_new(l->counts, key, json_integer(count)) == 0 &&
            count == REPORT_AT_POLL)
            l->report(l->user, queue, kind);
    }
}

void waiting_jobs_report_unserved_kinds(struct waiting_jobs *w, const struct cli *cli,
                                        waiting_jobs_fn *report, void *user)
{
    struct ask ask = ask_queues();
    muster_reply_t *workers = NULL, *queues = NULL;
    ask.request.queues.metrics = 1;
    if (muster_workers(cli->client, MUSTER_DEFAULT_TIMEOUT, &workers) == 0 &&
        (!w->expects_worker || field_list_of(workers).count > 0) &&
        question_ask(cli->client, &ask, MUSTER_DEFAULT_TIMEOUT, &queues) == 0) {
        struct poll_state l = {w->poll_counts, json_object(), workers, report, user};
        struct field_list list = field_list_of(queues);
        for (struct slice figures; field_list_next(&list, &figures);)
            report_kinds_without_worker(&l, figures);
        json_decref(w->poll_counts);
        w->poll_counts = l.counts;
    }
    muster_reply_destroy(&workers);
    muster_reply_destroy(&queues);
}

void waiting_jobs_fini(struct waiting_jobs *w)
{
    json_decref(w->poll_counts);
}

static void log_kind_without_worker(void *user, const char *queue, const char *kind)
{
    (void)user;
    log_line("warn", "jobs are waiting: " WAITING_JOBS_FORMAT, kind, queue);
}

int waiting_jobs_poll_forever(struct cli *cli, bool expects_worker)
{
    struct waiting_jobs w = {.expects_worker = expects_worker};
    int status = cli_open(cli);
    if (status)
        return status;
    fputs(JOB_LINES_READY, stdout);
    (void)fflush(stdout);
    for (;;) {
        clock_sleep_ms(POLL_MS);
        waiting_jobs_report_unserved_kinds(&w, cli, log_kind_without_worker, NULL);
    }
}
