/* audit.c: a ring of the latest orders. Orders are requests by the roles operate and submit that
 * affect something existing. Submits are not included, since there are too many. */
#include "client/web/request/audit.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"
#include "proto/base/text/text.h"
#include "proto/wire/map_writer.h"

#define ORDERS_MAX    500
#define LIMIT_DEFAULT 100 /* default limit of the answer */
#define PARAM_BYTES   512 /* enough for a limit with its queue and group */

struct order {
    uint64_t at_ms;
    const struct request *open; /* the request while it is open; then NULL, and `status` is set */
    unsigned status;
    const struct api_route *route;
    char who[NAME_MAX_BYTES + 1], user[HTTP_USER_BYTES];
    /* The job, queue, schedule or worker; "" for everything that matches `params`. */
    char name[NAME_MAX_BYTES + 1];
    char params[PARAM_BYTES];
};

static struct {
    struct order orders[ORDERS_MAX];
    uint64_t count; /* total since the start */
    size_t open;
} audit; /* only used by one thread */

void audit_record_order(const struct request *r)
{
    struct order *o = &audit.orders[audit.count++ % ORDERS_MAX];
    size_t used = 0;
    audit.open += o->open ? 0 : 1;
    *o = (struct order){.at_ms = clock_wall_ms(), .open = r, .route = r->route};
    (void)snprintf(o->who, sizeof o->who, "%s", grant_token_name(&r->grant));
    memcpy(o->user, r->user, sizeof o->user);
    (void)snprintf(o->name, sizeof o->name, "%s", r->name);
    for (size_t i = 0; i < r->param_count && used < sizeof o->params; i++)
        if (strcmp(r->params[i].name, "token") != 0 && strcmp(r->params[i].name, "preview") != 0)
            used += (size_t)snprintf(o->params + used, sizeof o->params - used, "%s%s=%s",
                                     used ? " " : "", r->params[i].name, r->params[i].value);
}

/* Returns the record of this request; NULL if it is not an order. */
static struct order *find_open_order(const struct request *r)
{
    for (size_t i = 0; audit.open && i < ORDERS_MAX; i++)
        if (audit.orders[i].open == r)
            return &audit.orders[i];
    return NULL;
}

void audit_record_job_ids(const struct request *r, const uint64_t *ids, size_t count)
{
    struct order *o = find_open_order(r);
    if (!o)
        return;
    muster_id_format(ids[0], o->name);
    size_t used = strlen(o->params);
    if (count > 1)
        (void)snprintf(o->params + used, sizeof o->params - used, "%sand %zu more", used ? " " : "",
                       count - 1);
    log_line("info", "audit: jobs token=%s count=%zu first=%s", o->who, count, o->name);
}

void audit_record_body(const struct request *r, const json_t *body)
{
    struct order *o = find_open_order(r);
    struct buf text;
    buf_init(&text, r->body.len * JSON_GROWTH);
    if (o && !json_print(body, &text)) {
        (void)snprintf(o->params, sizeof o->params, "%.*s", SLICE_FMT(buf_slice(&text)));
        log_line("info", "audit: body token=%s %s", o->who, o->params);
    }
    buf_fini(&text);
}

void audit_record_status(const struct request *r)
{
    struct order *o = find_open_order(r);
    if (!o)
        return;
    o->status = http_response_status(r);
    o->open = NULL;
    audit.open--;
}

/* Writes an order as a map. For "/v1/queues/{NAME}/pause", "what" is "pause" and "about" is
 * "queues". For a path without a verb, such as "/v1/limits", "what" is the method. */
static void write_order(const struct order *o, struct buf *out)
{
    char time[TIME_TEXT_BYTES];
    const char *about = o->route->path + strlen("/v1/"), *last = strrchr(about, '/');
    const char *what = last && last[1] != '{' ? last + 1 : o->route->method;
    time_format(o->at_ms, time);
    struct map_writer m = wire_map_begin(out);
    wire_cstr(put_key(&m, "time"), time);
    wire_cstr(put_key(&m, "who"), o->who);
    if (*o->user)
        wire_cstr(put_key(&m, "user"), o->user);
    wire_cstr(put_key(&m, "what"), what);
    wire_str(put_key(&m, "about"), slice_of(about, strcspn(about, "/")));
    wire_cstr(put_key(&m, "name"), *o->name ? o->name : NULL);
    wire_cstr(put_key(&m, "params"), *o->params ? o->params : NULL);
    put_number(&m, "status", o->open ? http_response_status(o->open) : o->status);
    wire_map_end(&m);
}

/* Lists the latest orders, newest first. ?name= selects those for one job, queue, schedule or
 * worker. */
void web_orders(struct request *r)
{
    const char *name = http_param(r, "name");
    uint64_t limit = LIMIT_DEFAULT, kept = audit.count < ORDERS_MAX ? audit.count : ORDERS_MAX;
    uint32_t count = 0;
    struct buf list, array;
    if (!param_number(r, "limit", 1, ORDERS_MAX, &limit) ||
        !token_scope_require_all_queues(r, "reading the audit log"))
        return;
    buf_init(&list, ORDERS_MAX * (sizeof(struct order) + 128));
    buf_init(&array, ORDERS_MAX * (sizeof(struct order) + 128) + 16);
    for (uint64_t i = 1; i <= kept && count < limit; i++) {
        const struct order *o = &audit.orders[(audit.count - i) % ORDERS_MAX];
        if (name && strcmp(name, o->name) != 0)
            continue;
        write_order(o, &list);
        count++;
    }
    wire_array(&array, count);
    (void)buf_append(&array, list.data, list.len);
    answer_msgpack(r, 200, buf_slice(&array));
    buf_fini(&array);
    buf_fini(&list);
}
