/* duplicate_key.c: asks for the job that has an idempotency key. */
#include "client/cli/submit/duplicate_key.h"

#include <jansson.h>

#include "client/lib/reply_fields.h"

struct holder {
    char id[MUSTER_ID_TEXT_BYTES];
    int error;      /* why there is no state, such as MUSTER_EGONE */
    char state[16]; /* or "" */
    bool stopping;  /* cancelled, but its run has not ended */
};

static struct holder ask(const struct cli *cli, uint64_t id)
{
    struct holder h = {.state = ""};
    muster_reply_t *reply;
    (void)fflush(stdout); /* print what is known, whatever happens next */
    muster_id_format(id, h.id);
    h.error = muster_get(cli->client, &id, 1, cli_timeout_ms(cli), &reply);
    struct slice job = field_first_entry(reply);
    if (!h.error && field_is_job(job, reply, &h.error)) {
        (void)snprintf(h.state, sizeof h.state, "%.*s", SLICE_FMT(field_text(job, "state")));
        h.stopping = field_bool(job, "stopping", false);
    }
    muster_reply_destroy(&reply);
    return h;
}

static const char *word_of(const struct holder *h)
{
    if (h->error == MUSTER_EGONE || h->error == MUSTER_ENOTFOUND)
        return "finished, and no longer kept";
    return h->error ? "state unknown" : h->stopping ? "stopping" : h->state;
}

/* Adds the job's keys to those of the object, prints it, and frees it. */
static void print_json(FILE *out, json_t *object, const struct holder *h)
{
    (void)json_object_set_new(object, "state", h->error ? json_null() : json_string(h->state));
    (void)json_object_set_new(object, "stopping", json_boolean(h->stopping));
    cli_print_tree(out, object);
}

void duplicate_key_tell(const struct cli *cli, uint64_t id)
{
    struct holder h = ask(cli, id);
    if (cli->json) {
        print_json(stdout, json_pack("{s:s, s:b}", "id", h.id, "duplicate", true), &h);
        return;
    }
    fprintf(stderr, "%s duplicate: ", h.id);
    cli_put(stderr, word_of(&h), "");
    (void)fputc('\n', stderr);
}

int duplicate_key_tell_conflict(const struct cli *cli, uint64_t id, const char *text)
{
    const char *code = err_code(MUSTER_ECONFLICT);
    struct holder h = ask(cli, id);
    if (!cli->json)
        return cli_error_code(cli, EXIT_REFUSED, code, "%s (%s)", text, word_of(&h));
    print_json(stderr, json_pack("{s:s, s:s, s:s}", "error", text, "code", code, "id", h.id), &h);
    return EXIT_REFUSED;
}
