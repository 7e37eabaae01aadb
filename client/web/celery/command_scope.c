/* command_scope.c: decides which parts of a Celery command could describe other queues. */
#include "client/web/celery/command_scope.h"

#include <fnmatch.h>
#include <stdio.h>

#include "client/lib/reply_fields.h"
#include "proto/base/text/text.h"
#include "proto/base/text/words.h"

/* The kind of a command consists of its queue, its worker and a process ID. */
#define COMMAND_KINDS "*.control/*/[0-9]*"
/* A worker labels its reply with a line in the job's log: this text, a colon and the queues. A log
 * is truncated at its start, so a label that is recognized is complete. */
#define LABEL "The reply may describe these queues"

bool command_scope_is_command(struct slice job)
{
    char kind[NAME_MAX_BYTES + 1];
    (void)snprintf(kind, sizeof kind, "%.*s", SLICE_FMT(field_text(job, "kind")));
    return fnmatch(COMMAND_KINDS, kind, 0) == 0;
}

/* ---- replies that describe no queue, whatever their label says ---- */

static bool is_reply_to_ping_or_revoke(struct slice reply)
{
    struct slice text = field_text(reply, "ok");
    struct slice first = word_take(&text);
    return field_pairs_of(reply).count == 1 &&
           (slice_is(first, "pong") || slice_is(first, "terminate:") ||
            (slice_is(first, "tasks") && text_contains(text, " flagged as revoked")));
}

static bool is_reply_to_hello(struct slice reply)
{
    return field_pairs_of(reply).count == 2 && field_value(reply, "revoked").len &&
           field_value(reply, "clock").len;
}

static bool is_nil(struct slice value)
{
    struct wire_token token;
    return !wire_read(&(struct wire_reader){value}, &token) && token.kind == WIRE_NIL;
}

/* A result maps the worker's name to its reply. */
static bool is_harmless(struct slice result)
{
    struct field_list pairs = field_pairs_of(result);
    struct slice worker, reply;
    if (pairs.count != 1 || !field_pair_next(&pairs, &worker, &reply))
        return is_nil(result);
    return is_nil(reply) || is_reply_to_ping_or_revoke(reply) || is_reply_to_hello(reply);
}

/* ---- the label ---- */

static struct slice last_log(struct slice job)
{
    struct field_list attempts = field_entries_of(field_value(job, "attempts"));
    struct slice log = SLICE_EMPTY;
    for (struct slice attempt; field_list_next(&attempts, &attempt);)
        log = field_text(attempt, "log");
    return log;
}

static bool covers_all(const struct access *queues, struct slice names)
{
    for (struct slice name = word_take(&names); name.len; name = word_take(&names))
        if (!access_covers(queues, name))
            return false;
    return true;
}

static bool covers_label(const struct access *queues, struct slice log)
{
    for (struct slice line, start; line_take(&log, &line);)
        if (segment_take(&line, ':', &start) && slice_is(start, LABEL))
            return covers_all(queues, line);
    return false;
}

bool command_scope_withholds(const struct access *queues, struct slice job, struct slice field)
{
    if (access_is_whole(queues))
        return false;
    /* The args may name any queue, the attempts have the label, and `cut` has parts of values. */
    if (slice_is(field, "args") || slice_is(field, "attempts") || slice_is(field, "cut"))
        return command_scope_is_command(job);
    return slice_is(field, "result") && command_scope_is_command(job) &&
           !is_harmless(field_value(job, "result")) && !covers_label(queues, last_log(job));
}
