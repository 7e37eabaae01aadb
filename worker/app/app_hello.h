/* app_hello.h: the first line of a process, which says what it can run. */
#ifndef WORKER_APP_APP_HELLO_H
#define WORKER_APP_APP_HELLO_H

#include "proto/json/json.h"
#include "worker/app/app.h"

#define HELLO_LINE_MAX 262144u /* enough for the most kinds and queues with the longest names */

struct app_hello {
    json_t *tree;        /* owns the names */
    uint32_t slots;      /* of one process, for all queues */
    struct slice *kinds; /* sorted; none occurs twice */
    uint32_t kind_count;
    struct queue_list queues; /* with the slots of all processes */
    uint64_t hash;            /* the same for all that say the same */
};

/* Reads the line, and replaces what the worker's options replace. Returns NULL, or the rule that
 * the line breaks; then there is nothing to free. */
const char *app_hello_read(struct slice line, const struct app_options *o, struct app_hello *ret);
void app_hello_fini(struct app_hello *h);
bool app_hello_has_kind(const struct app_hello *h, struct slice kind);

#endif
