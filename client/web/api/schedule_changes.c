/* schedule_changes.c: puts, deletes and syncs the schedules of applications.
 *
 * All three calls take the same steps: check the entries, read what the broker has, put the
 * entries, and delete the others. So a refusal changes nothing, even if the set needs several
 * messages, and a call that is cut short can be repeated. The exception is a conflict with the
 * broker's defaults, which only the broker finds, message by message. */
#include <stdio.h>
#include <stdlib.h>

#include "client/input/ndjson.h"
#include "client/lib/brokers_status.h"
#include "client/schedules/entry_json.h"
#include "client/web/api/schedules.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/redact.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"

struct change {
    const char *source;
    bool allow_empty;
    struct entries entries;
    /* JSON objects used as sets of names: the schedules to put, and those to delete. */
    json_t *names, *obsolete;
    json_t *warnings; /* an array of sentences */
    struct schedules_cursor cursor;
    uint32_t sent;              /* entries that were sent to the broker */
    void *next_obsolete;        /* the next name in `obsolete` to delete */
    char why[ACCESS_WHY_BYTES]; /* why a stored schedule forbids the change */
};

static void change_free(struct request *r)
{
    struct change *c = r->state;
    entries_fini(&c->entries);
    json_decref(c->names);
    json_decref(c->obsolete);
    json_decref(c->warnings);
    free(c);
}

/* ---- writing ---- */

static json_t *keys_as_array(json_t *set)
{
    json_t *list = json_array();
    for (void *at = json_object_iter(set); at; at = json_object_iter_next(set, at))
        (void)json_array_append_new(list, json_string(json_object_iter_key(at)));
    return list;
}

/* Takes over `answer`. */
static void answer_with_warnings(struct request *r, json_t *answer)
{
    const struct change *c = r->state;
    if (json_array_size(c->warnings))
        (void)json_object_set(answer, "warnings", c->warnings);
    answer_json(r, answer);
}

static void on_put_schedule_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct schedule_status status;
    if (schedule_parse_or_answer_error(r, error, reply, &status))
        answer_with_warnings(r, schedule_answer_json(&status));
}

static void answer_change_result(struct request *r)
{
    const struct change *c = r->state;
    if (!*r->name)
        answer_with_warnings(r, json_pack("{s:o, s:o}", "schedules", keys_as_array(c->names),
                                          "deleted", keys_as_array(c->obsolete)));
    else if (c->entries.count)
        schedule_fetch_named_in_url(r, on_put_schedule_reply);
    else if (json_object_size(c->obsolete))
        answer_json(r, json_pack("{s:s, s:b}", "name", r->name, "deleted", true));
    else
        answer_problem(r, MUSTER_ENOTFOUND, "no such schedule: %s", r->name);
}

/* Returns the largest args that the broker with the schedules accepts. That broker has already
 * answered this request, so its limit is known. */
static uint32_t broker_max_payload(const struct request *r)
{
    struct muster_broker_info broker;
    bool known = brokers_get_info(r->web->client, 0, &broker) ||
                 !muster_client_ready(r->web->client, 0, &broker);
    return known ? broker.max_payload : 0;
}

/* Sends the next part of the change once the previous one is answered: first the puts, then the
 * deletions. Answers the client after the last. */
static void send_next_change(struct request *r, int error, muster_reply_t *reply)
{
    struct change *c = r->state;
    uint8_t lengths[ENTRIES_LENGTHS_BYTES];
    struct slice names[SCHEDULES_PER_PUT];
    struct msg m = {.type = MSG_SCHEDULE_ACT};
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    if (c->sent < c->entries.count) {
        m = entries_message(&c->entries, c->source, c->sent, broker_max_payload(r), lengths);
        c->sent += (uint32_t)m.schedule_put.count;
    } else if (c->next_obsolete) {
        uint32_t count = 0;
        for (; c->next_obsolete && count < SCHEDULES_PER_PUT; count++) {
            names[count] = slice_str(json_object_iter_key(c->next_obsolete));
            c->next_obsolete = json_object_iter_next(c->obsolete, c->next_obsolete);
        }
        m.schedule_act.action = SCHEDULE_DELETE;
        m.schedule_act.names = (struct strs){.items = names, .count = count};
        m.schedule_act.source = slice_str(c->source);
    } else {
        answer_change_result(r);
        return;
    }
    struct ask a = ask_first(&m);
    pending_ask(r, &a, send_next_change);
}

/* Checks the size of the args and refuses an accidental empty set, and then sends the first
 * change. */
static void check_and_send_changes(struct request *r)
{
    struct change *c = r->state;
    uint32_t most = broker_max_payload(r);
    for (uint32_t i = 0; i < c->entries.count; i++) {
        struct msg_schedule s = entries_decode(&c->entries, i);
        if (s.args.len > most) {
            answer_problem(r, MUSTER_ETOOBIG, "schedule %.*s: args: " ARGS_TOO_BIG,
                           SLICE_FMT(s.name), s.args.len, most);
            return;
        }
    }
    c->next_obsolete = json_object_iter(c->obsolete);
    if (!*r->name && !c->entries.count && c->next_obsolete && !c->allow_empty)
        answer_problem(r, MUSTER_EINVAL,
                       "an empty set would clear source %s, deleting %zu schedule(s); if "
                       "this is intended, set allow_empty",
                       c->source, json_object_size(c->obsolete));
    else
        send_next_change(r, 0, NULL);
}

/* ---- what the broker has ---- */

/* Refuses the change if it would overwrite a schedule of another source or queue, and collects the
 * source's schedules that are to be deleted. For a token that is limited to some queues, schedules
 * of other queues do not exist, except that their names are taken. */
static int check_conflict_or_mark_obsolete(void *request, const struct schedule_status *status)
{
    struct request *r = request;
    struct change *c = r->state;
    char name[NAME_MAX_BYTES + 1];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(status->stored.name));
    bool put = json_object_get(c->names, name), reached = schedule_is_in_scope(r, status);
    (void)json_object_del(c->obsolete, name);
    if (status->stored.deleted || (!reached && !put))
        return 0;
    if (!reached) {
        (void)snprintf(c->why, sizeof c->why,
                       "this token does not have access to the queue used by schedule %s", name);
        admission_log_refusal(r, c->why);
        return MUSTER_EDENIED;
    }
    if (slice_is(status->stored.source, c->source))
        return !put && json_object_set_new(c->obsolete, name, json_true()) ? MUSTER_ENOMEM : 0;
    if (!put && !*r->name)
        return 0;
    (void)snprintf(c->why, sizeof c->why, "schedule %s belongs to the source %.*s", name,
                   SLICE_FMT(status->stored.source));
    return MUSTER_EOWNED;
}

static void clear_schedules_to_delete(void *request)
{
    const struct change *c = ((struct request *)request)->state;
    (void)json_object_clear(c->obsolete);
}

static void ask_stored_schedules(struct request *r);

static void on_stored_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct change *c = r->state;
    const struct schedules_reader reader = {check_conflict_or_mark_obsolete,
                                            clear_schedules_to_delete, r};
    bool is_new = error == MUSTER_ENOTFOUND;
    error = error ? error : schedules_page_read(reply, r->web->zones, &reader, &c->cursor);
    if (error == MUSTER_EOWNED)
        answer_problem(
            r, error,
            "%s, not %s; update the schedule in the source that owns it, or use another name",
            c->why, c->source);
    else if (*c->why)
        answer_problem(r, error, "%s", c->why);
    else if (error && !is_new)
        answer_broker_error(r, error, reply, "");
    else if (!is_new && muster_reply_more(reply, NULL))
        ask_stored_schedules(r);
    else
        check_and_send_changes(r);
}

/* Asks for the schedule in the path, or for the next page of all. */
static void ask_stored_schedules(struct request *r)
{
    const struct change *c = r->state;
    struct msg m = {.type = MSG_SCHEDULES, .schedules = c->cursor.at};
    m.schedules.name = slice_str(r->name);
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_stored_reply);
}

/* ---- the request; a function that returns false has answered it ---- */

static bool parse_schedule_entry(struct request *r, struct slice name, struct slice object)
{
    struct change *c = r->state;
    char why[ENTRY_WHY_SIZE] = "";
    struct entry_fault warning;
    int error = entries_add_json(&c->entries, name, object, r->web->zones, why, &warning);
    if (*warning.text)
        (void)json_array_append_new(
            c->warnings, json_sprintf("schedule %.*s: %s", SLICE_FMT(name), warning.text));
    if (!error)
        error = redact_check_input(field_value(object, "args"), why, sizeof why);
    struct slice queue =
        error ? SLICE_EMPTY : entries_decode(&c->entries, c->entries.count - 1).queue;
    if (!error && !token_scope_allows_queue(r, queue, why, sizeof why))
        error = MUSTER_EDENIED;
    if (!error && json_object_setn_new(c->names, (const char *)name.data, name.len, json_true()))
        error = MUSTER_ENOMEM;
    name.len = name.len < NAME_MAX_BYTES ? name.len : NAME_MAX_BYTES;
    if (error)
        answer_problem(r, error, "schedule %.*s: %s", SLICE_FMT(name),
                       *why ? why : err_text(error));
    return !error;
}

static bool parse_schedule_entries(struct request *r, struct slice set)
{
    struct field_list pairs = field_pairs_of(set);
    bool valid = pairs.left.data;
    if (!valid)
        answer_problem(r, MUSTER_EINVAL, "the body must be an object that maps names to schedules");
    for (struct slice name, object; valid && field_pair_next(&pairs, &name, &object);)
        valid = parse_schedule_entry(r, name, object);
    return valid;
}

/* Parses the body into entries. It uses the same conversion as a submit, so that equal args become
 * the same bytes. */
static bool parse_body(struct request *r)
{
    char why[256] = "";
    struct buf packed;
    buf_init(&packed, r->body.len * 3 + 64);
    int error = json_to_msgpack((const char *)r->body.data, r->body.len, &packed, why, sizeof why);
    if (error)
        answer_problem(r, error, "the body is not valid JSON: %s",
                       r->body.len ? why : "it is empty");
    bool valid =
        !error && (*r->name ? parse_schedule_entry(r, slice_str(r->name), buf_slice(&packed))
                            : parse_schedule_entries(r, buf_slice(&packed)));
    buf_fini(&packed);
    return valid;
}

/* Checks the name and the source, and sets up r->state. A sync has no default source, since it
 * would delete the schedules that were put one by one. */
static bool parse_params_into_new_change(struct request *r)
{
    const char *source;
    if ((*r->name && !param_check_path_name(r, "the schedule name")) ||
        !param_name(r, "source", &source))
        return false;
    if (source ? !source_is_application(source) : !*r->name) {
        answer_problem(r, MUSTER_EINVAL,
                       "source must be \"app\" or \"app/NAME\", such as \"app/shop\"");
        return false;
    }
    struct change *c = calloc(1, sizeof *c);
    r->state = c;
    if (c) {
        r->on_end = change_free;
        c->source = source ? source : SOURCE_OF_APPLICATIONS;
        buf_init(&c->entries.bytes, SCHEDULES_BYTES_MAX);
        c->names = json_object();
        c->obsolete = json_object();
        c->warnings = json_array();
    }
    if (c && c->names && c->obsolete && c->warnings)
        return param_flag(r, "allow_empty", &c->allow_empty);
    answer_problem(r, MUSTER_ENOMEM, "%s", "");
    return false;
}

void web_schedule_put(struct request *r)
{
    if (parse_params_into_new_change(r) && parse_body(r))
        ask_stored_schedules(r);
}

/* Replaces all schedules of a source with those in the body: a put without a name in its path. */
void web_schedules_sync(struct request *r)
{
    web_schedule_put(r);
}

void web_schedule_delete(struct request *r)
{
    if (parse_params_into_new_change(r))
        ask_stored_schedules(r);
}
