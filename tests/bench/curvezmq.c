/* curvezmq.c: boxes, and the numbers that they are closed with. */
#include "tests/bench/curvezmq.h"

#include <sodium.h>

#define NONCE_BYTES   crypto_box_NONCEBYTES
#define MAC_BYTES     crypto_box_MACBYTES
#define NUMBER_BYTES  8
#define WELCOME_BYTES 168
#define COOKIE_BYTES  96
#define VOUCH_BYTES   (16 + MAC_BYTES + 2 * CURVE_KEY_BYTES)

static void put_number(uint8_t *at, uint64_t number)
{
    for (int i = 0; i < NUMBER_BYTES; i++)
        at[i] = (uint8_t)(number >> (56 - 8 * i));
}

static uint64_t get_number(const uint8_t *at)
{
    uint64_t number = 0;
    for (int i = 0; i < NUMBER_BYTES; i++)
        number = number << 8 | at[i];
    return number;
}

/* A command's nonce: what it is for, and its number or random bytes. */
static void make_nonce(uint8_t nonce[NONCE_BYTES], const char *purpose, const uint8_t *rest)
{
    size_t len = strlen(purpose);
    memcpy(nonce, purpose, len);
    memcpy(nonce + len, rest, NONCE_BYTES - len);
}

/* Closes `len` bytes that lie behind room for the authenticator. */
static void close_box(uint8_t *box, size_t len, const uint8_t nonce[NONCE_BYTES],
                      const uint8_t *shared)
{
    (void)crypto_box_detached_afternm(box + MAC_BYTES, box, box + MAC_BYTES, len, nonce, shared);
}

static bool open_box(uint8_t *ret_plain, const uint8_t *box, size_t len,
                     const uint8_t nonce[NONCE_BYTES], const uint8_t *shared)
{
    return crypto_box_open_easy_afternm(ret_plain, box, len, nonce, shared) == 0;
}

bool curvezmq_hello(struct curvezmq *c, const struct curve_client *keys, struct buf *out)
{
    uint8_t nonce[NONCE_BYTES], *hello = buf_reserve(out, CURVEZMQ_HELLO_BYTES);
    *c = (struct curvezmq){.keys = keys, .sent = 1};
    if (!hello || sodium_init() < 0 || crypto_box_keypair(c->own_public, c->own_secret) ||
        crypto_box_beforenm(c->shared, keys->server_keys[0], c->own_secret))
        return false;
    memset(hello, 0, CURVEZMQ_HELLO_BYTES);
    memcpy(hello, "\5HELLO\1", 7);
    memcpy(hello + 80, c->own_public, CURVE_KEY_BYTES);
    put_number(hello + 112, c->sent);
    make_nonce(nonce, "CurveZMQHELLO---", hello + 112);
    close_box(hello + 120, 64, nonce, c->shared);
    out->len += CURVEZMQ_HELLO_BYTES;
    return true;
}

/* That the owner of the long-term key made this connection's. */
static bool put_vouch(const struct curvezmq *c, const uint8_t *server, uint8_t vouch[VOUCH_BYTES])
{
    uint8_t nonce[NONCE_BYTES], shared[CURVE_KEY_BYTES];
    randombytes_buf(vouch, 16);
    make_nonce(nonce, "VOUCH---", vouch);
    memcpy(vouch + 16 + MAC_BYTES, c->own_public, CURVE_KEY_BYTES);
    memcpy(vouch + 16 + MAC_BYTES + CURVE_KEY_BYTES, c->keys->server_keys[0], CURVE_KEY_BYTES);
    if (crypto_box_beforenm(shared, server, c->keys->own.secret_key))
        return false;
    close_box(vouch + 16, 2 * CURVE_KEY_BYTES, nonce, shared);
    return true;
}

bool curvezmq_initiate(struct curvezmq *c, struct slice welcome, struct slice metadata,
                       struct buf *out)
{
    uint8_t nonce[NONCE_BYTES], plain[CURVE_KEY_BYTES + COOKIE_BYTES];
    uint8_t *initiate = buf_reserve(out, CURVEZMQ_INITIATE_BYTES + metadata.len);
    if (!initiate || welcome.len != WELCOME_BYTES || memcmp(welcome.data, "\7WELCOME", 8) != 0)
        return false;
    make_nonce(nonce, "WELCOME-", welcome.data + 8);
    if (!open_box(plain, welcome.data + 24, MAC_BYTES + sizeof plain, nonce, c->shared) ||
        crypto_box_beforenm(c->shared, plain, c->own_secret))
        return false;
    uint8_t *number = initiate + 9 + COOKIE_BYTES, *box = number + NUMBER_BYTES;
    uint8_t *own = box + MAC_BYTES, *vouch = own + CURVE_KEY_BYTES;
    memcpy(initiate, "\10INITIATE", 9);
    memcpy(initiate + 9, plain + CURVE_KEY_BYTES, COOKIE_BYTES);
    put_number(number, ++c->sent);
    make_nonce(nonce, "CurveZMQINITIATE", number);
    memcpy(own, c->keys->own.public_key, CURVE_KEY_BYTES);
    memcpy(vouch + VOUCH_BYTES, metadata.data, metadata.len);
    if (!put_vouch(c, plain, vouch))
        return false;
    close_box(box, CURVE_KEY_BYTES + VOUCH_BYTES + metadata.len, nonce, c->shared);
    out->len += CURVEZMQ_INITIATE_BYTES + metadata.len;
    return true;
}

bool curvezmq_ready(struct curvezmq *c, struct slice ready)
{
    uint8_t nonce[NONCE_BYTES], metadata[512];
    size_t head = 6 + NUMBER_BYTES;
    if (ready.len < head + MAC_BYTES || ready.len > head + MAC_BYTES + sizeof metadata ||
        memcmp(ready.data, "\5READY", 6) != 0)
        return false;
    c->received = get_number(ready.data + 6);
    make_nonce(nonce, "CurveZMQREADY---", ready.data + 6);
    return open_box(metadata, ready.data + head, ready.len - head, nonce, c->shared);
}

void curvezmq_seal(struct curvezmq *c, uint8_t bits, struct slice plain, uint8_t *ret_message)
{
    uint8_t nonce[NONCE_BYTES], *box = ret_message + 8 + NUMBER_BYTES;
    memcpy(ret_message, "\7MESSAGE", 8);
    put_number(ret_message + 8, ++c->sent);
    make_nonce(nonce, "CurveZMQMESSAGEC", ret_message + 8);
    box[MAC_BYTES] = bits;
    if (plain.len)
        memcpy(box + MAC_BYTES + 1, plain.data, plain.len);
    close_box(box, 1 + plain.len, nonce, c->shared);
}

bool curvezmq_open(struct curvezmq *c, uint8_t *message, size_t len, uint8_t *ret_bits,
                   struct slice *ret_plain)
{
    uint8_t nonce[NONCE_BYTES], *box = message + 8 + NUMBER_BYTES;
    if (len < CURVEZMQ_SEAL_BYTES || memcmp(message, "\7MESSAGE", 8) != 0)
        return false;
    uint64_t number = get_number(message + 8);
    make_nonce(nonce, "CurveZMQMESSAGES", message + 8);
    if (number <= c->received || !open_box(box, box, len - 8 - NUMBER_BYTES, nonce, c->shared))
        return false;
    c->received = number;
    *ret_bits = box[0];
    *ret_plain = slice_of(box + 1, len - CURVEZMQ_SEAL_BYTES);
    return true;
}
