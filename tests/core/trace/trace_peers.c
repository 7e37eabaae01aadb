/* trace_peers.c: the script commands that send the messages of workers and clients to the core. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/core/trace/trace.h"

#define ITEMS_MAX 512

static void send_event(struct trace *t, struct event *e)
{
    const struct peer *p = trace_peer_on_route(t, e->route);
    e->access = p && p->access.owner ? &p->access : NULL;
    harness_step(&t->h, e);
    event_release(e);
}

static struct peer *find_and_connect_named_peer(struct trace *t, const struct command *c)
{
    struct peer *p = trace_find_or_add_peer(t, command_argument(t, c, 0));
    const char *on = command_option(c, "on"); /* another peer's connection */
    if (on) {
        p->route = trace_find_or_add_peer(t, on)->route;
        trace_find_or_add_peer(t, on)->route = 0;
    } else if (!p->route || command_has_word(c, "new")) {
        p->route = ++t->last_route;
    }
    return p;
}

static uint32_t split_list_into_slices(char *text, struct slice *to, uint32_t max)
{
    char *items[ITEMS_MAX];
    uint32_t count = trace_split_list(text, items, max < ITEMS_MAX ? max : ITEMS_MAX);
    for (uint32_t i = 0; i < count; i++)
        to[i] = slice_str(items[i]);
    return count;
}

static void copy_text_if_given(const struct trace *t, char *to, size_t size, const char *from)
{
    if (!from)
        return;
    if (strlen(from) >= size)
        trace_fail(t, "%s is too long", from);
    memcpy(to, from, strlen(from) + 1);
}

/* ---- keys ---- */

/* key c1 N [queues=a,b*]: the peer has key number N from now on. */
static void cmd_set_peer_key(struct trace *t, const struct command *c)
{
    struct peer *p = trace_find_or_add_peer(t, command_argument(t, c, 0));
    copy_text_if_given(t, p->patterns, sizeof p->patterns, command_option(c, "queues"));
    p->access = (struct access){
        .owner = trace_parse_number(t, command_argument(t, c, 1)),
        .patterns = p->pattern_slices,
        .count = split_list_into_slices(p->patterns, p->pattern_slices, PEER_PATTERNS)};
}

static void cmd_revoke_key(struct trace *t, const struct command *c)
{
    uint64_t owner = trace_parse_number(t, command_argument(t, c, 0));
    struct event e = {.type = EV_REVOKE, .revoke = {.owners = &owner, .count = 1}};
    harness_step(&t->h, &e);
}

/* ---- workers ---- */

/* Parses held jobs such as "A.1:5s,B". The time is how long the job has run; a job without one has
 * not started. */
static uint32_t parse_held_jobs(struct trace *t, char *text, struct held_text *to)
{
    char *items[ITEMS_MAX];
    uint32_t count = trace_split_list(text, items, ITEMS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        char *time = strchr(items[i], ':');
        if (time)
            *time++ = '\0';
        to[i].id = trace_parse_id_and_run(t, items[i], &to[i].run);
        to[i].ms = time ? (uint32_t)trace_parse_duration(t, time) : UINT32_MAX;
    }
    return count;
}

/* Returns `room`, or NULL for an empty list. */
static const uint32_t *parse_numbers(struct trace *t, const char *list, uint32_t *room)
{
    char text[64], *items[ITEMS_MAX];
    copy_text_if_given(t, text, sizeof text, list);
    uint32_t count = trace_split_list(text, items, ITEMS_MAX);
    for (uint32_t i = 0; i < count; i++)
        room[i] = (uint32_t)trace_parse_number(t, items[i]);
    return count ? room : NULL;
}

static void cmd_worker_hello(struct trace *t, const struct command *c)
{
    static struct held_text held[ITEMS_MAX];
    static struct slice queues[ITEMS_MAX], kinds[ITEMS_MAX];
    static uint32_t weights[ITEMS_MAX], queue_slots[ITEMS_MAX];
    struct peer *p = find_and_connect_named_peer(t, c);
    const char *part = command_option(c, "part"), *list = command_option(c, "held");
    char text[4096] = "", queue_text[256], kind_text[256];
    copy_text_if_given(t, p->queues, sizeof p->queues, command_option(c, "queues"));
    copy_text_if_given(t, p->kinds, sizeof p->kinds, command_option(c, "kinds"));
    copy_text_if_given(t, p->weights, sizeof p->weights, command_option(c, "weights"));
    copy_text_if_given(t, p->queue_slots, sizeof p->queue_slots, command_option(c, "queue_slots"));
    copy_text_if_given(t, text, sizeof text, list);
    memcpy(queue_text, p->queues, sizeof queue_text);
    memcpy(kind_text, p->kinds, sizeof kind_text);
    p->slots = (uint32_t)command_number_option(t, c, "slots", p->slots);
    uint64_t number =
        command_number_option(t, c, "number", part && part[0] != '0' ? p->hello : p->hello + 1);
    if (number > p->hello)
        p->hello = number;
    struct hello_text h = {.session = p->session,
                           .number = number,
                           .results_next =
                               command_number_option(t, c, "results_next", p->number + 1),
                           .part = part ? (uint32_t)(part[0] - '0') : 0,
                           .parts = part ? (uint32_t)(part[2] - '0') : 1,
                           .slots = p->slots,
                           .strict = command_has_word(c, "strict"),
                           .draining = command_has_word(c, "draining"),
                           .name = p->name,
                           .queues = queues,
                           .kinds = kinds,
                           .weights = parse_numbers(t, p->weights, weights),
                           .queue_slots = parse_numbers(t, p->queue_slots, queue_slots),
                           .held = held};
    h.queue_count = split_list_into_slices(queue_text, queues, ITEMS_MAX);
    h.kind_count = split_list_into_slices(kind_text, kinds, ITEMS_MAX);
    h.held_count = parse_held_jobs(t, text, held);
    struct event e = event_hello(p->route, &h);
    e.worker_hello.shows_logs = !command_has_word(c, "old");
    send_event(t, &e);
}

static void cmd_credit(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_CREDIT, .route = p->route};
    e.credit.hello = command_number_option(t, c, "hello", p->hello);
    e.credit.credit = (uint32_t)trace_parse_number(t, command_argument(t, c, 1));
    send_event(t, &e);
}

static const struct {
    const char *name;
    uint8_t outcome;
    const char *code; /* NULL: none */
} outcomes[] = {{"ok", OUTCOME_COMPLETED, NULL},
                {"fail", OUTCOME_FAILED, NULL},
                {"missing", OUTCOME_FAILED, "not_executable"},
                {"no_process", OUTCOME_FAILED, "cannot_start"},
                {"park", OUTCOME_PARKED, NULL},
                {"discard", OUTCOME_DISCARDED, NULL},
                {"snooze", OUTCOME_SNOOZED, NULL},
                {"retried", OUTCOME_SNOOZED, "IOError"},
                {"release", OUTCOME_RELEASED, NULL},
                {"cancelled", OUTCOME_CANCELLED, NULL},
                {"timeout", OUTCOME_TIMEOUT, NULL}};

/* "A.2=fail:3s": job, outcome, and a delay. */
static struct result_text parse_result(struct trace *t, char *text)
{
    struct result_text r = {0};
    char *outcome = strchr(text, '=');
    *outcome++ = '\0';
    char *delay = strchr(outcome, ':');
    if (delay)
        *delay++ = '\0';
    r.id = trace_parse_id_and_run(t, text, &r.run);
    r.has_delay = delay != NULL;
    r.delay_ms = delay ? trace_parse_duration(t, delay) : 0;
    for (size_t i = 0; i < sizeof outcomes / sizeof outcomes[0]; i++)
        if (strcmp(outcome, outcomes[i].name) == 0) {
            r.outcome = outcomes[i].outcome;
            r.code = outcomes[i].code;
            r.failed = r.outcome == OUTCOME_SNOOZED && r.code;
            r.result = r.outcome == OUTCOME_COMPLETED ? "done" : NULL;
            return r;
        }
    trace_fail(t, "%s is no outcome", outcome);
}

static void cmd_results(struct trace *t, const struct command *c)
{
    struct result_text texts[TRACE_WORDS];
    uint32_t count = 0;
    struct peer *p = find_and_connect_named_peer(t, c);
    uint64_t number = command_number_option(t, c, "number", p->number + 1);
    uint64_t output = command_number_option(t, c, "hello", p->hello);
    for (uint32_t i = 2; i < c->count; i++) {
        const char *word = c->words[i];
        if (strchr(word, '=') && strncmp(word, "number=", 7) != 0 &&
            strncmp(word, "hello=", 6) != 0 && strncmp(word, "log", 3) != 0)
            texts[count++] = parse_result(t, c->words[i]);
    }
    for (uint32_t i = 0; i < count; i++) {
        texts[i].log = command_option(c, "log");
        texts[i].log_bytes = command_number_option(t, c, "logged", 0);
    }
    if (number > p->number)
        p->number = number;
    struct event e = event_results(p->route, output, number, texts, count);
    send_event(t, &e);
}

/* progress w1 A 3/10 [text]; checkpoint w1 A VALUE [number=N] */
static void cmd_progress_or_checkpoint(struct trace *t, const struct command *c)
{
    struct peer *p = find_and_connect_named_peer(t, c);
    bool progress = c->words[0][0] == 'p';
    char *word = c->words[3], *total = strchr(word, '/');
    struct report_text r = {
        .number = (uint32_t)command_number_option(t, c, "number", p->checkpoints + 1)};
    r.id = trace_parse_id_and_run(t, c->words[2], &r.run);
    r.text = progress ? c->count > 4 ? c->words[4] : "" : word;
    if (progress) {
        *total++ = '\0';
        r.done = trace_parse_number(t, word);
        r.total = trace_parse_number(t, total);
    } else {
        p->checkpoints = r.number;
    }
    struct event e = progress ? event_progress(p->route, &r) : event_checkpoint(p->route, &r);
    send_event(t, &e);
}

/* shows w1 NUMBER TEXT [from=N]: the worker's answer to request NUMBER for a job's log. */
static void cmd_send_log_part(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_LOG_PART, .route = p->route};
    e.request = trace_parse_number(t, command_argument(t, c, 1));
    e.log_part.offset = command_number_option(t, c, "from", 0);
    if (command_argument_count(c) > 2)
        e.log_part.bytes = slice_str(command_argument(t, c, 2));
    send_event(t, &e);
}

static void cmd_heartbeat(struct trace *t, const struct command *c)
{
    for (uint32_t i = 0; i < command_argument_count(c); i++) {
        const struct peer *p = trace_find_or_add_peer(t, command_argument(t, c, i));
        struct event e = {.type = p->name[0] == 'w' ? EV_WORKER_HEARTBEAT : EV_CLIENT_HEARTBEAT,
                          .route = p->route};
        send_event(t, &e);
    }
}

static void cmd_goodbye(struct trace *t, const struct command *c)
{
    struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = p->name[0] == 'w' ? EV_WORKER_GOODBYE : EV_CLIENT_GOODBYE,
                      .route = p->route};
    send_event(t, &e);
}

/* ---- clients ---- */

static void cmd_client_hello(struct trace *t, const struct command *c)
{
    struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_CLIENT_HELLO, .route = p->route};
    p->hello = command_number_option(t, c, "number", p->hello + 1);
    e.client_hello.session = p->session;
    e.client_hello.number = p->hello;
    e.client_hello.submit_confirmed = command_number_option(t, c, "submit_confirmed", 0);
    e.client_hello.done_confirmed = command_number_option(t, c, "done_confirmed", 0);
    send_event(t, &e);
}

static uint64_t parse_at_option(const struct trace *t, const struct command *c)
{
    uint64_t in = command_duration_option(t, c, "at", 0);
    return in ? harness_wall_ms(&t->h) + in : 0;
}

/* Parses the job names of a submit, such as "A,B,C". "A*300" stands for A0 to A299. */
static uint32_t parse_and_register_jobs(struct trace *t, char *text, char *keys,
                                        struct job_text *to)
{
    static char names[BATCH_JOBS_MAX][NAME_BYTES];
    char *items[BATCH_JOBS_MAX], *key_items[BATCH_JOBS_MAX];
    uint32_t count = trace_split_list(text, items, BATCH_JOBS_MAX), made = 0;
    uint32_t key_count = trace_split_list(keys, key_items, BATCH_JOBS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        char *star = strchr(items[i], '*');
        uint64_t copies = star ? trace_parse_number(t, star + 1) : 1;
        if (star)
            *star = '\0';
        for (uint64_t n = 0; n < copies && made < BATCH_JOBS_MAX; n++, made++) {
            if (star)
                snprintf(names[made], NAME_BYTES, "%.16s%u", items[i], (unsigned)n);
            else
                copy_text_if_given(t, names[made], NAME_BYTES, items[i]);
            trace_find_or_add_job(t, names[made]);
            to[made] = (struct job_text){.args = names[made]};
            if (i < key_count && strcmp(key_items[i], "-") != 0)
                to[made].key = key_items[i];
        }
    }
    return made;
}

static void parse_batch_options(const struct trace *t, const struct command *c,
                                struct submit_text *s)
{
    s->spec.batch = slice_str(command_option(c, "batch"));
    s->spec.after = slice_str(command_option(c, "after"));
    s->spec.run_if = command_has_word(c, "if_ended")    ? RUN_IF_ENDED
                     : command_has_word(c, "if_failed") ? RUN_IF_FAILED
                                                        : RUN_IF_COMPLETED;
    s->spec.keep_result = command_has_word(c, "keep_result");
    s->terms.expect = command_number_option(t, c, "expect", 1);
    s->in_order = s->spec.after.len > 0;
}

static void parse_group_options(const struct command *c, struct submit_text *s,
                                struct job_text *jobs)
{
    s->spec.ordered = command_has_word(c, "ordered");
    s->spec.unique_until = command_has_word(c, "until_ended");
    for (uint32_t i = 0; i < s->count; i++) {
        jobs[i].group = command_option(c, "group");
        jobs[i].unique = command_option(c, "unique");
    }
}

static void cmd_submit(struct trace *t, const struct command *c)
{
    static struct job_text jobs[BATCH_JOBS_MAX];
    char text[4096] = "", keys[4096] = "";
    struct peer *p = find_and_connect_named_peer(t, c);
    struct submit_text s = {.number = command_number_option(t, c, "number", p->number + 1),
                            .confirmed = command_number_option(t, c, "confirmed", 0),
                            .queue = command_option(c, "queue"),
                            .kind = command_option(c, "kind"),
                            .priority = (uint8_t)command_number_option(t, c, "priority", 5),
                            .delay_ms = command_duration_option(t, c, "delay", 0),
                            .at_ms = parse_at_option(t, c),
                            .expires_in_ms = command_duration_option(t, c, "expires", 0),
                            .notify = command_has_word(c, "notify"),
                            .spec = job_spec_default,
                            .jobs = jobs};
    const char *backoff = command_option(c, "backoff");
    s.queue = s.queue ? s.queue : "q";
    s.kind = s.kind ? s.kind : "a";
    s.spec.max_attempts =
        (uint32_t)command_number_option(t, c, "max_attempts", MAX_ATTEMPTS_DEFAULT);
    s.spec.run_timeout_ms =
        (uint32_t)command_duration_option(t, c, "timeout", RUN_TIMEOUT_DEFAULT_MS);
    s.spec.total_timeout_ms = command_duration_option(t, c, "total", 0);
    s.spec.on_failure = slice_str(command_option(c, "on_failure"));
    s.spec.discard_failed = command_has_word(c, "discard_failed");
    s.spec.handle_cancelled = command_has_word(c, "handle_cancelled");
    if (backoff && backoff_parse(backoff, &s.spec.backoff) != 0)
        trace_fail(t, "%s is no backoff", backoff);
    parse_batch_options(t, c, &s);
    if (s.number > p->number)
        p->number = s.number;
    copy_text_if_given(t, text, sizeof text, command_argument(t, c, 1));
    copy_text_if_given(t, keys, sizeof keys, command_option(c, "keys"));
    s.count = parse_and_register_jobs(t, text, keys, jobs);
    parse_group_options(c, &s, jobs);
    struct event e = event_submit(p->route, &s);
    send_event(t, &e);
}

static uint32_t resolve_job_names(struct trace *t, const struct command *c, uint64_t *ids)
{
    uint32_t count = 0, run;
    for (uint32_t i = 1; i < command_argument_count(c); i++)
        ids[count++] = trace_parse_id_and_run(t, command_argument(t, c, i), &run);
    return count;
}

/* Sends one request to cancel by filter. If more jobs match than one request covers, the rest
 * stay. */
static void cmd_cancel_all(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *state = command_option(c, "state");
    struct event e = {.type = EV_CANCEL_ALL, .route = p->route};
    enum job_state parsed;
    e.cancel_all.state = -1;
    if (state && job_state_parse(slice_str(state), &parsed) == 0)
        e.cancel_all.state = (int)parsed;
    e.cancel_all.queue = slice_str(command_option(c, "queue"));
    e.cancel_all.kind = slice_str(command_option(c, "kind"));
    e.cancel_all.from.by_id = command_has_word(c, "by_id");
    send_event(t, &e);
}

static void cmd_get_wait_or_cancel(struct trace *t, const struct command *c)
{
    uint64_t ids[TRACE_WORDS];
    const struct peer *p = find_and_connect_named_peer(t, c);
    char first = c->words[0][0];
    enum event_type type = first == 'g' ? EV_GET : first == 'w' ? EV_WAIT : EV_CANCEL;
    uint32_t count = resolve_job_names(t, c, ids);
    struct event e = event_ids(type, p->route, ids, count);
    e.ids.hold_ms = (uint32_t)command_duration_option(t, c, "hold", 0);
    send_event(t, &e);
}

/* log c1 A [attempt=N] [from=N] [hold=T] */
static void cmd_request_log(struct trace *t, const struct command *c)
{
    uint64_t ids[TRACE_WORDS];
    const struct peer *p = find_and_connect_named_peer(t, c);
    (void)resolve_job_names(t, c, ids);
    struct event e = {.type = EV_LOG, .route = p->route};
    e.log.id = ids[0];
    e.log.attempt = (uint32_t)command_number_option(t, c, "attempt", 0);
    e.log.offset = command_number_option(t, c, "from", 0);
    e.log.hold_ms = (uint32_t)command_duration_option(t, c, "hold", 0);
    send_event(t, &e);
}

static void cmd_retry_delete_or_hurry(struct trace *t, const struct command *c)
{
    uint64_t ids[TRACE_WORDS];
    const struct peer *p = find_and_connect_named_peer(t, c);
    char first = c->words[0][0];
    enum parked_action action = first == 'd'   ? PARKED_DELETE
                                : first == 'n' ? PARKED_RUN_NOW
                                : first == 'h' ? PARKED_RUN_DELAYED
                                : first == 'f' ? PARKED_FROM_START
                                               : PARKED_RETRY;
    bool all = command_has_word(c, "all");
    uint32_t count = all ? 0 : resolve_job_names(t, c, ids);
    struct event e = event_parked(p->route, action, ids, count);
    e.parked.all = all;
    e.parked.queue = slice_str(command_option(c, "queue"));
    send_event(t, &e);
}

static void cmd_pause_or_resume(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_PAUSE, .route = p->route};
    e.pause.queue = slice_str(command_argument(t, c, 1));
    e.pause.paused = c->words[0][0] == 'p';
    send_event(t, &e);
}

static void cmd_delete_queue(struct trace *t, const struct command *c)
{
    struct event e = {.type = EV_QUEUE_DELETE, .route = find_and_connect_named_peer(t, c)->route};
    e.queue_delete.queue = slice_str(command_argument(t, c, 1));
    send_event(t, &e);
}

/* defaults C kind=K|queue=Q [priority=N] [max_attempts=N] [delay=T] [expires=T] [unset]; without a
 * name they are listed. */
static void cmd_set_or_list_defaults(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *kind = command_option(c, "kind"), *queue = command_option(c, "queue");
    struct event e = {.type = kind || queue ? EV_DEFAULTS_SET : EV_DEFAULTS, .route = p->route};
    struct defaults *set = &e.defaults.set;
    set->asked = job_request_empty();
    set->of_kind = kind != NULL;
    set->name = slice_str(kind ? kind : queue);
    set->asked.priority = command_number_option(t, c, "priority", PRIORITY_DEFAULT);
    set->asked.delay_ms = command_duration_option(t, c, "delay", 0);
    set->asked.expires_in_ms = command_duration_option(t, c, "expires", 0);
    set->asked.spec.max_attempts =
        (uint32_t)command_number_option(t, c, "max_attempts", MAX_ATTEMPTS_DEFAULT);
    set->asked.said = job_request_non_default_bits(&set->asked);
    e.defaults.unset = command_has_word(c, "unset") ? UINT32_MAX : 0;
    send_event(t, &e);
}

static void cmd_set_drained(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_DRAIN, .route = p->route};
    e.drain.who = slice_str(command_argument(t, c, 1));
    e.drain.drained = c->words[0][0] == 'd';
    send_event(t, &e);
}

static void cmd_list_jobs(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *state = command_option(c, "state");
    struct event e = {.type = EV_LIST, .route = p->route};
    enum job_state parsed;
    e.list.state = -1;
    if (state && job_state_parse(slice_str(state), &parsed) == 0)
        e.list.state = (int)parsed;
    e.list.queue = slice_str(command_option(c, "queue"));
    e.list.kind = slice_str(command_option(c, "kind"));
    e.list.limit = (uint32_t)command_number_option(t, c, "limit", 100);
    send_event(t, &e);
}

static void cmd_send_status_question(struct trace *t, const struct command *c)
{
    static const struct {
        const char *name;
        enum event_type type;
    } kinds[] = {{"queues", EV_QUEUES},
                 {"workers", EV_WORKERS},
                 {"stats", EV_STATS},
                 {"snapshot", EV_SNAPSHOT}};
    const struct peer *p = find_and_connect_named_peer(t, c);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (strcmp(c->words[0], kinds[i].name) == 0) {
            struct event e = {.type = kinds[i].type, .route = p->route};
            send_event(t, &e);
        }
}

static void cmd_get_batch_results(struct trace *t, const struct command *c)
{
    struct op read = {.type = OP_BATCH_RESULTS};
    read.batch_results.name = slice_str(command_argument(t, c, 1));
    read.batch_results.limit = 100;
    harness_ask(&t->h, find_and_connect_named_peer(t, c)->route, 0, &read);
}

static void cmd_done_ack(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_DONE_ACK, .route = p->route};
    e.done_ack.number = trace_parse_number(t, command_argument(t, c, 1));
    send_event(t, &e);
}

bool trace_run_peer_command(struct trace *t, const struct command *c)
{
    static const struct {
        const char *name;
        void (*run)(struct trace *, const struct command *);
    } table[] = {
        {"key", cmd_set_peer_key},
        {"revoke", cmd_revoke_key},
        {"hello", cmd_worker_hello},
        {"credit", cmd_credit},
        {"results", cmd_results},
        {"progress", cmd_progress_or_checkpoint},
        {"checkpoint", cmd_progress_or_checkpoint},
        {"beat", cmd_heartbeat},
        {"client", cmd_client_hello},
        {"goodbye", cmd_goodbye},
        {"submit", cmd_submit},
        {"get", cmd_get_wait_or_cancel},
        {"wait", cmd_get_wait_or_cancel},
        {"cancel", cmd_get_wait_or_cancel},
        {"cancel_all", cmd_cancel_all},
        {"retry", cmd_retry_delete_or_hurry},
        {"delete", cmd_retry_delete_or_hurry},
        {"now", cmd_retry_delete_or_hurry},
        {"hurry", cmd_retry_delete_or_hurry},
        {"from_start", cmd_retry_delete_or_hurry},
        {"list", cmd_list_jobs},
        {"pause", cmd_pause_or_resume},
        {"resume", cmd_pause_or_resume},
        {"delete_queue", cmd_delete_queue},
        {"defaults", cmd_set_or_list_defaults},
        {"drain", cmd_set_drained},
        {"undrain", cmd_set_drained},
        {"queues", cmd_send_status_question},
        {"workers", cmd_send_status_question},
        {"stats", cmd_send_status_question},
        {"snapshot", cmd_send_status_question},
        {"kept", cmd_get_batch_results},
        {"done_ack", cmd_done_ack},
        {"log", cmd_request_log},
        {"shows", cmd_send_log_part},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++)
        if (strcmp(c->words[0], table[i].name) == 0) {
            table[i].run(t, c);
            return true;
        }
    return false;
}
