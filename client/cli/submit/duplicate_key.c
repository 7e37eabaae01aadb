/* duplicate_key.c: fetches and prints the job that already has a submit's idempotency key or unique
 * key. */
#include "client/cli/submit/duplicate_key.h"

#include <jansson.h>

#include "client/lib/reply_fields.h"

struct key_holder {
    char id[MUSTER_ID_TEXT_BYTES];
    int error;      /* why there is no state, such as MUSTER_EGONE */
    char state[16]; /* empty if the state is unknown */
    bool stopping;  /* cancelled, but its run has not ended */
};

static struct key_holder fetch_key_holder(const struct cli *cli, uint64_t id)
{
    struct key_holder h = {.state = ""};
    muster_reply_t *reply;
    (void)fflush(stdout); /* Show the output so far, in case the request hangs. */
    muster_id_format(id, h.id);
    h.error = cli_get_previews(cli, &id, 1, cli_timeout_ms(cli), &reply);
    struct slice job = field_first_entry(reply);
    if (!h.error && field_is_job(job, reply, &h.error)) {
        (void)snprintf(h.state, sizeof h.state, "%.*s", SLICE_FMT(field_text(job, "state")));
        h.stopping = field_bool(job, "stopping", false);
    }
    muster_reply_destroy(&reply);
    return h;
}

static const char *describe_key_holder_state(const struct key_holder *h)
{
    if (h->error == MUSTER_EGONE || h->error == MUSTER_ENOTFOUND)
        return "finished and no longer retained";
    return h->error ? "state unknown" : h->stopping ? "stopping" : h->state;
}

/* Adds the job's state to the object, prints the object, and frees it. */
static void add_state_and_print_json(FILE *out, json_t *object, const struct key_holder *h)
{
    (void)json_object_set_new(object, "state", h->error ? json_null() : json_string(h->state));
    (void)json_object_set_new(object, "stopping", json_boolean(h->stopping));
    cli_print_tree(out, object);
}

void duplicate_key_report(const struct cli *cli, uint64_t id)
{
    struct key_holder h = fetch_key_holder(cli, id);
    if (cli->json) {
        add_state_and_print_json(stdout, json_pack("{s:s, s:b}", "id", h.id, "duplicate", true),
                                 &h);
        return;
    }
    fprintf(stderr, "%s duplicate: ", h.id);
    cli_put(stderr, describe_key_holder_state(&h), "");
    (void)fputc('\n', stderr);
}

int duplicate_key_report_conflict(const struct cli *cli, uint64_t id, const char *text)
{
    const char *code = err_code(MUSTER_ECONFLICT);
    struct key_holder h = fetch_key_holder(cli, id);
    if (!cli->json)
        return cli_error_code(cli, EXIT_REFUSED, code, "%s (%s)", text,
                              describe_key_holder_state(&h));
    add_state_and_print_json(
        stderr, json_pack("{s:s, s:s, s:s}", "error", text, "code", code, "id", h.id), &h);
    return EXIT_REFUSED;
}
