/* secrets.c: finds tokens by their form and other secrets by their text, and overwrites them. */
#include "worker/lib/handler/secrets.h"

#include <ctype.h>

#include "proto/base/compare.h"
#include "proto/base/wire_read.h"

#define MASK             '*'
#define SECRETS_MAX      4u
#define SECRET_MAX_BYTES 256u /* of a longer one, only the beginning is masked */
/* A secret is found by any of its blocks, so less than one block shows if it is cut or split. */
#define BLOCK_BYTES 16u

static struct {
    bool enabled;
    size_t count;
    struct secret {
        uint8_t text[SECRET_MAX_BYTES];
        size_t len;
    } list[SECRETS_MAX];
} secrets;

void secrets_enable(void)
{
    secrets.enabled = true;
}

void secrets_add(struct slice secret)
{
    if (secret.len < BLOCK_BYTES || secrets.count == SECRETS_MAX)
        return;
    struct secret *added = &secrets.list[secrets.count++];
    added->len = (size_t)min_u64(secret.len, sizeof added->text);
    memcpy(added->text, secret.data, added->len);
}

/* Half of a token cannot be guessed, and a name that ends with a UUID must stay as it is. Masked
 * digits count, because the rest of a token may arrive later. */
static void mask_tokens(uint8_t *at, const uint8_t *end)
{
    const size_t prefix = strlen(TOKEN_PREFIX);

    while ((at = memmem(at, (size_t)(end - at), TOKEN_PREFIX, prefix))) {
        size_t digits = 0;
        at += prefix;
        while (digits < TOKEN_DIGITS && at + digits < end &&
               (isxdigit(at[digits]) || at[digits] == MASK))
            digits++;
        if (digits > TOKEN_DIGITS / 2)
            memset(at, MASK, digits);
    }
}

/* Masks each occurrence of the block at `offset`, and as much of the secret as follows it. */
static void mask_from_block(const struct secret *s, size_t offset, uint8_t *at, const uint8_t *end)
{
    while ((at = memmem(at, (size_t)(end - at), s->text + offset, BLOCK_BYTES)))
        for (size_t i = offset; i < s->len && at < end && *at == s->text[i]; i++)
            *at++ = MASK;
}

void secrets_mask(void *data, size_t len)
{
    if (!secrets.enabled || len < BLOCK_BYTES)
        return;
    const uint8_t *end = (const uint8_t *)data + len;

    mask_tokens(data, end);
    for (const struct secret *s = secrets.list; s < secrets.list + secrets.count; s++)
        for (size_t offset = 0; offset + BLOCK_BYTES <= s->len; offset += BLOCK_BYTES)
            mask_from_block(s, offset, data, end);
}

void secrets_mask_value(void *value, size_t len)
{
    uint8_t *start = value;
    struct wire_reader reader = {slice_of(start, len)};
    struct wire_token token;

    while (secrets.enabled && wire_read(&reader, &token) == 0)
        if ((token.kind == WIRE_STR || token.kind == WIRE_BIN) && token.bytes.len)
            secrets_mask(start + (token.bytes.data - start), token.bytes.len);
}
