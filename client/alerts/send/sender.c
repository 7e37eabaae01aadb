/* sender.c: starts deliveries, and advances them on a timer until they end. Alerts are rare, so a
 * timer costs less than watching their sockets, pipes and processes would. */
#include "client/alerts/send/sender.h"

#include <stdio.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "client/alerts/send/delivery.h"
#include "client/lib/brokers_status.h"
#include "client/lib/client.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"
#include "proto/base/text/duration.h"

#define STEP_NS     10000000
#define SMALL_BYTES 19999 /* Standard Webhooks recommends less than 20 kB */
/* The most idempotency keys to try for one job; enough to reach the last of 256 shards. */
#define KEYS_MAX 4096

struct sender {
    muster_client_t *client;
    const char *page;
    struct webhooks *webhooks;
    struct list deliveries;
    int timer_fd;
};

struct sender *sender_new(muster_client_t *client, const char *page)
{
    struct sender *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->client = client;
    s->page = page;
    list_init(&s->deliveries);
    s->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    s->webhooks = webhooks_new();
    if (s->timer_fd >= 0 && s->webhooks)
        return s;
    sender_free(s);
    return NULL;
}

static void delivery_free(struct sender *s, struct delivery *d)
{
    webhook_stop(s->webhooks, d);
    command_kill_process_group(d);
    list_remove(&d->link);
    buf_fini(&d->body);
    free(d);
}

void sender_free(struct sender *s)
{
    if (!s)
        return;
    for (struct list *at = s->deliveries.next, *next; at != &s->deliveries; at = next) {
        next = at->next;
        delivery_free(s, CONTAINER_OF(at, struct delivery, link));
    }
    webhooks_free(s->webhooks);
    if (s->timer_fd >= 0)
        (void)close(s->timer_fd);
    free(s);
}

int sender_fd(const struct sender *s)
{
    return s->timer_fd;
}

static void arm_timer(const struct sender *s, long ns)
{
    (void)timerfd_settime(s->timer_fd, 0, &(struct itimerspec){.it_value.tv_nsec = ns}, NULL);
}

/* A key conflict counts as success: this alert is there already, only with another text. */
static void on_job_ack(void *user, const struct muster_ack *ack)
{
    struct delivery *d = user;
    d->submitted = false;
    d->result.refused = ack->error == MUSTER_ETOOBIG ? REFUSED_SIZE : REFUSED_NOT;
    if (ack->error && ack->error != MUSTER_ECONFLICT)
        delivery_fail(d, "the job was refused: %s", ack->text ? ack->text : err_text(ack->error));
    d->ended = true;
}

static bool is_job_shard_away(const struct sender *s, const struct muster_job *job)
{
    struct new_job own;
    return !new_job_from_public(job, &own) &&
           client_check_shard(s->client, &own) == MUSTER_ESHARD_AWAY;
}

static void log_missing_shards(const struct sender *s, const struct delivery *d, const char *id)
{
    const char *endpoint;
    for (size_t i = 0; (endpoint = brokers_endpoint_at(s->client, i)); i++) {
        char name[32] = "the broker";
        int shard;
        if (!brokers_is_shard_unreachable(s->client, i, &shard))
            continue;
        if (shard >= 0)
            (void)snprintf(name, sizeof name, "shard %d", shard);
        log_line("warn", "rule %s: sending %s to another broker because %s at %s is unavailable",
                 d->rule->name, id, name, endpoint);
    }
}

/* Submits the message as a job. Its idempotency key decides which broker gets it. While that broker
 * is away, the first of the keys ID/1, ID/2 and so on that leads to another one is used, so that a
 * retry finds the same job again. */
static void submit_as_job(const struct sender *s, struct delivery *d, const char *id)
{
    char key[MESSAGE_ID_BYTES + 16];
    struct muster_job job = MUSTER_JOB(d->rule->target);
    job.queue = d->rule->job_queue;
    job.args = d->body.data;
    job.args_bytes = d->body.len;
    job.meta = MESSAGE_JOB_META;
    job.meta_bytes = strlen(MESSAGE_JOB_META);
    job.idempotency_key = id;
    job.on_ack = on_job_ack;
    job.user = d;
    for (int n = 1; n < KEYS_MAX && is_job_shard_away(s, &job); n++) {
        (void)snprintf(key, sizeof key, "%s/%d", id, n);
        job.idempotency_key = key;
    }
    if (job.idempotency_key != id)
        log_missing_shards(s, d, id);
    int error = muster_submit(s->client, &job);
    d->submitted = !error;
    if (error == MUSTER_ETOOBIG)
        d->result.refused = REFUSED_SIZE;
    if (error)
        delivery_fail(d, "the job was not submitted: %s",
                      error == MUSTER_EFULL ? "no broker is accepting jobs" : err_text(error));
}

int sender_start_delivery(struct sender *s, const struct message *m, sender_done_fn *done,
                          void *user)
{
    const enum rule_action action = m->rule->action;
    struct delivery *d = malloc(sizeof *d);
    if (!d)
        return MUSTER_ENOMEM;
    *d = (struct delivery){.rule = m->rule, .done = done, .user = user};
    d->started_ms = clock_ms();
    d->timeout_ms = m->rule->timeout_ms;
    list_push_back(&s->deliveries, &d->link);
    buf_init(&d->body, MESSAGE_MAX);
    struct message written = *m;
    int error = message_encode_to_fit(&written, s->page, &d->body);
    if (written.group_count)
        d->result.shorter_bytes = d->body.len > SMALL_BYTES ? SMALL_BYTES : d->body.len / 2;
    if (error)
        delivery_fail(d, "cannot write the message: %s", err_text(error));
    else if (action == ACTION_JOB)
        submit_as_job(s, d, m->id);
    else if (action == ACTION_COMMAND)
        command_start(d);
    else
        webhook_start(s->webhooks, d, m->id);
    arm_timer(s, 1);
    return 0;
}

void sender_cancel(struct sender *s, const void *user)
{
    for (struct list *at = s->deliveries.next; at != &s->deliveries; at = at->next) {
        struct delivery *d = CONTAINER_OF(at, struct delivery, link);
        if (d->user == user) {
            command_kill_process_group(d);
            d->done = NULL; /* sender_process() frees it */
        }
    }
}

static void finish_if_ended_or_overdue(const struct sender *s, struct delivery *d)
{
    char time[DURATION_TEXT_BYTES];
    sender_done_fn *done = d->done;
    command_poll_exit(d);
    if (!done || (!d->ended && clock_ms() < d->started_ms + d->timeout_ms))
        return;
    webhook_stop(s->webhooks, d);
    command_kill_process_group(d);
    if (d->submitted && client_take_back(s->client, on_job_ack, d))
        d->submitted = false; /* the next attempt may go to another broker */
    buf_clear(&d->body, 0);
    duration_format(d->timeout_ms, time);
    delivery_fail(d, "no response within %s", time);
    d->done = NULL;
    d->result.why = *d->why ? d->why : NULL;
    done(d->user, &d->result);
}

void sender_process(struct sender *s)
{
    uint64_t expired;
    bool busy = false;
    if (read(s->timer_fd, &expired, sizeof expired) < 0)
        return;
    webhooks_advance(s->webhooks);
    for (struct list *at = s->deliveries.next; at != &s->deliveries;) {
        struct delivery *d = CONTAINER_OF(at, struct delivery, link);
        finish_if_ended_or_overdue(s, d);
        at = at->next;
        busy = busy || d->done || d->pid;
        if (!d->done && !d->pid && !d->submitted)
            delivery_free(s, d);
    }
    if (busy)
        arm_timer(s, STEP_NS);
}
