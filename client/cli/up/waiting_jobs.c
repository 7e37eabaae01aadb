/* waiting_jobs.c: no event says that a job waits, so it reads the queues' figures, whose cost does
 * not depend on the number of jobs. */
#include "client/cli/up/waiting_jobs.h"

#include "client/lib/question.h"
#include "client/lib/reply_fields.h"

#define REPORT_LOOK 2 /* after the first, a reload may still bring the kind */

/* A worker connects only when its code has started. */
static bool has_worker(const struct cli *cli)
{
    muster_reply_t *reply = NULL;
    bool found =
        muster_workers(cli->client, CLI_TIMEOUT_MS, &reply) == 0 && field_list_of(reply).count > 0;
    muster_reply_destroy(&reply);
    return found;
}

static void look_at_queue(struct waiting_jobs *w, const json_t *before, struct slice figures,
                          waiting_jobs_fn *report, void *user)
{
    char queue[NAME_MAX_BYTES + 1], kind[sizeof queue], key[2 * sizeof queue];
    struct field_list kinds = field_entries_of(field_value(figures, "waiting"));
    (void)snprintf(queue, sizeof queue, "%.*s", SLICE_FMT(field_text(figures, "queue")));
    for (struct slice waiting; field_list_next(&kinds, &waiting);) {
        if (!field_bool(waiting, "no_worker", false))
            continue;
        (void)snprintf(kind, sizeof kind, "%.*s", SLICE_FMT(field_text(waiting, "kind")));
        (void)snprintf(key, sizeof key, "%s %s", queue, kind);
        json_int_t looks = json_integer_value(json_object_get(before, key)) + 1;
        if (json_object_set_new(w->looks, key, json_integer(looks)) == 0 && looks == REPORT_LOOK)
            report(user, queue, kind);
    }
}

void waiting_jobs_look(struct waiting_jobs *w, const struct cli *cli, waiting_jobs_fn *report,
                       void *user)
{
    struct ask a = ask_queues();
    muster_reply_t *reply = NULL;
    a.request.queues.metrics = 1;
    if ((!w->expects_worker || has_worker(cli)) &&
        question_ask(cli->client, &a, CLI_TIMEOUT_MS, &reply) == 0) {
        struct field_list queues = field_list_of(reply);
        json_t *before = w->looks;
        w->looks = json_object();
        for (struct slice figures; field_list_next(&queues, &figures);)
            look_at_queue(w, before, figures, report, user);
        json_decref(before);
    }
    muster_reply_destroy(&reply);
}

void waiting_jobs_fini(struct waiting_jobs *w)
{
    json_decref(w->looks);
}
