/* redact.c: copies msgpack values, and replaces those that a reader must not see. */
#include "client/web/request/redact.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "client/lib/reply_fields.h"
#include "client/web/celery/command_scope.h"
#include "client/web/celery/data_keys.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/words.h"
#include "proto/json/json_scan.h"
#include "proto/wire/map_writer.h"

#define SIDEKIQ_ID_PATH "sidekiq.jid"
#define REDACT_JSON     "\"" REDACT_TEXT "\""
/* Under this key, the library for BullMQ stores a value that muster would refuse, as JSON text. */
#define WRAPPER_KEY "$json"

static const char *hidden_keys; /* global, like the setting */

void redact_set_hidden_keys(const char *keys)
{
    hidden_keys = keys;
}

/* Where a value is. */
enum place {
    IN_OWN_DATA,
    IN_USER_DATA,
    IN_COMMAND_REPLY, /* the result of a remote control command */
};

struct copy {
    struct wire_reader from;
    struct buf *to;
    const struct access *within; /* the reader's queues; NULL: its token is unrestricted */
};

static bool is_hidden_key(struct slice key)
{
    struct slice one;
    /* A description is free text, in which keys cannot be found reliably. */
    if (hidden_keys && items_include(CELERY_DESCRIPTION_KEYS, key))
        return true;
    for (const char *keys = hidden_keys; item_take(&keys, &one);)
        if (one.len && one.len == key.len &&
            strncasecmp((const char *)one.data, (const char *)key.data, one.len) == 0)
            return true;
    return false;
}

/* Whether the value of this key is data of users. All other keys are muster's own, and nothing in
 * them is hidden. */
static bool is_user_data_key(struct slice key)
{
    return slice_is(key, "args") || slice_is(key, "result") || slice_is(key, "checkpoint");
}

/* ---- free text, such as the arguments and settings in a command's reply ---- */

static bool ends_with_word(struct slice text, struct slice word)
{
    if (!word.len || word.len > text.len)
        return false;
    size_t start = text.len - word.len;
    if (start && (isalnum(text.data[start - 1]) || text.data[start - 1] == '_'))
        return false;
    return strncasecmp((const char *)text.data + start, (const char *)word.data, word.len) == 0;
}

/* The key may be in quotes, which may be escaped. */
static bool ends_with_hidden_key(struct slice text)
{
    struct slice key;
    while (text.len && strchr("'\"\\ ", text.data[text.len - 1]))
        text.len--;
    for (const char *keys = hidden_keys; item_take(&keys, &key);)
        if (ends_with_word(text, key))
            return true;
    return false;
}

/* Whether the text begins with "://USER:PASSWORD@", and that password is not just asterisks. */
static bool starts_with_url_password(struct slice text)
{
    const size_t start = strlen("://");
    if (text.len < start || !slice_is(slice_of(text.data, start), "://"))
        return false;
    bool after_colon = false, has_password = false;
    for (size_t i = start; i < text.len && text.data[i] != '/' && !isspace(text.data[i]); i++) {
        if (text.data[i] == '@' && has_password)
            return true;
        if (text.data[i] == '@')
            after_colon = false; /* the next colon may come before a port */
        else if (text.data[i] == ':')
            after_colon = true;
        else if (after_colon && text.data[i] != '*')
            has_password = true;
    }
    return false;
}

/* Whether the text contains a hidden key followed by ":" or "=", or a URL with a password. The
 * caller hides the whole text, because it cannot reliably tell where the secret ends. */
static bool text_has_secret(struct slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] != ':' && text.data[i] != '=')
            continue;
        if (ends_with_hidden_key(slice_of(text.data, i)) ||
            starts_with_url_password(slice_of(text.data + i, text.len - i)))
            return true;
    }
    return false;
}

static bool is_data_as_text(struct slice key, struct wire_reader value)
{
    struct wire_token token;
    return items_include(CELERY_DATA_AS_TEXT_KEYS, key) && !wire_read(&value, &token) &&
           token.kind == WIRE_STR;
}

/* ---- JSON as text: progress, truncated results, and BullMQ's wrapped values ---- */

static struct slice without_quotes(struct slice quoted)
{
    return slice_of(quoted.data + 1, quoted.len - 2);
}

static bool is_hidden_quoted_key(struct slice quoted)
{
    if (!memchr(quoted.data, '\\', quoted.len))
        return is_hidden_key(without_quotes(quoted));
    json_t *key;
    int error = json_load(quoted, JSON_DECODE_ANY, &key);
    if (error)
        return error == MUSTER_ENOMEM; /* the key is unknown, so it may be a hidden one */
    bool is_hidden = is_hidden_key(slice_str(json_string_value(key)));
    json_decref(key);
    return is_hidden;
}

/* Advances `text` past the next value to hide. A wrapper within the text is escaped twice, so it is
 * hidden as a whole if it has a secret. One that is hidden already is found too. */
static bool take_secret(struct slice *text, struct slice *ret_key, struct slice *ret_value)
{
    for (struct slice quoted; json_scan_key(text, &quoted);) {
        *ret_key = without_quotes(quoted);
        bool is_hidden = is_hidden_quoted_key(quoted);
        if (!is_hidden && !slice_is(*ret_key, WRAPPER_KEY))
            continue;
        *ret_value = json_scan_value(text);
        if (is_hidden || text_has_secret(*ret_value) || slice_is(*ret_value, REDACT_JSON))
            return true;
    }
    return false;
}

/* Initializes `out` with the text, in which only the secrets differ. So JSON stays valid, and a
 * truncated result keeps its note. Returns 0 or the buffer's error. */
static int mask_json_text(struct slice text, struct buf *out)
{
    struct slice rest = slice_of(text.data, text.len - cut_note_length(text));
    size_t copied = 0;
    buf_init(out, (text.len + 1) * sizeof REDACT_JSON);
    for (struct slice key, value; take_secret(&rest, &key, &value);) {
        size_t start = (size_t)(value.data - text.data);
        (void)buf_append(out, text.data + copied, start - copied);
        (void)buf_append(out, REDACT_JSON, strlen(REDACT_JSON));
        copied = start + value.len;
    }
    return buf_append(out, text.data + copied, text.len - copied);
}

/* Whether the value is a string that stands for users' data. Other strings stay as they are. */
static bool is_json_text(struct slice key, struct wire_reader value, enum place place)
{
    struct wire_token token;
    if (!hidden_keys || wire_read(&value, &token) || token.kind != WIRE_STR)
        return false;
    if (place == IN_OWN_DATA)
        return slice_is(key, "text"); /* of progress; muster's own texts contain no JSON */
    if (place == IN_COMMAND_REPLY)
        return false; /* stricter rules apply there */
    return slice_is(key, WRAPPER_KEY) || (slice_is(key, "result") && cut_note_length(token.bytes));
}

static int copy_masked_json_text(struct copy *c)
{
    struct wire_token text;
    struct buf masked;
    if (wire_read(&c->from, &text))
        return MUSTER_EPROTO;
    int error = mask_json_text(text.bytes, &masked);
    wire_str(c->to, buf_slice(&masked));
    buf_fini(&masked);
    return error;
}

/* ---- answers ---- */

/* Copies a job's `waits` without the ID of the job that holds its kind, which may be in a queue
 * that the reader cannot see. The ID is in `job`, and in the text "kind K is held until T by job
 * ID; ...". */
static int copy_waits_without_holder_id(struct copy *c)
{
    struct slice waits;
    char text[1024];
    if (wire_skip(&c->from, &waits))
        return MUSTER_EPROTO;
    struct slice reason = field_text(waits, "reason");
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(field_text(waits, "text")));
    if (!slice_is(reason, "hold") || strstr(text, "kind ") != text) {
        wire_raw(c->to, waits);
        return 0;
    }
    char *by = strstr(text, " by job ");
    if (by) {
        const char *rest = by + strcspn(by, ";");
        memmove(by, rest, strlen(rest) + 1);
    }
    struct map_writer map = wire_map_begin(c->to);
    put_text(&map, "reason", reason);
    put_cstr(&map, "text", text);
    put_cstr(&map, "job", NULL);
    wire_map_end(&map);
    return 0;
}

/* Elsewhere, the key may be the name of a queue or kind. */
static bool is_cut_of_job(struct slice key, struct wire_reader value)
{
    struct wire_token map, first;
    return slice_is(key, "cut") && !wire_read(&value, &map) && map.kind == WIRE_MAP && map.count &&
           !wire_read(&value, &first) && first.kind == WIRE_STR && is_user_data_key(first.bytes);
}

/* Copies a job's `cut` without the start of each value. */
static int copy_sizes_of_cut_values(struct copy *c)
{
    struct slice cut;
    if (wire_skip(&c->from, &cut))
        return MUSTER_EPROTO;
    struct field_list pairs = field_pairs_of(cut);
    wire_map(c->to, pairs.count);
    for (struct slice key, value; field_pair_next(&pairs, &key, &value);) {
        wire_str(c->to, key);
        struct map_writer map = wire_map_begin(c->to);
        put_number(&map, "bytes", field_number(value, "bytes"));
        put_cstr(&map, "start", NULL);
        wire_map_end(&map);
    }
    return 0;
}

/* Returns the place of a key's value in one of muster's own maps. */
static enum place place_under_key(struct slice map, struct slice key)
{
    if (hidden_keys && slice_is(key, "result") && command_scope_is_command(map))
        return IN_COMMAND_REPLY;
    return is_user_data_key(key) ? IN_USER_DATA : IN_OWN_DATA;
}

static int hide_value(struct copy *c)
{
    wire_cstr(c->to, REDACT_TEXT);
    return wire_skip(&c->from, NULL);
}

/* Replaces a field of a job with a value of a type that clients expect there. */
static int withhold_field(struct copy *c, struct slice field)
{
    if (slice_is(field, "cut"))
        return copy_sizes_of_cut_values(c);
    if (slice_is(field, "attempts"))
        wire_array(c->to, 0);
    else
        wire_cstr(c->to, COMMAND_SCOPE_WITHHELD);
    return wire_skip(&c->from, NULL);
}

static int copy_redacted_value(struct copy *c, enum place place);

/* `map` begins with the map that contains the pair. */
static int copy_redacted_pair(struct copy *c, struct slice map, enum place place)
{
    struct wire_reader ahead = c->from;
    struct wire_token key;
    struct slice bytes;
    if (wire_read(&ahead, &key) || wire_skip(&c->from, &bytes))
        return MUSTER_EPROTO;
    wire_raw(c->to, bytes);
    if (key.kind != WIRE_STR)
        return copy_redacted_value(c, place);
    if (place == IN_OWN_DATA && command_scope_withholds(c->within, map, key.bytes))
        return withhold_field(c, key.bytes);
    if (c->within && place == IN_OWN_DATA && slice_is(key.bytes, "waits"))
        return copy_waits_without_holder_id(c);
    if (hidden_keys && place == IN_OWN_DATA && is_cut_of_job(key.bytes, c->from))
        return copy_sizes_of_cut_values(c);
    if (place == IN_OWN_DATA)
        place = place_under_key(map, key.bytes);
    else if (is_hidden_key(key.bytes))
        return hide_value(c);
    if (place == IN_COMMAND_REPLY && is_data_as_text(key.bytes, c->from))
        return hide_value(c);
    if (is_json_text(key.bytes, c->from, place))
        return copy_masked_json_text(c);
    return copy_redacted_value(c, place);
}

static int copy_redacted_value(struct copy *c, enum place place)
{
    struct wire_reader ahead = c->from;
    struct wire_token token;
    struct slice bytes;
    int error = wire_read(&ahead, &token);
    if (error)
        return error;
    if (place == IN_COMMAND_REPLY && token.kind == WIRE_STR && text_has_secret(token.bytes))
        return hide_value(c);
    if (token.kind != WIRE_ARRAY && token.kind != WIRE_MAP) {
        error = wire_skip(&c->from, &bytes);
        if (!error)
            wire_raw(c->to, bytes);
        return error;
    }
    struct slice container = c->from.left;
    c->from = ahead;
    if (token.kind == WIRE_ARRAY)
        wire_array(c->to, token.count);
    else
        wire_map(c->to, token.count);
    for (uint32_t i = 0; i < token.count && !error; i++)
        error = token.kind == WIRE_ARRAY ? copy_redacted_value(c, place)
                                         : copy_redacted_pair(c, container, place);
    return error;
}

int redact_to_json_for_scope(struct slice value, const struct access *within, struct buf *out)
{
    struct buf shown;
    if (!hidden_keys && !within)
        return msgpack_to_json(value, out);
    int error = wire_reply_body_check(value); /* also limits its depth */
    if (error)
        return error;
    buf_init(&shown, value.len * sizeof REDACT_TEXT + 16); /* one-byte values become longer */
    struct copy copy = {{value}, &shown, within};
    error = copy_redacted_value(&copy, IN_OWN_DATA);
    error = error ? error : shown.error;
    error = error ? error : msgpack_to_json(buf_slice(&shown), out);
    buf_fini(&shown);
    return error;
}

int redact_to_json(struct slice value, struct buf *out)
{
    return redact_to_json_for_scope(value, NULL, out);
}

static int mask_wrapper_in_place(json_t *object)
{
    json_t *text = json_object_get(object, WRAPPER_KEY);
    struct buf masked;
    if (!json_string_length(text))
        return 0;
    int error =
        mask_json_text(slice_of(json_string_value(text), json_string_length(text)), &masked);
    error = error ? error : json_string_setn_nocheck(text, (const char *)masked.data, masked.len);
    buf_fini(&masked);
    return error ? MUSTER_ENOMEM : 0;
}

int redact_args_in_place(json_t *args)
{
    const char *key;
    json_t *value;
    size_t index;
    if (!hidden_keys)
        return 0;
    int error = mask_wrapper_in_place(args);
    json_object_foreach(args, key, value)
    {
        if (!is_hidden_key(slice_str(key)))
            error = error ? error : redact_args_in_place(value);
        else if (json_object_set_new(args, key, json_string(REDACT_TEXT)))
            error = MUSTER_ENOMEM;
    }
    json_array_foreach(args, index, value)
    {
        error = error ? error : redact_args_in_place(value);
    }
    return error;
}

/* ---- searches ---- */

static bool is_hidden_path(const char *path)
{
    struct slice rest = slice_str(path);
    for (struct slice key; segment_take(&rest, '.', &key);)
        if (is_hidden_key(key))
            return true;
    return false;
}

const char *redact_visible_id_paths(void)
{
    if (is_hidden_path(SIDEKIQ_ID_PATH))
        return is_hidden_path(CELERY_ID_PATH) ? NULL : CELERY_ID_PATH;
    return is_hidden_path(CELERY_ID_PATH) ? SIDEKIQ_ID_PATH : SIDEKIQ_ID_PATH " " CELERY_ID_PATH;
}

/* ---- input ---- */

/* Returns the hidden key under which a wrapper's JSON text has REDACT_TEXT, or an empty slice. */
static struct slice find_placeholder_in_text(struct slice text)
{
    for (struct slice key, value; take_secret(&text, &key, &value);)
        if (memmem(value.data, value.len, REDACT_JSON, strlen(REDACT_JSON)))
            return key;
    return SLICE_EMPTY;
}

/* Reads one value, and returns the hidden key under which it has REDACT_TEXT, or an empty slice.
 * `within` is the hidden key above the value, if any. Values come from JSON, so keys are strings.
 */
static struct slice find_placeholder(struct wire_reader *r, struct slice within)
{
    struct wire_token token;
    if (wire_read(r, &token))
        return SLICE_EMPTY;
    if (token.kind == WIRE_STR && slice_is(token.bytes, REDACT_TEXT))
        return within;
    if (token.kind == WIRE_STR && slice_is(within, WRAPPER_KEY))
        return find_placeholder_in_text(token.bytes);
    if (token.kind != WIRE_ARRAY && token.kind != WIRE_MAP)
        return SLICE_EMPTY;
    struct slice found = SLICE_EMPTY;
    for (uint32_t i = 0; i < token.count && !found.len; i++) {
        struct wire_token key = {.kind = WIRE_NIL};
        if (token.kind == WIRE_MAP && wire_read(r, &key))
            break;
        bool hides = key.kind == WIRE_STR && !items_include(CELERY_DESCRIPTION_KEYS, key.bytes) &&
                     (is_hidden_key(key.bytes) || slice_is(key.bytes, WRAPPER_KEY));
        found = find_placeholder(r, hides ? key.bytes : within);
    }
    return found;
}

int redact_check_input(struct slice value, char *why, size_t why_size)
{
    if (!hidden_keys)
        return 0;
    struct slice key = find_placeholder(&(struct wire_reader){value}, SLICE_EMPTY);
    if (!key.len)
        return 0;
    (void)snprintf(why, why_size,
                   "the key %.*s contains " REDACT_TEXT
                   ", a placeholder from `muster web --hide`; send the real value instead. To look "
                   "up the value, run `muster show ID` or `muster schedule show NAME`. If the job "
                   "was removed while waiting, you can find it with `muster list --state "
                   "cancelled` as long as the broker retains finished jobs",
                   SLICE_FMT(key));
    return MUSTER_EINVAL;
}
