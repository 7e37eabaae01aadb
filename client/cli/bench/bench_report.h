/* bench_report.h: prints the results of `muster bench`. */
#ifndef CLIENT_CLI_BENCH_BENCH_REPORT_H
#define CLIENT_CLI_BENCH_BENCH_REPORT_H

#include "client/cli/bench/bench.h"

/* What was asked for. */
struct bench_shape {
    const struct bench_load *load; /* borrowed */
    uint64_t backlog, lead;        /* 0: none */
    uint32_t submitters, workers, rounds;
    bool curve;
};

/* What was measured; rates are jobs a second. */
struct bench_result {
    struct bench_rates rates;    /* together with the backlog, if there is one */
    struct bench_rates empty;    /* with a backlog: before and after it */
    double cpu_us, empty_cpu_us; /* the broker's processor time per job, in the same rounds */
    double backlog_submit_rate, drain_rate;
    double ready_s;
    struct bench_times ack, result, commit, sync, hop;
    uint64_t rss_anon_bytes, store_bytes; /* highest value seen */
    const char *filesystem;
};

/* On stdout, as text or as a line of JSON. */
void bench_report(bool json, const struct bench_shape *shape, const struct bench_result *result);

#endif
