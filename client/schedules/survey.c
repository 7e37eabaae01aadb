/* survey.c: reads the schedules of one broker after the other, for warnings. */
#include "client/schedules/survey.h"

#include "client/lib/brokers_status.h"
#include "proto/base/os/clock.h"

void survey_read_broker_schedules(muster_client_t *client, size_t broker, struct zones *zones,
                                  const struct schedules_reader *reader, uint64_t until_ms)
{
    struct schedules_cursor cursor = {0};
    bool more = true;
    for (uint64_t now_ms; more && (now_ms = clock_ms()) < until_ms;) {
        muster_reply_t *reply;
        struct msg m = {.type = MSG_SCHEDULES, .schedules = cursor.at};
        more = !brokers_ask_one(client, broker, &m, until_ms - now_ms, &reply) &&
               !schedules_page_read(reply, zones, reader, &cursor) &&
               muster_reply_more(reply, NULL);
        muster_reply_destroy(&reply);
    }
}

struct duplicate_search {
    json_t *shards; /* maps a schedule's name to the shard that has it */
    json_t *warning;
    json_int_t shard; /* the shard that is being read */
};

static int check_for_duplicate(void *user, const struct schedule_status *status)
{
    struct duplicate_search *s = user;
    char name[NAME_MAX_BYTES + 1];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(status->stored.name));
    json_t *other = json_object_get(s->shards, name);
    if (status->stored.deleted || s->warning)
        return 0;
    if (other && json_integer_value(other) != s->shard)
        s->warning =
            json_sprintf("schedule %s exists on shards %d and %d, so it may run twice; put the "
                         "same broker first in every list of brokers, and delete the extra copy",
                         name, (int)s->shard, (int)json_integer_value(other));
    return json_object_set_new(s->shards, name, json_integer(s->shard)) ? MUSTER_ENOMEM : 0;
}

/* The first broker has many schedules, so it is read last, and only if another one has any. */
json_t *survey_duplicate_schedule_warning(muster_client_t *client, uint64_t until_ms)
{
    struct muster_broker_info info;
    struct duplicate_search s = {.shards = json_object()};
    const struct schedules_reader reader = {.take = check_for_duplicate, .user = &s};
    for (size_t i = brokers_await_and_count_configured(client, until_ms); i-- > 0;) {
        if (!brokers_get_info(client, i, &info) || (i == 0 && !json_object_size(s.shards)))
            continue;
        s.shard = info.shard;
        survey_read_broker_schedules(client, i, NULL, &reader, until_ms);
    }
    json_decref(s.shards);
    return s.warning;
}
