/* parked_report.c: reads the first parked jobs, and counts them by the worker of their last
 * attempt. */
#include "client/cli/jobs/parked_report.h"

#include "client/cli/jobs/args_cell.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/json/json.h"

#define JOBS_SHOWN 20
/* A short run ends before the broker sets a worker aside. A worker is then named for its share. */
#define SHARE_PERCENT 90
#define SHARE_JOBS    5

static void print_job(const struct cli *cli, struct slice job)
{
    struct slice error = field_value(job, "error"), message = field_text(error, "message");
    json_t *input = args_cell(job, SLICE_EMPTY);
    cli_remark(cli, "%s%sjob %.*s is parked: %.*s%s%.*s", input ? json_string_value(input) : "",
               input ? ": " : "", SLICE_FMT(field_text(job, "id")),
               SLICE_FMT(field_text(error, "code")), message.len ? ": " : "", SLICE_FMT(message));
    json_decref(input);
}

static bool is_set_aside(struct field_list workers, struct slice name)
{
    for (struct slice worker; field_list_next(&workers, &worker);) {
        struct field_list kinds = field_entries_of(field_value(worker, "failing"));
        for (struct slice kind; field_list_next(&kinds, &kind);)
            if (slice_eq(field_text(worker, "name"), name) &&
                slice_is(field_text(kind, "status"), "set_aside"))
                return true;
    }
    return false;
}

/* Returns how many of the names equal the one at `at`, or 0 if an earlier one does. */
static size_t count_at_first(const struct slice *names, size_t count, size_t at)
{
    size_t same = 0;
    for (size_t i = 0; i < count; i++) {
        if (i < at && slice_eq(names[i], names[at]))
            return 0;
        same += slice_eq(names[i], names[at]);
    }
    return same;
}

static void name_workers(const struct cli *cli, struct field_list jobs, struct parked_totals totals)
{
    struct slice names[PARKED_REPORT_SAMPLE], job;
    size_t count = 0;
    muster_reply_t *reply;
    while (count < PARKED_REPORT_SAMPLE && field_list_next(&jobs, &job))
        names[count++] = field_job_last_worker(job);
    int error = muster_workers(cli->client, CLIENT_TIMEOUT_MS, &reply);
    struct field_list workers = error ? (struct field_list){0} : field_list_of(reply);
    bool share_tells = totals.completed > 0 && workers.count != 1;
    for (size_t i = 0; i < count; i++) {
        size_t own = names[i].len ? count_at_first(names, count, i) : 0;
        bool set_aside = own > 0 && is_set_aside(workers, names[i]);
        if (set_aside || (share_tells && own >= SHARE_JOBS && own * 100 >= count * SHARE_PERCENT))
            cli_remark(cli, "%zu of %s%zu parked jobs failed on worker %.*s%s", own,
                       count < totals.parked ? "the first " : "", count, SLICE_FMT(names[i]),
                       set_aside ? ", which is now set aside; see `muster workers`" : "");
    }
    muster_reply_destroy(&reply);
}

void parked_report_jobs(const struct cli *cli, const uint64_t *ids, struct parked_totals totals)
{
    muster_reply_t *reply;
    size_t count = (size_t)min_u64(totals.parked, PARKED_REPORT_SAMPLE);
    if (!cli_get_previews(cli, ids, count, CLIENT_TIMEOUT_MS, &reply))
        name_workers(cli, field_list_of(reply), totals);
    muster_reply_destroy(&reply);
}

void parked_report_batch(const struct cli *cli, const char *name, struct parked_totals totals)
{
    struct muster_filter filter = {.state = "parked", .limit = PARKED_REPORT_SAMPLE};
    const struct client_search search = {.batch = name, .preview = ARGS_CELL_PREVIEW};
    uint64_t ids[PARKED_REPORT_SAMPLE];
    size_t count = 0, wanted = (size_t)min_u64(totals.parked, PARKED_REPORT_SAMPLE);
    for (bool more = true; more && count < wanted;) {
        muster_reply_t *reply;
        int error = client_list(cli->client, &filter, &search, 0, CLIENT_TIMEOUT_MS, &reply);
        struct field_list jobs = field_list_of(reply);
        for (struct slice job; count < wanted && field_list_next(&jobs, &job); count++) {
            ids[count] = field_job_id(job);
            if (!cli->json && count < JOBS_SHOWN)
                print_job(cli, job);
        }
        more = !error && muster_reply_more(reply, &filter.after);
        muster_reply_destroy(&reply);
    }
    /* Finding too few jobs means that the totals are out of date or the broker did not answer. */
    if (count == wanted)
        parked_report_jobs(cli, ids, totals);
}
