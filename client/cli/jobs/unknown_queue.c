/* unknown_queue.c: checks whether a queue exists. Commands do this only after they have found
 * nothing, so it usually costs no request. */
#include "client/cli/jobs/unknown_queue.h"

#include <jansson.h>
#include <string.h>

#include "proto/base/text/nearest.h"
#include "proto/json/json.h"

/* Returns whether the queue is in the list. If not, `near` has the most similar name, if any. */
static bool find_queue_or_nearest(const json_t *queues, const char *queue, struct nearest *near)
{
    size_t i;
    json_t *one;
    json_array_foreach(queues, i, one)
    {
        const char *name = json_text(one, "queue");
        if (strcmp(name, queue) == 0)
            return true;
        nearest_offer(near, name);
    }
    return false;
}

bool queue_is_missing(const struct cli *cli, const char *queue, char meant[QUEUE_MEANT_BYTES])
{
    muster_reply_t *reply;
    struct nearest near;
    int error = muster_queues(cli->client, cli_timeout_ms(cli), &reply);
    json_t *queues = error ? NULL : msgpack_to_jansson(reply_body(reply));
    nearest_init(&near, slice_str(queue));
    bool missing = json_is_array(queues) && !find_queue_or_nearest(queues, queue, &near);
    const char *name = missing ? nearest_close(&near) : NULL;
    (void)snprintf(meant, QUEUE_MEANT_BYTES, "%s%s%s", name ? " (did you mean " : "",
                   name ? name : "", name ? "?)" : "");
    json_decref(queues);
    muster_reply_destroy(&reply);
    return missing;
}

bool queue_report_if_missing(const struct cli *cli, const char *queue)
{
    char meant[QUEUE_MEANT_BYTES];
    if (!queue || !queue_is_missing(cli, queue, meant))
        return false;
    cli_remark(cli, "queue %s not found%s", queue, meant);
    return true;
}
