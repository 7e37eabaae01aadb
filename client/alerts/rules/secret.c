/* secret.c: fetches a secret from its file or variable, and checks its form. */
#include "client/alerts/rules/secret.h"

#include <ctype.h>
#include <errno.h>
#include <sodium.h>
#include <strings.h>

#include "proto/base/os/file.h"

#define SECRET_TEXT_MAX 4096
#define KEY_BYTES_MIN   24 /* Standard Webhooks specifies this minimum and the prefix */
#define KEY_PREFIX      "whsec_"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

static const char *read_secret_file(const char *path, struct buf *out)
{
    int error = file_read(path, out);
    if (error == MUSTER_EIO && errno == ENOENT)
        return "this file does not exist";
    if (error == MUSTER_EIO && errno == EACCES)
        return "the file is not readable by this user";
    return error ? file_error_text(error) : NULL;
}

static const char *read_inline_file_or_env(const struct yaml_tree *t, const struct yaml_node *node,
                                           struct buf *out)
{
    struct yaml_pair pair = {0};
    const char *text = yaml_cstr(t, node);
    if (node->kind != YAML_TEXT) {
        bool one = node->kind == YAML_MAP && node->count == 2 && yaml_next_pair(t, node, &pair);
        if (one && slice_is(yaml_text(t, pair.key), "file"))
            return read_secret_file(yaml_cstr(t, pair.value), out);
        if (!one || !slice_is(yaml_text(t, pair.key), "env"))
            return "expected {file: PATH} or {env: NAME}";
        text = getenv(yaml_cstr(t, pair.value));
        if (!text || !*text)
            return "this variable is not set; export it, because .env files are not read";
    }
    return buf_append(out, text, strlen(text)) ? "the value is longer than 4096 bytes" : NULL;
}

static bool skip_prefix(struct slice *text, const char *prefix)
{
    size_t len = strlen(prefix);
    bool found = text->len >= len && strncasecmp((const char *)text->data, prefix, len) == 0;
    if (found)
        slice_skip(text, len);
    return found;
}

static const char *check_and_store_url(struct slice text, struct rule *rule)
{
    struct slice rest = text;
    if (!(skip_prefix(&rest, "https://") || skip_prefix(&rest, "http://")) || !rest.len)
        return "expected a URL that starts with https:// or http://, {file: PATH} or {env: NAME}";
    for (size_t i = 0; i < rest.len; i++)
        if (rest.data[i] <= ' ' || rest.data[i] > '~')
            return "the URL must be a single line of ASCII without spaces";
    free(rule->target);
    rule->target = slice_dup(text);
    return rule->target ? NULL : "out of memory";
}

static const char *parse_signing_key(struct slice text, struct rule *rule)
{
    (void)skip_prefix(&text, KEY_PREFIX);
    if (!text.len ||
        sodium_base642bin(rule->secret, sizeof rule->secret, (const char *)text.data, text.len,
                          "\r\n", &rule->secret_bytes, NULL, sodium_base64_VARIANT_ORIGINAL) ||
        rule->secret_bytes < KEY_BYTES_MIN)
        return "the secret must be " KEY_PREFIX
               " followed by 24 to 64 bytes in base64; generate one with echo " KEY_PREFIX
               "$(head -c 32 /dev/urandom | base64)";
    return NULL;
}

/* Removes the white space and the byte-order mark that editors add to a file. */
static struct slice trim_secret(struct slice text)
{
    (void)skip_prefix(&text, BYTE_ORDER_MARK);
    while (text.len && isspace(text.data[0]))
        slice_skip(&text, 1);
    while (text.len && isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

static const char *read_and_parse_secret(const struct yaml_tree *t, const struct yaml_node *node,
                                         const char *(*parse)(struct slice, struct rule *),
                                         struct rule *rule)
{
    struct buf text;
    buf_init(&text, SECRET_TEXT_MAX);
    const char *wrong = read_inline_file_or_env(t, node, &text);
    wrong = wrong ? wrong : parse(trim_secret(buf_slice(&text)), rule);
    buf_fini(&text);
    return wrong;
}

const char *secret_read_url(const struct yaml_tree *t, const struct yaml_node *node,
                            struct rule *rule)
{
    return read_and_parse_secret(t, node, check_and_store_url, rule);
}

const char *secret_read_key(const struct yaml_tree *t, const struct yaml_node *node,
                            struct rule *rule)
{
    if (node->kind == YAML_TEXT)
        return "do not put the secret in this file; use {file: PATH} or {env: NAME}";
    return read_and_parse_secret(t, node, parse_signing_key, rule);
}
