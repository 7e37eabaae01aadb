/* message.c: formats a message for programs or for Slack. Both forms are built as msgpack, and
 * converted to JSON unless the message becomes a job. */
#include "client/alerts/send/message.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "proto/base/compare.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "proto/wire/map_writer.h"

#define TEXT_BYTES     1000
#define SHORT_BYTES    200 /* the limit for an error text in a shortened message */
#define ARGS_DEPTH     4   /* how deep the args are nested in a message */
#define LINK_BYTES     2000
#define SLACK_TEXT_MAX 2900 /* Slack refuses a block of more than 3000 characters */

static uint32_t count_shown_groups(const struct message *m)
{
    return (uint32_t)min_u64(m->group_count, MESSAGE_GROUPS);
}

/* The headline contains no text that comes from a job, so it needs no escaping. */
static const char *format_headline(const struct message *m, char ret[TEXT_BYTES])
{
    const struct trigger_row *on = &triggers[m->rule->on];
    const char *test = m->test ? "Test: " : "";
    if (on->condition || m->count == 1)
        (void)snprintf(ret, TEXT_BYTES, "%s%s", test, m->over ? on->over : on->one);
    else
        (void)snprintf(ret, TEXT_BYTES, "%s%" PRIu64 " %s", test, m->count, on->several);
    return ret;
}

/* ---- links ---- */

static const char *format_link_with_encoded_value(const char *page, const char *view,
                                                  struct slice value, char ret[LINK_BYTES])
{
    size_t at = (size_t)snprintf(ret, LINK_BYTES, "%.*s/%s", PAGE_URL_MAX, page, view);
    for (size_t i = 0; i < value.len && i < NAME_MAX_BYTES; i++)
        at += (size_t)snprintf(ret + at, LINK_BYTES - at, isalnum(value.data[i]) ? "%c" : "%%%02X",
                               value.data[i]);
    return ret;
}

/* Returns the URL of the page that shows the group, or the whole message if `g` is NULL. Returns
 * NULL if the address of muster web is not known. */
static const char *format_group_link(const struct message *m, const struct message_group *g,
                                     const char *page, char ret[LINK_BYTES])
{
    const enum trigger on = m->rule->on;
    char id[JOB_ID_TEXT_BYTES];
    if (!page)
        return NULL;
    if (!g && m->count == 1 && m->group_count)
        g = m->groups;
    if (g && g->name.len && on == ON_BATCH_FAILED)
        return format_link_with_encoded_value(page, "batch?name=", g->name, ret);
    if (g && g->queue.len && !g->name.len && triggers[on].condition)
        return format_link_with_encoded_value(page, "queue?name=", g->queue, ret);
    if (!g || !g->job)
        return format_link_with_encoded_value(page, triggers[on].view, SLICE_EMPTY, ret);
    job_id_format(g->job, id);
    return format_link_with_encoded_value(page, "job?id=", slice_str(id), ret);
}

/* ---- args ---- */

/* Returns the group's args as JSON, in `room`, which the caller frees. The result is empty if args
 * are not wanted, or are so large or so deep that the message could be refused. */
static struct slice args_to_json(const struct message *m, const struct message_group *g,
                                 struct buf *room)
{
    struct buf nested;
    buf_init(room, MESSAGE_ARGS_MAX + 2 * ARGS_DEPTH);
    if (!m->rule->args || m->max_bytes || !g->args.len)
        return SLICE_EMPTY;
    buf_init(&nested, MESSAGE_PACKED_ARGS_MAX);
    for (int i = 0; i < ARGS_DEPTH; i++)
        wire_array(&nested, 1);
    wire_raw(&nested, g->args);
    bool fits = !nested.error && !msgpack_to_json(buf_slice(&nested), room) && !room->error;
    buf_fini(&nested);
    return fits ? slice_of(room->data + ARGS_DEPTH, room->len - 2 * ARGS_DEPTH) : SLICE_EMPTY;
}

/* ---- for programs ---- */

static void put_clean_text(struct map_writer *map, const char *key, struct slice value, size_t size)
{
    char text[TEXT_BYTES];
    put_cstr(map, key, clean_text(value, text, size) ? text : NULL);
}

static void pack_message_group(struct buf *out, const struct message *m,
                               const struct message_group *g, const char *page)
{
    char id[JOB_ID_TEXT_BYTES], link[LINK_BYTES];
    struct buf room;
    struct map_writer map = wire_map_begin(out);
    job_id_format(g->job, id);
    put_number(&map, "count", g->count);
    put_clean_text(&map, "queue", g->queue, TEXT_BYTES);
    put_clean_text(&map, "kind", g->kind, TEXT_BYTES);
    put_clean_text(&map, "name", g->name, TEXT_BYTES);
    put_clean_text(&map, "code", g->code, TEXT_BYTES);
    put_clean_text(&map, "error", g->error, m->max_bytes ? SHORT_BYTES : TEXT_BYTES);
    put_cstr(&map, "job", g->job ? id : NULL);
    put_cstr(&map, "url", format_group_link(m, g, page, link));
    if (args_to_json(m, g, &room).len)
        wire_raw(put_key(&map, "args"), g->args);
    buf_fini(&room);
    wire_map_end(&map);
}

static int pack_generic_payload(const struct message *m, const char *page, struct buf *out)
{
    char time[TIME_TEXT_BYTES], text[TEXT_BYTES], link[LINK_BYTES];
    struct map_writer map = wire_map_begin(out);
    time_format(m->at_ms, time);
    put_cstr(&map, "type", triggers[m->rule->on].name);
    put_cstr(&map, "timestamp", time);
    struct map_writer data = wire_map_begin(put_key(&map, "data"));
    put_cstr(&data, "id", m->id);
    put_cstr(&data, "rule", m->rule->name);
    put_cstr(&data, "text", format_headline(m, text));
    put_number(&data, "count", m->count);
    put_bool(&data, "over", m->over);
    put_bool(&data, "test", m->test);
    put_bool(&data, "shortened", m->max_bytes != 0);
    put_cstr(&data, "url", format_group_link(m, NULL, page, link));
    wire_array(put_key(&data, "groups"), count_shown_groups(m));
    for (uint32_t i = 0; i < count_shown_groups(m); i++)
        pack_message_group(out, m, &m->groups[i], page);
    wire_map_end(&data);
    wire_map_end(&map);
    return out->error;
}

/* ---- for Slack ---- */

static void put_slack_section(struct buf *out, struct slice text, bool plain)
{
    struct map_writer section = wire_map_begin(out);
    put_cstr(&section, "type", "section");
    struct map_writer inner = wire_map_begin(put_key(&section, "text"));
    put_cstr(&inner, "type", plain ? "plain_text" : "mrkdwn");
    put_bool(&inner, plain ? "emoji" : "verbatim", !plain);
    put_text(&inner, "text", text);
    wire_map_end(&inner);
    wire_map_end(&section);
}

/* Appends `before` and the value, escaped for Slack. Appends nothing if the value is empty, and
 * stops when the line is full. */
static void append_slack_escaped(struct buf *line, const char *before, struct slice value)
{
    char text[TEXT_BYTES];
    struct slice rest = slice_of(text, clean_line(value, text, sizeof text));
    if (rest.len && line->len < SLACK_TEXT_MAX)
        (void)buf_printf(line, "%s", before);
    while (rest.len && line->len < SLACK_TEXT_MAX) {
        struct slice c = clean_character(&rest);
        if (c.data[0] == '&' || c.data[0] == '<' || c.data[0] == '>')
            c = slice_str(c.data[0] == '&' ? "&amp;" : c.data[0] == '<' ? "&lt;" : "&gt;");
        (void)buf_append(line, c.data, c.len);
    }
}

static void format_group_for_slack(struct buf *line, const struct message *m,
                                   const struct message_group *g)
{
    char error[TEXT_BYTES];
    struct buf room;
    (void)clean_line(g->error.len ? g->error : g->code, error,
                     m->max_bytes ? SHORT_BYTES : TEXT_BYTES);
    if (g->count > 1)
        (void)buf_printf(line, "%" PRIu64 " ×", g->count);
    append_slack_escaped(line, line->len ? " " : "", g->name);
    append_slack_escaped(line, g->name.len ? ": " : line->len ? " " : "", g->kind);
    append_slack_escaped(line,
                         g->kind.len ? " in "
                         : line->len ? " in queue "
                                     : "queue ",
                         g->queue);
    append_slack_escaped(line, m->over ? "\nThe problem was: " : "\n", slice_str(error));
    append_slack_escaped(line, "\nargs: ", args_to_json(m, g, &room));
    buf_fini(&room);
    if (!line->len) /* Slack refuses an empty block */
        (void)buf_printf(line, "no details");
}

/* Only the headline is markup. Everything that comes from jobs is in blocks of plain text. */
static int pack_slack_payload(const struct message *m, const char *page, struct buf *out)
{
    char text[TEXT_BYTES], link[LINK_BYTES];
    struct buf line;
    buf_init(&line, MESSAGE_MAX);
    struct map_writer map = wire_map_begin(out);
    put_cstr(&map, "text", format_headline(m, text));
    wire_array(put_key(&map, "blocks"), 1 + count_shown_groups(m));
    (void)buf_printf(&line, "*%s* · rule `%s`%s", text, m->rule->name,
                     m->max_bytes ? " · shortened" : "");
    if (format_group_link(m, NULL, page, link))
        (void)buf_printf(&line, " · <%s|Show>", link);
    put_slack_section(out, buf_slice(&line), false);
    for (uint32_t i = 0; i < count_shown_groups(m) && !line.error; i++) {
        buf_reset(&line);
        format_group_for_slack(&line, m, &m->groups[i]);
        put_slack_section(out, buf_slice(&line), true);
    }
    wire_map_end(&map);
    int error = line.error ? line.error : out->error;
    buf_fini(&line);
    return error;
}

static int write_slack_or_generic_json(const struct message *m, const char *page, struct buf *out)
{
    struct buf packed;
    buf_init(&packed, MESSAGE_MAX);
    int error = m->rule->action == ACTION_SLACK ? pack_slack_payload(m, page, &packed)
                                                : pack_generic_payload(m, page, &packed);
    error = error ? error : msgpack_to_json(buf_slice(&packed), out);
    buf_fini(&packed);
    return error;
}

int message_encode_to_fit(struct message *m, const char *page, struct buf *out)
{
    for (m->group_count = count_shown_groups(m);; m->group_count--) {
        buf_reset(out);
        int error = (m->rule->action == ACTION_JOB ? pack_generic_payload
                                                   : write_slack_or_generic_json)(m, page, out);
        if (error || !m->max_bytes || out->len <= m->max_bytes || !m->group_count)
            return error;
    }
}
