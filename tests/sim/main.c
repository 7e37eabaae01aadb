/* main.c: the simulator's options, its processes, and the summary. */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/seed.h"

#define JOBS_MOST    256
#define SEED_MOST    UINT64_C(999999999999999999)
#define REPEAT_EVERY 4
#define EXIT_USAGE   2

static const char help[] =
    "usage: simulate [--seeds COUNT] [--first N] [--jobs J] [--judge WHO] [--thorough]\n"
    "       simulate --seed N [--judge WHO]\n"
    "\n"
    "Runs a whole cluster in virtual time. Each seed has its own work and faults.\n"
    "\n"
    "  --seed N       replay this seed, and print what happens\n"
    "  --seeds COUNT  run so many seeds, and print a summary (1000)\n"
    "  --first N      begin with this seed (1)\n"
    "  --jobs J       share the seeds among so many processes (1)\n"
    "  --judge WHO    oracle, model or both (both)\n"
    "  --thorough     also recount the core's state after every event, run every fourth seed\n"
    "                 twice, and fail unless each fault, feature and usual case has occurred\n"
    "\n"
    "Exit status: 0 all promises were kept, 1 one was broken, 2 wrong usage.\n";

struct options {
    uint64_t first, seeds, jobs;
    struct checks checks;
    bool thorough;
};

/* A child process that runs seeds. This struct is in memory that the child shares with its
 * parent. */
struct runner {
    pid_t pid;
    uint64_t seed; /* the seed that the child is running */
    struct tally tally;
};

/* ---- options ---- */

static _Noreturn void exit_with_usage_error(const char *option, const char *expected,
                                            const char *given)
{
    fprintf(stderr, "simulate: %s: expected %s, not \"%s\"\n", option, expected, given);
    exit(EXIT_USAGE);
}

static uint64_t parse_number(const char *option, uint64_t least, uint64_t most)
{
    char *end, expected[80];
    errno = 0;
    uint64_t value = strtoull(optarg, &end, 10);
    snprintf(expected, sizeof expected, "a whole number from %" PRIu64 " to %" PRIu64, least, most);
    if (optarg[0] < '0' || optarg[0] > '9' || *end || errno || value < least || value > most)
        exit_with_usage_error(option, expected, optarg);
    return value;
}

static void parse_judge(struct checks *s)
{
    bool both = strcmp(optarg, "both") == 0;
    s->oracle = both || strcmp(optarg, "oracle") == 0;
    s->model = both || strcmp(optarg, "model") == 0;
    if (!s->oracle && !s->model)
        exit_with_usage_error("--judge", "oracle, model or both", optarg);
}

static struct options parse_options(int argc, char **argv)
{
    static const struct option known[] = {
        {"seed", required_argument, NULL, 's'},  {"seeds", required_argument, NULL, 'n'},
        {"first", required_argument, NULL, 'f'}, {"jobs", required_argument, NULL, 'j'},
        {"judge", required_argument, NULL, 'w'}, {"thorough", no_argument, NULL, 't'},
        {"help", no_argument, NULL, 'h'},        {0}};
    struct options o = {.first = 1, .seeds = 1000, .jobs = 1, .checks = {true, true}};
    bool several = false;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        several |= c == 'n' || c == 'f';
        o.checks.traces |= c == 's';
        o.thorough |= c == 't';
        if (c == 's' || c == 'f')
            o.first = parse_number(c == 's' ? "--seed" : "--first", 0, SEED_MOST);
        else if (c == 'n')
            o.seeds = parse_number("--seeds", 1, SEED_MOST);
        else if (c == 'j')
            o.jobs = parse_number("--jobs", 1, JOBS_MOST);
        else if (c == 'w')
            parse_judge(&o.checks);
        else if (c != 't')
            exit(fputs(help, c == 'h' ? stdout : stderr) >= 0 && c == 'h' ? 0 : EXIT_USAGE);
    }
    if (optind < argc)
        exit_with_usage_error("arguments", "an option, such as --seed N", argv[optind]);
    if (several && o.checks.traces)
        exit_with_usage_error("--seed", "a single seed", "--seeds or --first beside it");
    o.checks.recounts = o.thorough || o.checks.traces;
    return o;
}

/* ---- the summary ---- */

static void add_tally(struct tally *sum, const struct tally *more)
{
    sum->seeds += more->seeds;
    sum->virtual_ms += more->virtual_ms;
    sum->jobs += more->jobs;
    sum->runs += more->runs;
    sum->frames += more->frames;
    sum->commits += more->commits;
    for (unsigned i = 0; i < FAULT_KINDS; i++)
        sum->faults[i] += more->faults[i];
    for (unsigned i = 0; i < FEATURES; i++)
        sum->features[i] += more->features[i];
    for (unsigned i = 0; i < CASES; i++)
        sum->cases[i] += more->cases[i];
}

/* Prints one section of the summary, and returns whether every count in it is above 0. */
static bool print_and_check_counts(const char *title, const uint64_t *counts,
                                   const char *const *texts, unsigned kinds)
{
    bool all = true;
    printf("%s\n", title);
    for (unsigned i = 0; i < kinds; i++) {
        printf("%12" PRIu64 "  %s\n", counts[i], texts[i]);
        all = all && counts[i] > 0;
    }
    return all;
}

static bool print_summary_and_check_coverage(const struct tally *t)
{
    static const char *const faults[] = {
#define FAULT(name, victim, inject, text) text,
#include "tests/sim/faults.def"
    };
    static const char *const features[] = {
#define FEATURE(name, text) text,
#include "tests/sim/features.def"
    };
    static const char *const cases[] = {
#define CASE(name, text) text,
#include "tests/sim/cases.def"
    };
    bool all = print_and_check_counts("faults", t->faults, faults, FAULT_KINDS);
    all = print_and_check_counts("features", t->features, features, FEATURES) && all;
    all = print_and_check_counts("cases", t->cases, cases, FIRST_STEP_CASE) && all;
    all = print_and_check_counts("steps", t->cases + FIRST_STEP_CASE, cases + FIRST_STEP_CASE,
                                 FIRST_RARE_CASE - FIRST_STEP_CASE) &&
          all;
    (void)print_and_check_counts("rarely", t->cases + FIRST_RARE_CASE, cases + FIRST_RARE_CASE,
                                 CASES - FIRST_RARE_CASE);
    printf("%" PRIu64 " seed%s, %.1f virtual hours, %" PRIu64 " jobs, %" PRIu64 " runs, %" PRIu64
           " frames, %" PRIu64 " commits: no violation\n",
           t->seeds, t->seeds == 1 ? "" : "s", (double)t->virtual_ms / 3600000, t->jobs, t->runs,
           t->frames, t->commits);
    return all;
}

/* ---- running ---- */

/* Runs the seed again without judges. The frames must be the same, which also shows that the judges
 * do not influence a run. */
static void check_repeatable(uint64_t seed)
{
    uint64_t digest = world.digest;
    seed_run(seed, (struct checks){0});
    if (world.digest != digest)
        fail_seed("simulator", "the second run differs from the first");
}

static _Noreturn void run_share_of_seeds(const struct options *o, struct runner *r, uint64_t index)
{
    for (r->seed = o->first + index; r->seed < o->first + o->seeds; r->seed += o->jobs) {
        seed_run(r->seed, o->checks);
        add_tally(&r->tally, &world.tally);
        if (o->thorough && r->seed % REPEAT_EVERY == 0)
            check_repeatable(r->seed);
    }
    exit(0);
}

/* Waits for all runners. If one fails, kills the others and returns the failed one; otherwise
 * returns NULL. */
static const struct runner *await_runners_killing_on_failure(struct runner *runners, uint64_t count)
{
    const struct runner *failed = NULL;
    int status;
    for (pid_t pid; (pid = wait(&status)) > 0;) {
        struct runner *r = runners;
        while (r->pid != pid)
            r++;
        r->pid = 0;
        if (status == 0 || failed)
            continue;
        failed = r;
        if (WIFSIGNALED(status))
            fprintf(stderr, "seed %" PRIu64 ": crash: %s\n", r->seed, strsignal(WTERMSIG(status)));
        for (uint64_t i = 0; i < count; i++)
            if (runners[i].pid)
                (void)kill(runners[i].pid, SIGKILL);
    }
    return failed;
}

/* Runs the seeds in child processes, so that the parent can name the seed even after a crash. */
static int run_seeds(const struct options *o)
{
    struct runner *runners = mmap(NULL, o->jobs * sizeof *runners, PROT_READ | PROT_WRITE,
                                  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    struct tally sum = {0};
    for (uint64_t i = 0; i < o->jobs; i++) {
        pid_t pid = runners == MAP_FAILED ? -1 : fork();
        if (pid < 0) {
            perror("simulate: cannot start a process");
            return 1;
        }
        if (pid == 0)
            run_share_of_seeds(o, &runners[i], i);
        runners[i].pid = pid;
    }
    const struct runner *failed = await_runners_killing_on_failure(runners, o->jobs);
    if (failed) {
        fprintf(stderr, "replay it with: ./run simulate --seed %" PRIu64 "%s\n", failed->seed,
                !o->checks.model    ? " --judge oracle"
                : !o->checks.oracle ? " --judge model"
                                    : "");
        return 1;
    }
    for (uint64_t i = 0; i < o->jobs; i++)
        add_tally(&sum, &runners[i].tally);
    if (print_summary_and_check_coverage(&sum) || !o->thorough)
        return 0;
    fprintf(stderr, "simulate: what is counted as 0 has not been tested; run more seeds\n");
    return 1;
}

int main(int argc, char **argv)
{
    struct options o = parse_options(argc, argv);
    (void)unsetenv("MUSTER_KEY"); /* the libraries would use these variables */
    (void)unsetenv("MUSTER_SERVER_KEY");
    (void)unsetenv("NOTIFY_SOCKET");
    (void)mallopt(M_MMAP_THRESHOLD, 16 << 20); /* seeds use the same memory again */
    (void)mallopt(M_TRIM_THRESHOLD, 64 << 20);
    if (!o.checks.traces)
        return run_seeds(&o);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    seed_run(o.first, o.checks);
    (void)print_summary_and_check_coverage(&world.tally);
    return 0;
}
