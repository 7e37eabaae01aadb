/* app_parent.c: --app-fd, where the process of handlers is the worker's parent. The worker can
 * neither kill nor replace it, so the parent decides how many jobs it gets and when to stop. */
#include <stdio.h>
#include <sys/socket.h>

#include "proto/base/text/text.h"
#include "worker/app/app_state.h"

int parent_adopt(struct app *a, char *why, size_t why_size)
{
    int type = 0;
    socklen_t size = sizeof type;

    if (getsockopt(a->options.parent_fd, SOL_SOCKET, SO_TYPE, &type, &size) ||
        type != SOCK_STREAM) {
        snprintf(why, why_size, "--app-fd %d is not a stream socket; pass one end of a socketpair",
                 a->options.parent_fd);
        return MUSTER_EINVAL;
    }
    snprintf(a->address, sizeof a->address, "%d", a->options.parent_fd);
    a->parent = channel_adopt(a, a->options.parent_fd);
    return a->parent ? 0 : MUSTER_EIO;
}

void parent_set_slots(struct app *a, uint32_t slots, struct slice line)
{
    uint32_t shared = a->options.slots ? a->options.slots : slots;
    uint32_t total = queue_list_total_slots(&a->hello.queues, shared);

    if (slots > SLOTS_MAX || total > SLOTS_MAX) {
        channel_close_for_bad_line(a->parent, "\"slots\" must be a number from 0 to 65536", line);
        return;
    }
    a->paused = slots == 0;
    if (a->paused || total == a->slots)
        return;
    a->slots = a->offer.slots = total;
    a->offer.version++;
}

void parent_report_stored(struct app *a, uint64_t id, uint32_t run)
{
    char text[JOB_ID_TEXT_BYTES];

    job_id_format(id, text);
    (void)buf_printf(&a->parent->out, "{\"token\":\"%s.%u\",\"stored\":true}\n", text, run);
}

void parent_on_channel_closed(struct app *a)
{
    struct app_process *p = a->parent;

    if (a->offer.stage == OFFER_GONE)
        return;
    a->offer.stage = OFFER_GONE;
    p->due_us = NEVER;
    if (p->run_count)
        command_log(&a->command, true, ": the application %s; %u running job%s lost", p->why,
                    p->run_count, p->run_count == 1 ? " is" : "s are");
    else if (p->cause == CAUSE_BAD_LINE)
        command_log(&a->command, true, ": the application %s", p->why);
}
