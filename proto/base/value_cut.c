/* value_cut.c: copies tokens while they fit. Lengths are only known afterwards, so whatever may be
 * shortened gets the header with 32 bits. */
#include "proto/base/value_cut.h"

#include "proto/base/wire_read.h"

#define HEADER_BYTES 5
#define DEPTH_MAX    16    /* a reply nests a cut value deeper than a whole one */
#define SKIPS_MAX    20000 /* tokens that are passed over to reach later members of maps */

struct cutter {
    struct wire_reader from;
    uint8_t *out;
    size_t len;
    uint64_t unread; /* values that were left out, and that `from` has not passed yet */
    uint32_t skips_left;
};

static void write_header(uint8_t *at, enum wire_kind kind, size_t count)
{
    static const uint8_t tags[] = {
        [WIRE_STR] = 0xdb, [WIRE_BIN] = 0xc6, [WIRE_ARRAY] = 0xdd, [WIRE_MAP] = 0xdf};
    at[0] = tags[kind];
    for (size_t i = HEADER_BYTES - 1; i > 0; i--, count >>= 8)
        at[i] = (uint8_t)count;
}

static uint64_t values_in(const struct wire_token *token)
{
    if (token->kind == WIRE_MAP)
        return 2 * (uint64_t)token->count;
    return token->kind == WIRE_ARRAY ? token->count : 0;
}

static bool skip_unread(struct cutter *c)
{
    struct wire_token token;
    for (; c->unread && c->skips_left && !wire_read(&c->from, &token); c->skips_left--)
        c->unread = c->unread - 1 + values_in(&token);
    return !c->unread;
}

static void copy_start_of_string(struct cutter *c, const struct wire_token *token, size_t end)
{
    size_t len = end - c->len - HEADER_BYTES;
    while (len && token->kind == WIRE_STR && (token->bytes.data[len] & 0xc0) == 0x80)
        len--; /* inside a character */
    write_header(c->out + c->len, token->kind, len);
    memcpy(c->out + c->len + HEADER_BYTES, token->bytes.data, len);
    c->len += HEADER_BYTES + len;
}

/* These functions write up to the offset `end`, and return whether they have left nothing out. */
static bool copy_value(struct cutter *c, size_t end, unsigned depth);

/* Writes nothing unless the whole key and something of the value fit. */
static bool copy_member(struct cutter *c, size_t end, unsigned depth, bool is_last)
{
    size_t key_at = c->len;
    if (!copy_value(c, end, depth)) {
        c->len = key_at;
        c->unread++;
        return false;
    }
    size_t value_at = c->len;
    bool whole = copy_value(c, is_last ? end : end - (end - value_at) / 2, depth);
    if (c->len == value_at)
        c->len = key_at;
    return whole;
}

static bool copy_container(struct cutter *c, const struct wire_token *token, size_t end,
                           unsigned depth)
{
    bool is_map = token->kind == WIRE_MAP, whole = true;
    uint8_t *header = c->out + c->len;
    uint64_t left = token->count;
    size_t copied = 0;
    c->len += HEADER_BYTES;
    while (left && (whole || (is_map && skip_unread(c)))) {
        size_t before = c->len;
        left--;
        whole &= is_map ? copy_member(c, end, depth, !left) : copy_value(c, end, depth);
        if (c->len == before)
            break;
        copied++;
    }
    c->unread += is_map ? 2 * left : left;
    write_header(header, token->kind, copied);
    return whole;
}

static bool copy_value(struct cutter *c, size_t end, unsigned depth)
{
    struct wire_token token;
    const struct slice from = c->from.left;
    if (wire_read(&c->from, &token))
        return false;
    size_t size = from.len - c->from.left.len, room = end - c->len;
    if (!values_in(&token) && size <= room) {
        memcpy(c->out + c->len, from.data, size);
        c->len += size;
        return true;
    }
    if (room > HEADER_BYTES && values_in(&token) && depth < DEPTH_MAX)
        return copy_container(c, &token, end, depth + 1);
    if (room > HEADER_BYTES && (token.kind == WIRE_STR || token.kind == WIRE_BIN))
        copy_start_of_string(c, &token, end);
    c->unread += values_in(&token);
    return false;
}

struct slice value_cut(struct slice value, uint8_t *out, size_t max)
{
    struct cutter c = {.from = {value}, .skips_left = SKIPS_MAX};
    c.out = out;
    (void)copy_value(&c, max, 0);
    return slice_of(out, c.len);
}
