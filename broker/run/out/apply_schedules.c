/* apply_schedules.c: a function for each answer, and log lines about schedules. */
#include "broker/run/out/apply_schedules.h"

#include <stdio.h>

#include "broker/run/out/apply.h"
#include "broker/run/out/reply_schedules.h"
#include "proto/base/text/text.h"

#define LINES_PER_S 100

void apply_reply_put(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    char text[2 * NAME_MAX_BYTES + 64];
    snprintf(text, sizeof text, "schedule %.*s belongs to %.*s", SLICE_FMT(a->put.name),
             SLICE_FMT(a->put.owner));
    buf_reset(&b->body);
    if (a->put.error) {
        apply_reply(b, a->route, a->request, a->put.error, a->put.name.len ? text : NULL);
        return;
    }
    reply_put(&b->body, a->put.count, a->put.changed);
    apply_body(b, a->route, a->request, &msg);
}

void apply_reply_schedules(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    const struct schedule_page page = {.now_ms = b->wall_ms,
                                       .epoch = a->schedules.epoch,
                                       .revision = a->schedules.revision,
                                       .newest = a->schedules.newest,
                                       .reset = a->schedules.reset,
                                       .outdated = a->schedules.outdated,
                                       .views = a->schedules.views,
                                       .count = a->schedules.count};
    buf_reset(&b->body);
    msg.reply.more = a->schedules.more;
    reply_schedules(&b->body, &page);
    apply_body(b, a->route, a->request, &msg);
}

void apply_reply_acts(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    reply_acts(&b->body, a->acts.names, a->acts.errors, a->acts.count);
    apply_body(b, a->route, a->request, &msg);
}

void apply_reply_fire(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    const struct fire_answers answers = {.count = a->fire.count,
                                         .verdicts = a->fire.verdicts,
                                         .reasons = a->fire.reasons,
                                         .through_ms = a->fire.through_ms,
                                         .jobs = a->fire.jobs};
    buf_reset(&b->body);
    reply_fire(&b->body, b->wall_ms, &answers);
    apply_body(b, a->route, a->request, &msg);
}

/* ---- the log ---- */

/* A file with 100,000 schedules causes as many changes; the feed has all of them. */
static bool may_log(struct broker *b)
{
    if (quota_take(&b->schedule_lines, LINES_PER_S, b->now_ms))
        return true;
    if (b->schedule_lines.refused == 1)
        log_write(LEVEL_INFO, "not logging further schedule changes for the rest of this second",
                  LOG_NO_FIELDS);
    return false;
}

void schedules_log(struct broker *b, const struct action *a)
{
    const struct log_field schedule = {.key = "schedule", .text = a->event.schedule};
    const struct log_field code = {.key = "code", .text = a->event.code};
    if (a->event.topic == TOPIC_SCHEDULE_ERROR && may_log(b))
        log_write(LEVEL_ERROR, topic_name(a->event.topic),
                  LOG_FIELDS(schedule, code, {.key = "text", .text = a->event.text}));
    else if (a->event.topic == TOPIC_SCHEDULE_CHANGED && may_log(b))
        log_write(LEVEL_INFO, topic_name(a->event.topic), LOG_FIELDS(schedule, code));
}
