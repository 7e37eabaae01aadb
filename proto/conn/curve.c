/* curve.c: keys as text, in files, and as socket options. Copies of secrets are wiped. */
#include "proto/conn/curve.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zmq.h>

#include "proto/base/os/file.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/words.h"

#define FILE_MAX_BYTES 4096
/* zmq.h only has this among its drafts, but Debian's library supports it. Without it, a connection
 * is accepted if no handler answers. */
#define ENFORCE_DOMAIN 93
#define Z85_BYTES      41
/* This many letters and digits in a row are rare in a path. They remain when a key is cut, quoted
 * or encoded. */
#define KEY_FRAGMENT_MIN 16

__attribute__((format(printf, 4, 5))) static int refuse(int error, char *why, size_t why_size,
                                                        const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (why_size)
        (void)vsnprintf(why, why_size, format, args);
    va_end(args);
    return error;
}

/* ---- text ---- */

void curve_format(const uint8_t key[CURVE_KEY_BYTES], char out[CURVE_TEXT_BYTES])
{
    hex_format(slice_of(key, CURVE_KEY_BYTES), out);
}

int curve_parse(struct slice text, uint8_t ret[CURVE_KEY_BYTES])
{
    if (text.len != 2 * (size_t)CURVE_KEY_BYTES)
        return MUSTER_EINVAL;
    for (size_t i = 0; i < CURVE_KEY_BYTES; i++) {
        int high = hex_digit_value(text.data[2 * i]), low = hex_digit_value(text.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return MUSTER_EINVAL;
        ret[i] = (uint8_t)(high << 4 | low);
    }
    return 0;
}

/* ---- pairs ---- */

/* Computes the public key that belongs to a secret one. */
static int derive(const uint8_t secret_key[CURVE_KEY_BYTES], uint8_t ret[CURVE_KEY_BYTES])
{
    char secret_text[Z85_BYTES], public_text[Z85_BYTES];
    if (!zmq_z85_encode(secret_text, secret_key, CURVE_KEY_BYTES) ||
        zmq_curve_public(public_text, secret_text) || !zmq_z85_decode(ret, public_text))
        return MUSTER_EIO;
    explicit_bzero(secret_text, sizeof secret_text);
    return 0;
}

int curve_make(const char *name, struct curve_identity *ret)
{
    char public_text[Z85_BYTES], secret_text[Z85_BYTES];
    *ret = (struct curve_identity){0};
    (void)snprintf(ret->name, sizeof ret->name, "%s", name);
    if (zmq_curve_keypair(public_text, secret_text) ||
        !zmq_z85_decode(ret->public_key, public_text) ||
        !zmq_z85_decode(ret->secret_key, secret_text))
        return MUSTER_EIO;
    explicit_bzero(secret_text, sizeof secret_text);
    return 0;
}

/* ---- files ---- */

bool curve_may_be_key_text(const char *value)
{
    size_t run = 0;
    for (const char *c = value; *c && run < KEY_FRAGMENT_MIN; c++)
        run = isalnum((unsigned char)*c) ? run + 1 : 0;
    return run == KEY_FRAGMENT_MIN && access(value, F_OK) != 0;
}

int curve_write(const char *path, const struct curve_identity *identity, char *why, size_t why_size)
{
    char public_text[CURVE_TEXT_BYTES], secret_text[CURVE_TEXT_BYTES];
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 && errno == EEXIST)
        return refuse(MUSTER_EIO, why, why_size, "%s already exists; keys are never overwritten",
                      path);
    if (fd < 0)
        return refuse(MUSTER_EIO, why, why_size, "cannot write %s: %s", path, strerror(errno));
    curve_format(identity->public_key, public_text);
    curve_format(identity->secret_key, secret_text);
    int written = dprintf(fd,
                          "# muster: the secret key of %s. Whoever has this file is %s.\n"
                          "%s %s %s\n",
                          identity->name, identity->name, identity->name, public_text, secret_text);
    explicit_bzero(secret_text, sizeof secret_text);
    int failed = written < 0 || fsync(fd) ? errno : 0;
    if (close(fd) && !failed)
        failed = errno;
    if (!failed)
        return 0;
    (void)unlink(path);
    return refuse(MUSTER_EIO, why, why_size, "cannot write %s: %s", path, strerror(failed));
}

/* Returns the words of the first line that has any. */
static void first_words(struct slice text, struct slice *words, size_t count)
{
    struct slice line;
    words[0] = SLICE_EMPTY;
    while (words[0].len == 0 && line_take(&text, &line))
        for (size_t i = 0; i < count; i++)
            words[i] = word_take(&line);
}

static bool take_identity(struct slice text, struct curve_identity *ret)
{
    struct slice words[4];
    uint8_t own[CURVE_KEY_BYTES];
    *ret = (struct curve_identity){0};
    first_words(text, words, 4);
    if (!name_valid(words[0]) || words[3].len || curve_parse(words[1], ret->public_key) ||
        curve_parse(words[2], ret->secret_key))
        return false;
    memcpy(ret->name, words[0].data, words[0].len);
    return !derive(ret->secret_key, own) && !memcmp(own, ret->public_key, sizeof own);
}

int curve_read(const char *path, struct curve_identity *ret, char *why, size_t why_size)
{
    struct stat about;
    struct buf text;
    if (curve_may_be_key_text(path))
        return refuse(MUSTER_EIO, why, why_size,
                      "cannot open the key file, whose name is not shown because it looks like a "
                      "key; only MUSTER_KEY may hold a key instead of a path");
    buf_init(&text, FILE_MAX_BYTES);
    int error = file_read(path, &text);
    struct slice words = buf_slice(&text);
    const char *other = encoding_check_and_skip_bom(&words);
    if (error)
        refuse(error, why, why_size, "cannot read %s: %s", path, file_error_text(error));
    else if (other)
        error = refuse(MUSTER_EINVAL, why, why_size, "%s is %s", path, other);
    if (!error && !take_identity(words, ret))
        error = refuse(MUSTER_EINVAL, why, why_size,
                       "%s is not a secret key file; create one with `muster keygen NAME`", path);
    if (!error && stat(path, &about) == 0 && about.st_mode & S_IRWXO)
        error = refuse(MUSTER_EINVAL, why, why_size,
                       "%s holds a secret key but is readable by every user; run chmod 600 %s",
                       path, path);
    if (text.data)
        explicit_bzero(text.data, text.len);
    buf_fini(&text);
    return error;
}

static bool add_server_key(struct curve_client *to, struct slice text)
{
    if (to->server_count == CURVE_SERVER_KEYS ||
        curve_parse(text, to->server_keys[to->server_count]))
        return false;
    to->server_count++;
    return true;
}

/* KEY, or KEY,KEY... */
static bool take_server_keys(const char *given, struct curve_client *ret)
{
    struct slice key;
    ret->server_count = 0;
    while (item_take(&given, &key))
        if (!add_server_key(ret, key))
            return false;
    return true;
}

static bool only_digits(struct slice word)
{
    for (size_t i = 0; i < word.len; i++)
        if (hex_digit_value(word.data[i]) < 0)
            return false;
    return word.len > 0;
}

/* The file has one key per line, and must begin with one. Lines after that may be anything, but a
 * damaged key is an error, because it would go unnoticed until the broker changes its own. */
static bool take_server_lines(struct slice text, struct curve_client *ret)
{
    struct slice line;
    ret->server_count = 0;
    while (line_take(&text, &line)) {
        struct slice word = word_take(&line);
        if (word.len && !add_server_key(ret, word) && (!ret->server_count || only_digits(word)))
            return false;
    }
    return ret->server_count > 0;
}

/* Reads the broker's public keys: digits, or a file that begins with them. `from` names the setting
 * or variable in errors. */
static int read_server_keys(const char *given, const char *from, struct curve_client *ret,
                            char *why, size_t why_size)
{
    struct buf text;
    if (take_server_keys(given, ret))
        return 0;
    buf_init(&text, FILE_MAX_BYTES);
    int error = file_read(given, &text);
    struct slice words = buf_slice(&text);
    const char *other = encoding_check_and_skip_bom(&words);
    if (error)
        refuse(error, why, why_size,
               "%s: \"%s\" is neither a public key (64 hex digits) nor a file containing one: %s",
               from, curve_may_be_key_text(given) ? "..." : given, file_error_text(error));
    else if (other)
        error = refuse(MUSTER_EINVAL, why, why_size, "%s: %s is %s", from, given, other);
    else if (words.len == 0)
        error = refuse(MUSTER_EINVAL, why, why_size,
                       "%s: %s is empty; copy the broker's public key into it", from, given);
    else if (!take_server_lines(words, ret))
        error =
            refuse(MUSTER_EINVAL, why, why_size,
                   ret->server_count ? "%s: %s contains an invalid key or more than 8 keys; each "
                                       "key must be 64 hex digits on its own line"
                                     : "%s: %s does not begin with a public key (64 hex digits)",
                   from, given);
    buf_fini(&text);
    return error;
}

static const char *or_environment(const char *given, const char *variable)
{
    const char *value = given ? given : getenv(variable);
    return value && *value ? value : NULL;
}

/* Reads MUSTER_KEY. No other setting may hold the key itself, since other users can usually read
 * command lines and settings files. */
static int read_key_variable(const char *value, struct curve_identity *ret, char *why,
                             size_t why_size)
{
    struct slice text = slice_str(value);
    if (!curve_may_be_key_text(value))
        return curve_read(value, ret, why, why_size);
    if (!encoding_check_and_skip_bom(&text) && take_identity(text, ret))
        return 0;
    return refuse(MUSTER_EINVAL, why, why_size,
                  "the value is neither a valid key nor a readable file; set it to the path of a "
                  "key file, or to that file's last line (NAME PUBLIC SECRET) without quotes");
}

int curve_client_read(const char *key, const char *server_key, struct curve_client *ret,
                      bool *ret_given, char *why, size_t why_size)
{
    const char *variable = getenv("MUSTER_KEY");
    /* Some callers read MUSTER_KEY themselves, and pass its value as `key`. */
    bool is_variable = !key || (variable && !strcmp(key, variable));
    const char *key_from = is_variable ? "MUSTER_KEY" : "key";
    const char *server_from = server_key ? "server-key" : "MUSTER_SERVER_KEY";
    key = or_environment(key, "MUSTER_KEY");
    server_key = or_environment(server_key, "MUSTER_SERVER_KEY");
    *ret_given = false;
    if (!key && !server_key)
        return 0;
    if (!key || !server_key)
        return refuse(MUSTER_EINVAL, why, why_size,
                      "%s is missing, but %s is set: a key file (key) and the broker's public key "
                      "(server-key) must be set together",
                      key ? "server-key" : "key", key ? key_from : server_from);
    char fault[512];
    int error = is_variable ? read_key_variable(key, &ret->own, fault, sizeof fault)
                            : curve_read(key, &ret->own, fault, sizeof fault);
    if (error)
        refuse(error, why, why_size, "%s: %s", key_from, fault);
    else
        error = read_server_keys(server_key, server_from, ret, why, why_size);
    *ret_given = !error;
    return error;
}

/* ---- sockets ---- */

static int set_pair(void *socket, const struct curve_identity *own)
{
    return zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, own->public_key, CURVE_KEY_BYTES) ||
           zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, own->secret_key, CURVE_KEY_BYTES);
}

int curve_connect(void *socket, const struct curve_client *client, size_t server)
{
    return set_pair(socket, &client->own) ||
                   zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, client->server_keys[server],
                                  CURVE_KEY_BYTES)
               ? MUSTER_EIO
               : 0;
}

int curve_bind(void *socket, const struct curve_identity *server, const char *domain)
{
    int one = 1;
    return zmq_setsockopt(socket, ZMQ_CURVE_SERVER, &one, sizeof one) || set_pair(socket, server) ||
                   zmq_setsockopt(socket, ZMQ_ZAP_DOMAIN, domain, strlen(domain)) ||
                   zmq_setsockopt(socket, ENFORCE_DOMAIN, &one, sizeof one)
               ? MUSTER_EIO
               : 0;
}
