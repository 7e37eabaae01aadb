/* schedules.c: asks for schedules, and reads the answers. */
#include "client/cli/schedule/schedules.h"

#include <stdlib.h>

#include "proto/base/map.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/text.h"

int schedules_ask(struct cli *cli, struct msg *request, muster_reply_t **ret_reply)
{
    struct call *call;
    *ret_reply = NULL;
    int error = client_ask(cli->client, request, 0, -1, &call);
    return error ? error : client_take(cli->client, call, cli_timeout_ms(cli), ret_reply);
}

int schedules_check_names(const struct cli *cli, const char *command, char **words, int count)
{
    for (int i = 0; i < count; i++) {
        if (!name_valid(slice_str(words[i])))
            return cli_usage(cli, command, "invalid schedule name \"%s\"", words[i]);
    }
    return 0;
}

int schedules_zones(const struct cli *cli, struct zones **ret)
{
    int error = zones_new(ret, NULL);
    return error ? cli_error(cli, error, "cannot load time zones: %s", err_text(error)) : 0;
}

int schedules_find(struct cli *cli, struct zones *zones, const char *name,
                   struct schedule_status *ret, muster_reply_t **ret_reply)
{
    struct schedules_answer answer;
    struct msg m = {.type = MSG_SCHEDULES};
    m.schedules.name = slice_str(name);
    int error = schedules_ask(cli, &m, ret_reply);
    if (error == MUSTER_ENOTFOUND)
        return schedules_not_found(cli, name);
    if (error)
        return cli_reply_error(cli, error, *ret_reply, "");
    if (schedules_answer_read(reply_body(*ret_reply), &answer) ||
        schedule_status_read_next(&answer, zones, ret) != 1)
        return cli_unreadable(cli);
    return ret->stored.deleted ? schedules_not_found(cli, name) : 0;
}

int schedules_read_all(struct cli *cli, struct zones *zones, const struct schedules_reader *reader)
{
    struct schedules_cursor cursor = {0};
    bool more = true;
    int status = 0;
    while (more && !status) {
        muster_reply_t *reply;
        struct msg m = {.type = MSG_SCHEDULES, .schedules = cursor.at};
        int error = schedules_ask(cli, &m, &reply);
        if (error)
            status = cli_reply_error(cli, error, reply, "");
        else if ((error = schedules_page_read(reply, zones, reader, &cursor)))
            status = error == MUSTER_EPROTO ? cli_unreadable(cli)
                                            : cli_error(cli, error, "%s", err_text(error));
        more = !status && muster_reply_more(reply, NULL);
        muster_reply_destroy(&reply);
    }
    return status;
}

/* ---- unknown names ---- */

struct search {
    struct nearest nearest;
    char best[NAME_MAX_BYTES + 1], name[NAME_MAX_BYTES + 1];
};

static int offer(void *user, const struct schedule_status *seen)
{
    struct search *s = user;
    if (seen->stored.deleted || seen->stored.name.len >= sizeof s->name)
        return 0;
    (void)snprintf(s->name, sizeof s->name, "%.*s", SLICE_FMT(seen->stored.name));
    nearest_offer(&s->nearest, s->name);
    if (s->nearest.best == s->name) {
        (void)snprintf(s->best, sizeof s->best, "%s", s->name);
        s->nearest.best = s->best;
    }
    return 0;
}

int schedules_not_found(struct cli *cli, const char *name)
{
    struct search s;
    const struct schedules_reader reader = {.take = offer, .user = &s};
    nearest_init(&s.nearest, slice_str(name));
    int status = schedules_read_all(cli, NULL, &reader);
    const char *near = nearest_close(&s.nearest);
    if (status)
        return status;
    return cli_error(cli, MUSTER_ENOTFOUND, "%s: no such schedule%s%s%s", name,
                     near ? "; did you mean \"" : "", near ? near : "", near ? "\"?" : "");
}

/* ---- those of a source ---- */

struct owned {
    const char *source;
    struct strmap names; /* name -> the same, its own memory */
};

/* It may be returned again, now deleted or owned by another source. */
static int take_owned(void *user, const struct schedule_status *seen)
{
    struct owned *o = user;
    bool ours = !seen->stored.deleted && slice_is(seen->stored.source, o->source);
    if (!ours || strmap_get(&o->names, seen->stored.name)) {
        free(ours ? NULL : strmap_remove(&o->names, seen->stored.name));
        return 0;
    }
    char *name = slice_dup(seen->stored.name);
    if (name && !strmap_put(&o->names, slice_str(name), name))
        return 0;
    free(name);
    return MUSTER_ENOMEM;
}

static void forget_owned(void *user)
{
    struct owned *o = user;
    size_t cursor = 0;
    for (void *name; (name = strmap_next(&o->names, &cursor));)
        free(name);
    strmap_fini(&o->names);
    strmap_init(&o->names);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int schedules_of_source(struct cli *cli, const char *source, struct schedules_names *ret)
{
    struct owned o = {.source = source};
    const struct schedules_reader reader = {.take = take_owned, .forget = forget_owned, .user = &o};
    strmap_init(&o.names);
    *ret = (struct schedules_names){0};
    int status = schedules_read_all(cli, NULL, &reader);
    if (!status && o.names.count) {
        size_t cursor = 0;
        ret->list = calloc(o.names.count, sizeof *ret->list);
        for (char *name; ret->list && (name = strmap_next(&o.names, &cursor));)
            ret->list[ret->count++] = name;
        if (!ret->list)
            status = cli_error(cli, MUSTER_ENOMEM, "out of memory");
    }
    if (status) {
        forget_owned(&o);
    } else if (ret->count) {
        qsort(ret->list, (size_t)ret->count, sizeof *ret->list, by_name);
    }
    strmap_fini(&o.names);
    return status;
}

void schedules_names_fini(struct schedules_names *names)
{
    for (int i = 0; i < names->count; i++)
        free(names->list[i]);
    free(names->list);
}
