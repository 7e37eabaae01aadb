/* query.c: splits a request's URL into its path and parameters, and decodes percent encoding. */
#include "client/web/http/query.h"

#include <strings.h>

#include "proto/base/text/text.h"

int query_percent_decode(char *text, bool plus)
{
    char *to = text;
    for (const char *at = text; *at; at++) {
        if (*at == '%') {
            int high = hex_digit_value(at[1]), low = high < 0 ? -1 : hex_digit_value(at[2]);
            if (low < 0 || (high | low) == 0)
                return MUSTER_EINVAL;
            *to++ = (char)(high << 4 | low);
            at += 2;
        } else {
            *to++ = plus && *at == '+' ? ' ' : *at;
        }
    }
    *to = '\0';
    return 0;
}

char *query_split_host(char *text, const char **ret_host)
{
    if (strncasecmp(text, "http://", 7) != 0 && strncasecmp(text, "https://", 8) != 0)
        return text;
    char *host = strchr(text, '/') + 2;
    size_t len = strcspn(host, "/?");
    *ret_host = memmove(text, host, len);
    text[len] = '\0';
    char *path = host + len;
    if (*path != '/')
        *--path = '/';
    return path;
}

int query_parse_path_and_params(char *text, struct request *r)
{
    r->path = text;
    char *at = strchr(text, '?');
    while (at) {
        *at++ = '\0';
        char *next = strchr(at, '&');
        if (next)
            *next = '\0';
        char *value = strchr(at, '=');
        if (value)
            *value++ = '\0';
        if (*at && r->param_count == HTTP_PARAMS_MAX)
            return MUSTER_EINVAL;
        if (query_percent_decode(at, true) || (value && query_percent_decode(value, true)))
            return MUSTER_EINVAL;
        if (*at)
            r->params[r->param_count++] = (struct http_param){at, value ? value : ""};
        at = next;
    }
    return 0;
}

const char *http_param(const struct request *r, const char *name)
{
    for (size_t i = 0; i < r->param_count; i++)
        if (strcmp(r->params[i].name, name) == 0)
            return r->params[i].value;
    return NULL;
}
