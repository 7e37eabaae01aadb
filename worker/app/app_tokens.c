/* app_tokens.c: finds the job that a token refers to, and gives each job its cell in the start
 * marks. A withdrawn job is remembered until its process has answered it. */
#include <stdlib.h>

#include "proto/base/text/text.h"
#include "worker/app/app_state.h"

/* A token has the form "ID.RUN". */
static bool parse_token(struct slice token, uint64_t *ret_id, uint32_t *ret_run)
{
    char text[MUSTER_RUN_TOKEN_BYTES], *end;
    unsigned long run;

    if (token.len <= JOB_ID_TEXT_BYTES || token.len >= sizeof text ||
        token.data[JOB_ID_TEXT_BYTES - 1] != '.')
        return false;
    memcpy(text, token.data, token.len);
    text[JOB_ID_TEXT_BYTES - 1] = text[token.len] = '\0';
    run = strtoul(text + JOB_ID_TEXT_BYTES, &end, 10);
    *ret_run = (uint32_t)run;
    return !*end && run == *ret_run && !job_id_parse(text, ret_id);
}

struct app_run *token_find_run(const struct app_process *p, struct slice token)
{
    struct app_run *r;
    uint32_t run;
    uint64_t id;

    if (!parse_token(token, &id, &run))
        return NULL;
    r = idmap_get(&p->app->runs, run_key(id, run));
    return r && r->process == p && r->job->id == id && r->job->run == run ? r : NULL;
}

int token_add_cell_to_line(struct app_run *r, struct app_process *p)
{
    r->cell = start_marks_take_cell(&p->marks);
    if (!r->cell)
        return 0;
    p->out.len -= strlen("}\n");
    return buf_printf(&p->out, ",\"mark_at\":%u}\n", r->cell);
}

bool token_withdraw(struct app_run *r, const char *token)
{
    struct app_process *p = r->process;

    if (!r->cell || start_marks_is_started(&p->marks, r->cell, token))
        return false;
    r->flagged = true;
    if (!start_marks_withdraw(&p->marks, r->cell, token) ||
        idmap_put(&p->withdrawn, run_key(r->job->id, r->job->run), (void *)(uintptr_t)r->cell))
        return false;
    r->cell = 0;
    return true;
}

bool token_forget_withdrawn(struct app_process *p, struct slice token)
{
    uint32_t run, cell;
    uint64_t id;

    if (!parse_token(token, &id, &run))
        return false;
    cell = (uint32_t)(uintptr_t)idmap_get(&p->withdrawn, run_key(id, run));
    if (!cell)
        return false;
    idmap_remove(&p->withdrawn, run_key(id, run));
    start_marks_return_cell(&p->marks, cell, true);
    return true;
}
