/* grant.c: checks the limits of a token, once it is known what a request refers to. */
#include "client/web/auth/grant.h"

#include <assert.h>

void grant_release(struct grant *g)
{
    token_release(g->token);
    *g = (struct grant){0};
}

bool grant_is_valid(const struct grant *g, uint64_t now_unix)
{
    return g->token && !g->token->revoked && (!g->until_unix || now_unix < g->until_unix);
}

bool grant_reaches_queue(const struct grant *g, struct slice queue)
{
    return g->token && !g->job && access_is_whole(&g->token->schedules) &&
           access_covers(&g->token->queues, queue);
}

bool grant_reaches_schedule(const struct grant *g, struct slice name, struct slice queue)
{
    return g->token && !g->job && access_covers(&g->token->schedules, name) &&
           access_covers(&g->token->queues, queue);
}

bool grant_is_unrestricted(const struct grant *g)
{
    return g->token && !g->job && access_is_whole(&g->token->schedules) &&
           access_is_whole(&g->token->queues);
}

const struct access *grant_queues(const struct grant *g)
{
    if (!g->token)
        return &access_none;
    return grant_is_unrestricted(g) ? NULL : &g->token->queues;
}

const char *grant_token_name(const struct grant *g)
{
    return !g->token ? "nobody" : *g->token->name ? g->token->name : "this-machine";
}

void grant_make_watch_token(const struct grant *g, uint64_t job, uint64_t until_unix,
                            char ret[SIGNED_TOKEN_TEXT_BYTES])
{
    assert(g->token && job);
    signed_token_write(g->token, SIGNED_TOKEN_WATCH, &(struct signed_token){job, until_unix}, ret);
}
