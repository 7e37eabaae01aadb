/* metrics.c: GET /metrics: asks all brokers that are up, and reports the answers that arrive in
 * time. */
#include <stdlib.h>

#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "client/web/api/metrics_text.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"

#define PAGE_MAX  ((size_t)1 << 30)
#define TEXT_TYPE "text/plain; version=0.0.4; charset=utf-8"
#define LATE_MS   250 /* pending_expire_overdue() may be this much late */

struct scrape {
    struct pending pending;
    size_t unanswered, brokers; /* unanswered: questions in progress */
    struct part {
        struct scrape *scrape;
        struct question *question; /* NULL: answered or never asked */
        muster_reply_t *reply;
    } parts[]; /* [broker * METRICS_ASKS + what] */
};

static void scrape_free(struct scrape *s)
{
    for (size_t i = 0; i < s->brokers * METRICS_ASKS; i++)
        muster_reply_destroy(&s->parts[i].reply);
    free(s);
}

static int write_metrics_page(const struct scrape *s, struct buf *page)
{
    struct web *w = s->pending.request->web;
    const muster_reply_t *schedules = s->brokers ? s->parts[METRICS_SCHEDULES].reply : NULL;
    struct buf overdue;
    struct metrics_broker *reports = calloc(s->brokers + 1, sizeof *reports);
    if (!reports)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < s->brokers * METRICS_ASKS; i++) {
        reports[i / METRICS_ASKS].bodies[i % METRICS_ASKS] = reply_body(s->parts[i].reply);
    }
    for (size_t i = 0; i < s->brokers; i++)
        reports[i].name = brokers_endpoint_at(w->client, i);
    buf_init(&overdue, 64);
    if (schedules)
        overdue_update_and_encode_max(&w->overdue, w->zones, schedules, &overdue);
    reports[0].bodies[METRICS_SCHEDULES] = buf_slice(&overdue);
    int error = metrics_write(page, reports, s->brokers);
    buf_fini(&overdue);
    free(reports);
    return error;
}

/* Answers with the metrics from the replies that have arrived, and frees the scrape. */
static void answer_scrape(struct scrape *s)
{
    struct request *r = s->pending.request;
    struct buf page;
    buf_init(&page, PAGE_MAX);
    int error = write_metrics_page(s, &page);
    scrape_free(s);
    if (error)
        answer_problem(r, error, "%s", "");
    else
        http_answer(r, 200, TEXT_TYPE, &page);
    buf_fini(&page);
}

static void on_reply(void *user, int error, muster_reply_t *reply)
{
    struct part *part = user;
    struct scrape *s = part->scrape;
    part->question = NULL;
    if (error)
        muster_reply_destroy(&reply);
    part->reply = reply;
    s->unanswered--;
    if (s->unanswered == 0) {
        pending_remove(&s->pending);
        answer_scrape(s);
    }
}

static void on_timeout(struct pending *p, int error)
{
    struct scrape *s = CONTAINER_OF(p, struct scrape, pending);
    (void)error;
    for (size_t i = 0; i < s->brokers * METRICS_ASKS; i++)
        if (s->parts[i].question)
            (void)client_stop_asking(p->request->web->client, s->parts[i].question);
    answer_scrape(s);
}

/* Returns how many of the questions this broker can answer. */
static size_t count_questions_to_send(muster_client_t *client, size_t broker)
{
    struct muster_broker_info info;
    if (brokers_get_info(client, broker, &info))
        return broker ? METRICS_SCHEDULES : METRICS_ASKS; /* only the first broker has schedules */
    return brokers_is_recently_unready(client, broker) ? METRICS_STATS + 1 : 0;
}

/* Sends one broker the questions for the metrics. A broker that does not answer is reported as
 * down. */
static void ask_broker_for_metrics(struct scrape *s, size_t broker)
{
    const struct web *w = s->pending.request->web;
    struct msg schedules = {.type = MSG_SCHEDULES, .schedules = w->overdue.cursor.at};
    struct ask asks[METRICS_ASKS] = {ask_stats(),
                                     ask_queues(),
                                     ask_workers(),
                                     ask_limits(),
                                     ask_batches(&(struct msg_batches){.totals = 1}),
                                     ask_kinds(KINDS_PER_REPLY, NULL, NULL),
                                     ask_first(&schedules)};
    size_t count = count_questions_to_send(w->client, broker);
    asks[METRICS_QUEUES].request.queues.metrics = 1;
    asks[METRICS_KINDS].request.queues.metrics = 1;
    for (size_t i = 0; i < count; i++) {
        struct part *part = &s->parts[broker * METRICS_ASKS + i];
        part->scrape = s;
        asks[i].whom = ASK_ROUTE;
        asks[i].route = broker;
        if (!client_ask_async(w->client, &asks[i], on_reply, part, &part->question))
            s->unanswered++;
    }
}

/* Prometheus sends its timeout in a header. This moves our deadline before it, so that Prometheus
 * gets the available metrics instead of none. */
static void apply_scrape_timeout(struct scrape *s)
{
    const char *header = http_header(s->pending.request, "X-Prometheus-Scrape-Timeout-Seconds");
    double seconds = header ? strtod(header, NULL) : 0;
    if (seconds > 0 && seconds < 60) {
        uint64_t ms = (uint64_t)(seconds * 800);
        uint64_t until_ms = clock_ms() + (ms > LATE_MS ? ms - LATE_MS : 0);
        if (until_ms < s->pending.until_ms)
            s->pending.until_ms = until_ms;
    }
}

void web_metrics(struct request *r)
{
    struct muster_client_status status;
    if (!token_scope_require_all_queues(r, "reading metrics"))
        return;
    int error = muster_client_status(r->web->client, &status);
    struct scrape *s = calloc(1, sizeof *s + status.brokers * METRICS_ASKS * sizeof *s->parts);
    if (error || !s) {
        free(s);
        answer_problem(r, error ? error : MUSTER_ENOMEM, "%s", "");
        return;
    }
    s->pending.late = on_timeout;
    s->brokers = status.brokers;
    pending_start_timeout(&s->pending, r, 0);
    apply_scrape_timeout(s);
    for (size_t i = 0; i < s->brokers; i++)
        ask_broker_for_metrics(s, i);
    if (s->unanswered == 0) {
        pending_remove(&s->pending);
        answer_scrape(s);
    }
}
