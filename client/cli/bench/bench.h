/* bench.h: the parts of `muster bench`: a private cluster on this machine, the jobs that it runs,
 * and the measurements. */
#ifndef CLIENT_CLI_BENCH_BENCH_H
#define CLIENT_CLI_BENCH_BENCH_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "client/cli/cli.h"

#define BENCH_KIND          "bench.noop"
#define BENCH_BACKLOG_KIND  "bench.backlog" /* nobody handles it until the end */
#define BENCH_PATIENCE_MS   60000           /* time without progress after which it gives up */
#define BENCH_PROCESSES_MAX 64              /* for submitters and for workers */
#define BENCH_LANES_MAX     90000
#define BENCH_QUEUES_MAX    250 /* a worker process can serve a few more */

/* ---- the jobs: bench_load.c ---- */

/* A list of jobs: number i has kind i % lanes, priority i / lanes % priorities, and so on, so that
 * each job differs from the previous one. Several processes can share a list. */
struct bench_load {
    const char *kind; /* the first part of the kinds' names */
    uint64_t jobs, payload;
    uint64_t lanes, priorities, queues; /* at least 1 each */
    uint64_t first;                     /* number of the first of `jobs` */
    /* After every `stride` jobs (0: never), the submitter waits until the broker has at most
     * `unfinished_max` jobs left. */
    uint64_t stride, unfinished_max;
    bool single; /* each job in its own message */
    bool apart;  /* in a queue that no other load uses */
};

/* What happened to a list of jobs in this process. */
struct bench_pushed {
    uint64_t begun_us;          /* when the first submit was called */
    unsigned long long refused; /* jobs */
};

/* Opens a client with the load's options. Returns 0 or the exit status. */
int bench_open(struct cli *cli, const struct bench_load *load);
/* Submits all jobs, with one call per job, and waits for the acknowledgements. Returns 0 or the
 * exit status. */
int bench_push(struct cli *cli, const struct bench_load *load, struct bench_pushed *ret_pushed);
/* The names of a lane and a queue of a load. */
#define BENCH_NAME_BYTES 48
void bench_kind_name(const struct bench_load *load, uint64_t number, char out[BENCH_NAME_BYTES]);
void bench_queue_name(const struct bench_load *load, uint64_t number, char out[BENCH_NAME_BYTES]);
/* Returns a msgpack text of exactly this size, at least one byte; NULL when out of memory. */
uint8_t *bench_args(size_t bytes);

/* Converts a load to one word of a command line, and back (false: it is not valid). The kind is
 * borrowed. */
#define BENCH_WORD_BYTES 256
void bench_load_word(const struct bench_load *load, char out[BENCH_WORD_BYTES]);
bool bench_load_read(char *word, struct bench_load *ret_load);

/* ---- the hidden commands: bench_children.c ---- */

/* `muster bench-worker BACKEND LOAD [KEY]`: handles the kinds of the load until it is killed, or
 * drained by SIGTERM. `muster bench-submitter FRONTEND LOAD`: prints "ready", waits for the end of
 * its standard input, submits, and prints "done BEGUN_US REFUSED". Returns true if argv is one of
 * these. */
bool bench_child(int argc, char **argv, int *ret_status);

/* ---- the cluster: bench_cluster.c ---- */

#define BENCH_PATH_BYTES 600

struct bench_cluster {
    const struct cli *cli; /* for errors */
    char folder[512];      /* data, keys and logs; "" if there is none */
    char musterd[512], self[512];
    char frontend[128], backend[128];
    _Atomic pid_t broker, serving; /* 0: not running; not ready */
    pid_t workers[2 * BENCH_PROCESSES_MAX], submitters[BENCH_PROCESSES_MAX];
    int submitter_output[BENCH_PROCESSES_MAX];
    uint32_t worker_count, submitter_count;
    char worker_key[BENCH_PATH_BYTES]; /* a file; "": no encryption */
    bool same_ports; /* set by the owner: a restarted broker uses the same ports */
    double ready_s;  /* duration of the last start of the broker */

    pthread_t sampler; /* measures the broker's memory, and checks that it runs */
    atomic_bool sampling;
    _Atomic uint64_t rss_anon_peak; /* bytes */
};

/* Creates a new folder below `parent` (NULL: ./build, otherwise $TMPDIR, otherwise /tmp), and finds
 * the programs. Returns 0, or the exit status after printing the error; tmpfs is refused. From now
 * on, SIGINT, SIGTERM and SIGHUP clean up before they end the program. */
int bench_cluster_init(const struct cli *cli, struct bench_cluster *c, const char *parent);
int bench_cluster_start_broker(struct bench_cluster *c);
/* Kills the broker with SIGKILL, and waits for its end. */
void bench_cluster_kill_broker(struct bench_cluster *c);
/* Starts more workers for that load. */
int bench_cluster_start_workers(struct bench_cluster *c, const struct bench_load *load,
                                uint32_t count);
/* Drains the workers, and waits for their end. */
void bench_cluster_stop_workers(struct bench_cluster *c);
/* Submits a load from several processes, which share its jobs, and waits for all of them. */
int bench_cluster_push(struct bench_cluster *c, const struct bench_load *load, uint32_t count,
                       struct bench_pushed *ret_pushed);
/* Stops everything and removes the folder. */
void bench_cluster_fini(struct bench_cluster *c);
const char *bench_cluster_filesystem(const struct bench_cluster *c);
/* RssAnon of the broker in bytes; 0 when it cannot be read. */
uint64_t bench_cluster_rss_anon(const struct bench_cluster *c);
/* Processor time that the broker has used, user and kernel. */
double bench_cluster_cpu_s(const struct bench_cluster *c);
/* Returns the disk space used by the broker's data. */
uint64_t bench_cluster_store_bytes(const struct bench_cluster *c);

/* ---- keys: bench_keys.c ---- */

/* From now on, neither this process nor its children use the keys in the environment. */
void bench_keys_forget(void);
/* Call this before anything is started: creates keys, and encrypts all connections, including those
 * of this process. Returns 0 or the exit status. */
int bench_keys_make(struct bench_cluster *c);

/* ---- measuring: bench_measure.c ---- */

/* The monotonic clock in seconds. */
double bench_now(void);

struct bench_times {
    double p50_ms, p99_ms;
};

/* For several rounds. */
#define BENCH_ROUNDS_MAX 99
struct bench_rates {
    double rates[BENCH_ROUNDS_MAX];
    uint32_t count;
};

void bench_rates_add(struct bench_rates *r, double rate);
/* 0 without any. */
double bench_rates_median(const struct bench_rates *r);
double bench_rates_min(const struct bench_rates *r);
double bench_rates_max(const struct bench_rates *r);

/* Waits until this many jobs have completed in total. It is an error if there are more, or if any
 * job had problems. */
int bench_await_completed(struct cli *cli, uint64_t completed);
/* Waits until at most this many jobs are ready or running. */
int bench_await_unfinished(struct cli *cli, uint64_t most);
/* Checks that only `ready` jobs are left, and that this many have completed. */
int bench_expect(struct cli *cli, uint64_t ready, uint64_t completed);
/* Sorts the samples. */
struct bench_times bench_percentiles(double *seconds, size_t count);
/* Runs *ret_jobs jobs one after the other on an idle system. */
int bench_latency(struct cli *cli, const struct bench_load *load, uint64_t *ret_jobs,
                  struct bench_times *ret_ack, struct bench_times *ret_result);
/* The broker's measurements of its commits. */
int bench_commits(struct cli *cli, struct bench_times *ret_commit);
/* The duration of fdatasync for 4 KiB in that folder. */
int bench_fdatasync(const struct cli *cli, const char *folder, struct bench_times *ret_sync);
/* The time for a message between two threads, over ZeroMQ and loopback: bench_hop.c. */
int bench_hop(struct cli *cli, struct bench_times *ret_times);
/* Waits until this many workers have joined. */
int bench_await_workers(struct cli *cli, uint32_t count);

#endif
