/* app_withdraw.c: pings the processes whose hello has "start_marks", and takes back the jobs that a
 * blocked one has not started. The pings only decide when to try; start_marks.h makes it safe. */
#include "worker/app/app_state.h"

#define FROZEN_US (3 * SECOND_US) /* a pong is overdue after this long */
#define PROMPT_US (SECOND_US / 10)
/* This many prompt pongs in a row lift `slot_limit`. One could fall between two blocking jobs. */
#define PROMPT_PONGS 2u

void withdraw_on_first_hello(struct app_process *p, const struct app_hello *hello)
{
    const char *why;

    if (!hello->marks_key.len || p->app->options.listen)
        return;
    why = start_marks_open(&p->marks, p->pid, hello->marks_fd, hello->marks_key);
    if (why)
        command_log(&p->app->command, true,
                    ": cannot use /proc/%ld/fd/%d (%s); if that process blocks, its unstarted jobs "
                    "cannot be reassigned",
                    (long)p->pid, hello->marks_fd, why);
}

void withdraw_on_pong(struct app_process *p)
{
    if (!p->ping_us)
        return;
    p->prompt_pongs = ping_age_us(p) < PROMPT_US ? p->prompt_pongs + 1 : 0;
    if (p->prompt_pongs >= PROMPT_PONGS)
        p->slot_limit = 0;
    p->ping_us = 0;
    p->frozen = false;
}

static void withdraw_unstarted_jobs(struct app_process *p)
{
    uint32_t before = p->run_count, count;

    LIST_FOREACH_SAFE (it, &p->runs)
        run_withdraw_if_unstarted(run_at(it));
    count = before - p->run_count;
    if (!count)
        return;
    /* With all its slots, a process whose every job blocks would get and lose the same jobs again
     * and again. */
    p->slot_limit = p->run_count ? p->run_count : 1;
    command_log(&p->app->command, false,
                ": process %ld is blocked; returning %u job%s that it has not started",
                (long)p->pid, count, count == 1 ? "" : "s");
}

void withdraw_check(struct app_process *p)
{
    if (p->marks.fd < 0 || p->frozen || p->stage >= APP_INTERRUPTED)
        return;
    if (ping_age_us(p) >= FROZEN_US) {
        p->frozen = true;
        withdraw_unstarted_jobs(p);
    } else if (!p->ping_us && (p->run_count || p->slot_limit)) {
        p->ping_us = p->app->now_us;
        (void)buf_printf(&p->out, "{\"ping\":true}\n");
    }
}
