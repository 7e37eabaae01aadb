/* webhook.c: posts a message with libcurl, with the headers of Standard Webhooks. Errors use
 * libcurl's general texts, which never contain a part of the secret URL. */
#include <curl/curl.h>
#include <inttypes.h>
#include <sodium.h>
#include <strings.h>

#include "client/alerts/send/delivery.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/os/ca_file.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/clean.h"

#define ANSWER_MAX        (64u << 10) /* a longer answer is cut off by closing the connection */
#define RETRY_AFTER_MAX_S 3600        /* a wrong header must not silence a rule for good */

struct webhooks *webhooks_new(void)
{
    return sodium_init() < 0 || curl_global_init(CURL_GLOBAL_DEFAULT) ? NULL : curl_multi_init();
}

void webhooks_free(struct webhooks *w)
{
    if (!w)
        return;
    (void)curl_multi_cleanup((CURLM *)w);
    curl_global_cleanup();
}

void webhook_sign(const struct rule *rule, const char *id, uint64_t time, struct slice body,
                  char ret[SIGNATURE_BYTES])
{
    crypto_auth_hmacsha256_state state;
    uint8_t mac[crypto_auth_hmacsha256_BYTES];
    char head[MESSAGE_ID_BYTES + 24];
    (void)snprintf(head, sizeof head, "%s.%" PRIu64 ".", id, time);
    (void)crypto_auth_hmacsha256_init(&state, rule->secret, rule->secret_bytes);
    (void)crypto_auth_hmacsha256_update(&state, (const uint8_t *)head, strlen(head));
    (void)crypto_auth_hmacsha256_update(&state, body.data, body.len);
    (void)crypto_auth_hmacsha256_final(&state, mac);
    size_t len = (size_t)snprintf(ret, SIGNATURE_BYTES, "v1,");
    (void)sodium_bin2base64(ret + len, SIGNATURE_BYTES - len, mac, sizeof mac,
                            sodium_base64_VARIANT_ORIGINAL);
}

static bool add_header(struct delivery *d, const char *name, const char *value)
{
    char line[128];
    (void)snprintf(line, sizeof line, "%s: %s", name, value);
    struct curl_slist *longer = curl_slist_append(d->headers, line);
    d->headers = longer ? longer : d->headers;
    return longer != NULL;
}

static bool add_webhook_headers(struct delivery *d, const char *id)
{
    const uint64_t now = clock_wall_ms() / 1000;
    char time[24], signature[SIGNATURE_BYTES];
    (void)snprintf(time, sizeof time, "%" PRIu64, now);
    webhook_sign(d->rule, id, now, buf_slice(&d->body), signature);
    return add_header(d, "Content-Type", "application/json") && add_header(d, "webhook-id", id) &&
           add_header(d, "webhook-timestamp", time) &&
           (!d->rule->secret_bytes || add_header(d, "webhook-signature", signature));
}

// NOLINTNEXTLINE(readability-non-const-parameter): libcurl's type
static size_t enforce_response_size_limit(char *bytes, size_t size, size_t count, void *user)
{
    struct delivery *d = user;
    (void)bytes;
    d->answer_bytes += size * count;
    return d->answer_bytes > ANSWER_MAX ? 0 : size * count;
}

static size_t on_response_body(char *bytes, size_t size, size_t count, void *user)
{
    delivery_append_output(user, bytes, size * count);
    return enforce_response_size_limit(bytes, size, count, user);
}

static bool set_curl_options(CURL *c, struct delivery *d)
{
#if LIBCURL_VERSION_NUM >= 0x075700
    /* Otherwise, ending a request waits for a slow name server. */
    (void)curl_easy_setopt(c, CURLOPT_QUICK_EXIT, 1L);
#endif
    return !curl_easy_setopt(c, CURLOPT_URL, d->rule->target) &&
           !curl_easy_setopt(c, CURLOPT_PRIVATE, d) && !curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) &&
           !curl_easy_setopt(c, CURLOPT_USERAGENT, "muster-alerts/" MUSTER_VERSION) &&
           !curl_easy_setopt(c, CURLOPT_HTTPHEADER, d->headers) &&
           !curl_easy_setopt(c, CURLOPT_POSTFIELDSIZE, (long)d->body.len) &&
           !curl_easy_setopt(c, CURLOPT_POSTFIELDS, d->body.data) &&
           !curl_easy_setopt(c, CURLOPT_FORBID_REUSE, 1L) && /* the next alert is minutes away */
           !curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, enforce_response_size_limit) &&
           !curl_easy_setopt(c, CURLOPT_HEADERDATA, d) &&
           !curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_response_body) &&
           !curl_easy_setopt(c, CURLOPT_WRITEDATA, d);
}

/* Returns an error message if the rule needs a file of certificates and there is none, otherwise
 * NULL. *ret_chosen says whether SSL_CERT_FILE, which libcurl itself ignores, has named it. */
static const char *find_ca_file(const struct rule *rule, const char **ret, bool *ret_chosen)
{
    bool https = rule->action <= ACTION_SLACK && strncasecmp(rule->target, "https:", 6) == 0;
    const char *problem = ca_file_find(ret);
    *ret_chosen = ca_file_chosen() != NULL;
    return https ? problem : NULL;
}

const char *sender_check_certificates(const struct rules *rules)
{
    const char *file, *why = NULL;
    bool chosen;
    for (size_t i = 0; i < rules->count && !why; i++)
        why = find_ca_file(&rules->list[i], &file, &chosen);
    return why;
}

static bool set_ca_file(CURL *c, struct delivery *d)
{
    bool chosen;
    const char *file, *why = find_ca_file(d->rule, &file, &chosen);
    if (why)
        delivery_fail(d, "%s", why);
    if (chosen) /* libcurl may have a default folder, too */
        (void)curl_easy_setopt(c, CURLOPT_CAPATH, NULL);
    else
        (void)curl_easy_setopt(c, CURLOPT_PROXY_CAINFO, file);
    return !why && !curl_easy_setopt(c, CURLOPT_CAINFO, file);
}

void webhook_start(struct webhooks *w, struct delivery *d, const char *id)
{
    d->request = curl_easy_init();
    if (!d->request || !add_webhook_headers(d, id) || !set_curl_options(d->request, d) ||
        !set_ca_file(d->request, d) || curl_multi_add_handle((CURLM *)w, d->request))
        delivery_fail(d, "out of memory");
}

/* Copies the answer, and returns whether it is one word, as Slack's reasons are. Other answers must
 * not be logged, since they may quote the URL. */
static bool copy_response_if_loggable(const struct delivery *d, char *ret, size_t size)
{
    char *url = NULL;
    size_t len = clean_line(slice_of(d->output, d->output_len), ret, size);
    (void)curl_easy_getinfo(d->request, CURLINFO_EFFECTIVE_URL, &url);
    return strspn(ret, "abcdefghijklmnopqrstuvwxyz_") == len && url && !strstr(url, ret);
}

/* Ends the delivery if an HTTP status has arrived, even if the rest of the answer has not. */
static void apply_http_status(struct delivery *d)
{
    char reason[sizeof d->output];
    long status = 0;
    curl_off_t sent = 0, wait_s = 0;
    (void)curl_easy_getinfo(d->request, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(d->request, CURLINFO_SIZE_UPLOAD_T, &sent);
    (void)curl_easy_getinfo(d->request, CURLINFO_RETRY_AFTER, &wait_s);
    if (wait_s > 0)
        d->result.retry_after_ms = min_u64((uint64_t)wait_s, RETRY_AFTER_MAX_S) * 1000;
    if (status == 413)
        d->result.refused = REFUSED_SIZE;
    else if (status != 429 && wait_s <= 0 && (status || sent))
        d->result.refused = REFUSED_MAYBE;
    bool explained = copy_response_if_loggable(d, reason, sizeof reason);
    if (status >= 300)
        delivery_fail(d, "the webhook returned HTTP %ld%s%s%s", status, explained ? " " : "",
                      explained ? reason : "", status < 400 ? "; redirects are not followed" : "");
    d->ended = d->ended || status >= 200;
}

void webhooks_advance(struct webhooks *w)
{
    int left;
    (void)curl_multi_perform((CURLM *)w, &left);
    for (const CURLMsg *end; (end = curl_multi_info_read((CURLM *)w, &left));) {
        char *user = NULL;
        (void)curl_easy_getinfo(end->easy_handle, CURLINFO_PRIVATE, &user);
        struct delivery *d = (void *)user;
        apply_http_status(d);
        delivery_fail(d, "%s", curl_easy_strerror(end->data.result));
    }
}

void webhook_stop(struct webhooks *w, struct delivery *d)
{
    if (d->request) {
        apply_http_status(d);
        (void)curl_multi_remove_handle((CURLM *)w, d->request);
        curl_easy_cleanup(d->request);
    }
    curl_slist_free_all(d->headers);
    d->request = d->headers = NULL;
}
