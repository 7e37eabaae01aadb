/* endpoints.c: splits text into a list of brokers. */
#include "proto/conn/endpoints.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text/words.h"
#include "proto/conn/endpoint_parse.h"

static int fail_with_reason(char *why, size_t why_size, const char *what)
{
    (void)snprintf(why, why_size, "%s", what);
    return MUSTER_EINVAL;
}

static bool begins_with(struct slice text, const char *scheme)
{
    return slice_begins_with(text, slice_str(scheme));
}

/* Returns the length of the first endpoint, which ends at a comma that is followed by tcp:// or
 * ipc://. */
static size_t first_endpoint_length(const char *text)
{
    struct slice item;
    for (const char *comma = text; (comma = strchr(comma, ',')); comma++) {
        const char *rest = comma + 1;
        if (item_take(&rest, &item) && (begins_with(item, "tcp://") || begins_with(item, "ipc://")))
            return (size_t)(comma - text);
    }
    return strlen(text);
}

/* Removes the blanks around the endpoint's hosts, so that a broker has one name however it was
 * written. */
static void trim_blanks_around_hosts(char *endpoint)
{
    struct slice host;
    char *to = endpoint;
    for (const char *rest = endpoint; item_take(&rest, &host); *to++ = rest ? ',' : '\0') {
        memmove(to, host.data, host.len);
        to += host.len;
    }
}

static int add_endpoint(struct endpoints *e, struct slice text, char *why, size_t why_size)
{
    if (e->count == ENDPOINTS_MAX)
        return fail_with_reason(why, why_size, "more than 256 brokers");
    char **grown = realloc(e->list, (e->count + 1) * sizeof *grown);
    if (!grown)
        return MUSTER_ENOMEM;
    e->list = grown;
    char *one = grown[e->count] = slice_dup(text);
    if (!one)
        return MUSTER_ENOMEM;
    e->count++;
    if (begins_with(text, "tcp://"))
        trim_blanks_around_hosts(one);
    return endpoint_check_for_connect(one, why, why_size);
}

int endpoints_add(struct endpoints *e, const char *text, char *why, size_t why_size)
{
    for (;; text++) {
        size_t len = first_endpoint_length(text);
        int error = add_endpoint(e, blanks_trim(slice_of(text, len)), why, why_size);
        text += len;
        if (error || !*text)
            return error;
    }
}

int endpoints_add_or_default(struct endpoints *e, const char *const *given, size_t count,
                             const char *variable, const char *otherwise, char *why,
                             size_t why_size)
{
    const char *value = getenv(variable);
    if (!count)
        return endpoints_add(e, value && *value ? value : otherwise, why, why_size);
    for (size_t i = 0; i < count; i++) {
        if (!given || !given[i])
            return fail_with_reason(why, why_size, "a broker address is NULL");
        int error = endpoints_add(e, given[i], why, why_size);
        if (error)
            return error;
    }
    return 0;
}

void endpoints_fini(struct endpoints *e)
{
    for (size_t i = 0; i < e->count; i++)
        free(e->list[i]);
    free(e->list);
    *e = (struct endpoints){0};
}
