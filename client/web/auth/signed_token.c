/* signed_token.c: signs and verifies tokens of 48 bytes: the signer's number, the expiry time, the
 * job, and a BLAKE2b hash of these that is keyed with the signer's key. */
#include "client/web/auth/signed_token.h"

#include <sodium.h>

#define NUMBER_AT    0
#define UNTIL_AT     4
#define JOB_AT       8
#define SIGNATURE_AT 16
#define ALL_BYTES    48
#define VARIANT      sodium_base64_VARIANT_URLSAFE_NO_PADDING

_Static_assert(SIGNED_TOKEN_TEXT_BYTES == sodium_base64_ENCODED_LEN(ALL_BYTES, VARIANT),
               "no padding");

static void compute_signature(const struct token *signer, enum signed_token_kind kind,
                              const uint8_t *bytes, uint8_t ret[ALL_BYTES - SIGNATURE_AT])
{
    uint8_t message[1 + SIGNATURE_AT] = {(uint8_t)kind};
    memcpy(message + 1, bytes, SIGNATURE_AT);
    (void)crypto_generichash(ret, ALL_BYTES - SIGNATURE_AT, message, sizeof message, signer->key,
                             sizeof signer->key);
}

uint64_t signed_token_hash_batch_name(const struct token *signer, struct slice name)
{
    /* BLAKE2b with another output length is another function, so this hash reveals no signature. */
    uint8_t hash[crypto_generichash_BYTES_MIN];
    (void)crypto_generichash(hash, sizeof hash, name.data, name.len, signer->key,
                             sizeof signer->key);
    return slice_u64_at(slice_of(hash, sizeof hash), 0) | 1;
}

void signed_token_write(const struct token *signer, enum signed_token_kind kind,
                        const struct signed_token *content, char ret[SIGNED_TOKEN_TEXT_BYTES])
{
    uint8_t bytes[ALL_BYTES];
    uint64_t until = content->until_unix < UINT32_MAX ? content->until_unix : UINT32_MAX;
    column_put_u32(bytes + NUMBER_AT, 0, signer->number);
    column_put_u32(bytes + UNTIL_AT, 0, (uint32_t)until);
    column_put_u64(bytes + JOB_AT, 0, content->job);
    compute_signature(signer, kind, bytes, bytes + SIGNATURE_AT);
    (void)sodium_bin2base64(ret, SIGNED_TOKEN_TEXT_BYTES, bytes, sizeof bytes, VARIANT);
}

bool signed_token_has_right_length(struct slice text)
{
    return text.len == SIGNED_TOKEN_TEXT_BYTES - 1;
}

struct token *signed_token_verify(const struct tokens *tokens, enum signed_token_kind kind,
                                  struct slice text, struct signed_token *ret)
{
    uint8_t bytes[ALL_BYTES], expected[ALL_BYTES - SIGNATURE_AT];
    size_t len, cursor = 0;
    if (!signed_token_has_right_length(text) ||
        sodium_base642bin(bytes, sizeof bytes, (const char *)text.data, text.len, NULL, &len, NULL,
                          VARIANT) ||
        len != sizeof bytes)
        return NULL;
    struct slice all = slice_of(bytes, sizeof bytes);
    uint32_t number = slice_u32_at(all, 0);
    for (struct token *token; (token = strmap_next(&tokens->by_name, &cursor));) {
        if (token->number != number)
            continue;
        compute_signature(token, kind, bytes, expected);
        if (sodium_memcmp(expected, bytes + SIGNATURE_AT, sizeof expected))
            continue;
        ret->until_unix = slice_u32_at(all, UNTIL_AT / 4);
        ret->job = slice_u64_at(all, JOB_AT / 8);
        return token;
    }
    return NULL;
}
