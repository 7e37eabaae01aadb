/* entry_json.c: reads a schedule from JSON. Each value is converted to the text that it would have
 * on the command line, and parsed as such. */
#include "client/schedules/entry_json.h"

#include <stdio.h>

#include "client/lib/reply_fields.h"
#include "client/schedules/entry_zone.h"
#include "proto/json/json.h"
#include "proto/wire/option_fields.h"

#define JSON_TEXT_MAX_BYTES 65536 /* of a field other than args: far more than any accepts */

static int format_key_error(char *why, struct slice key, const char *what)
{
    (void)snprintf(why, ENTRY_WHY_SIZE, "%.*s %s", SLICE_FMT(key), what);
    return MUSTER_EINVAL;
}

/* Whether the field accepts only JSON strings. Otherwise it would take a value such as true for the
 * text "true". */
static bool field_requires_json_string(enum entry_field field)
{
    enum entry_kind kind = entry_rows[field].kind;
    return field != ENTRY_meta && (kind == ENTRY_KIND_NAME || kind == ENTRY_KIND_TEXT);
}

/* Sets one field of the entry, which then borrows from `value` and `texts`. A null counts as an
 * absent key. */
static int parse_field(struct entry *e, struct slice key, struct slice value, struct buf *texts,
                       char *why)
{
    enum entry_field field = entry_field_of(key);
    struct wire_reader r = {value};
    struct wire_token token;
    struct entry_fault fault;
    if (field == ENTRY_args) {
        entry_set_args(e, value);
        return 0;
    }
    if (field == ENTRY_FIELDS && job_option_find(key) == JOB_OPTIONS) {
        entries_unknown_field(key, why);
        return MUSTER_EINVAL;
    }
    if (wire_read(&r, &token) || token.kind == WIRE_NIL)
        return 0;
    if (field == ENTRY_FIELDS)
        return format_key_error(why, key,
                                "is not allowed in a schedule; leave it out, or set it to null");
    if (token.kind != WIRE_STR && field_requires_json_string(field))
        return format_key_error(why, key, "must be a string");
    struct buf *text = &texts[field];
    buf_init(text, token.kind == WIRE_STR ? value.len : JSON_TEXT_MAX_BYTES);
    int error = token.kind == WIRE_STR ? buf_append(text, token.bytes.data, token.bytes.len)
                                       : msgpack_to_json(value, text);
    if (error || buf_append(text, "", 1))
        return text->error == MUSTER_EFULL ? format_key_error(why, key, "is too long")
                                           : MUSTER_ENOMEM;
    if (strlen((const char *)text->data) < text->len - 1)
        return format_key_error(why, key, "contains a NUL character");
    error = entry_set(e, field, slice_of(text->data, text->len - 1), &fault);
    if (error)
        entries_note_first(why, &fault);
    return error;
}

int entries_add_json(struct entries *to, struct slice name, struct slice object,
                     struct zones *zones, char why[ENTRY_WHY_SIZE], struct entry_fault *ret_warning)
{
    struct buf texts[ENTRY_FIELDS] = {0};
    struct field_list pairs = field_pairs_of(object);
    struct entry e;
    int error = 0;
    why[0] = ret_warning->text[0] = '\0';
    if (!pairs.left.data)
        return format_key_error(
            why, slice_str("a schedule"),
            "must be an object such as {\"cron\": \"0 9 * * *\", \"kind\": \"report\"}");
    entry_init(&e, name, false);
    for (struct slice key, value; !error && field_pair_next(&pairs, &key, &value);)
        error = parse_field(&e, key, value, texts, why);
    /* As in a file, a schedule that has had its last run stays valid, for the next deploy. */
    error = error ? error : entry_check(&e, zones, 0, entries_note_first, why);
    error = error ? error : entries_add(to, &e);
    if (!error)
        (void)entry_zone_is_ignored(&e, zones, ret_warning);
    for (unsigned i = 0; i < ENTRY_FIELDS; i++)
        buf_fini(&texts[i]);
    return error;
}
