/* app_state.h: the types and functions that the files of this folder share. Each file calls only
 * those after it in this list: app.c, app_unresponsive.c, app_dispatch.c, app_processes.c,
 * app_withdraw.c, app_signals.c, app_parent.c, app_run.c, app_suspects.c, app_tokens.c,
 * app_channel.c. Times are monotonic microseconds. */
#ifndef WORKER_APP_APP_STATE_H
#define WORKER_APP_APP_STATE_H

#include "proto/base/compare.h"
#include "proto/base/map.h"
#include "worker/app/app.h"
#include "worker/app/app_hello.h"
#include "worker/app/read_watch.h"
#include "worker/app/start_marks.h"
#include "worker/job_io/report_lines.h"
#include "worker/job_io/serve_line.h"

#define NEVER         UINT64_MAX
#define SECOND_US     UINT64_C(1000000)
#define APP_WHY_BYTES 400

enum app_stage {
    APP_STARTING, /* the process has not sent its hello */
    APP_SERVING,
    APP_DRAINING,    /* the process finishes its jobs, and gets no more */
    APP_INTERRUPTED, /* its jobs clean up, since it is about to be killed */
    APP_ENDING,      /* the channel is closed, but the process may still run */
    APP_ENDED        /* the process and its children are gone */
};

/* Why a process ends. */
enum app_cause {
    CAUSE_ITSELF,
    CAUSE_BAD_LINE,
    CAUSE_STUCK, /* a job has ignored its stop */
    CAUSE_UNNEEDED
};

/* Who has received SIGTSTP. QUIET_BY_WORKER takes precedence. */
enum app_quiet {
    QUIET_NO,
    QUIET_BY_PROCESS, /* lasts until a quiet process gets SIGTERM or crashes, or until a reload */
    QUIET_BY_WORKER   /* lasts until a reload */
};

/* How many extra processes seem to fit into memory, judging by the latest crashes. */
enum app_room {
    ROOM_FOR_ALL,
    ROOM_FOR_ONE, /* after a SIGKILL that the worker did not send */
    ROOM_FOR_NONE /* an extra process seems to have caused such a kill */
};

struct app_process {
    struct list link;
    struct app *app;
    enum app_stage stage;
    bool greeted;  /* the process has sent its hello */
    bool outdated; /* the process was started before the last reload */
    bool extra;    /* the process was started for suspects, and runs nothing else */
    bool had_job, has_answered;
    bool was_shared; /* the process had several jobs when it was interrupted */
    bool signals;    /* as in its hello */
    bool quiet;      /* the process is replaced as soon as the worker is not quiet */
    bool shutting_down;
    uint64_t hello_hash;
    uint64_t started_us;
    /* For a starting process, when its hello is late; for a draining one, when to stop its jobs;
     * otherwise, when to kill it. */
    uint64_t due_us;
    struct list runs; /* oldest first */
    uint32_t run_count;
    uint32_t stuck_count; /* the runs that have ignored their stop */
    uint32_t group_size;  /* the group size of its suspects; 0: it runs none */

    /* `control` is the socket to the reaper, which a process of --app-listen does not have. -1:
     * closed. */
    int channel, control;
    /* Until its hello, the process may connect here instead of using `channel`. */
    int listener;
    uint32_t channel_events, control_events, listener_events; /* from epoll */
    pid_t pid; /* the writer of the hello; 0: unknown */
    struct buf in, out;
    size_t consumed; /* bytes of `in` that were returned as lines */
    size_t searched; /* bytes of `in` that were searched for a newline */
    size_t written;  /* bytes of `out` that were sent */
    bool blocked;    /* the socket is full, so epoll watches for room */
    bool unread;     /* the process closed the channel without reading everything */
    struct read_watch read_watch;
    bool unresponsive; /* it has stopped reading its jobs, and gets no more until it resumes */

    struct start_marks marks;
    struct idmap withdrawn; /* withdrawn jobs that it has yet to answer: run_key() -> cell */
    uint64_t ping_us;       /* when the unanswered ping was sent; 0: there is none */
    bool frozen;            /* it gets no jobs, because its pong is overdue */
    uint32_t slot_limit;    /* the most jobs that it gets after a withdrawal; 0: no limit */
    uint32_t prompt_pongs;  /* how many pings in a row it has answered promptly */

    enum app_cause cause;
    char why[APP_WHY_BYTES]; /* what happened to the process: "ended by SIGKILL" */
    struct reaper_answer end;
    bool has_status; /* the process ended by itself, and `end` says how */
};

/* A job that this pool has claimed. It runs in a process, or waits for one. */
struct app_run {
    struct pool_place place;
    struct list link;
    struct job *job;
    struct app_process *process; /* NULL: a suspect that waits for a process */
    uint32_t group_size;         /* for a suspect, the most jobs in its process; otherwise 0 */
    /* For a waiting job, when to release it; for one that was told to stop, when to kill it. */
    uint64_t due_us;
    uint64_t claimed_us;
    uint32_t cell; /* in the start marks of its process; 0: none */
    bool flagged;  /* the worker has set the cell's flag */
    /* The job has ignored its stop, and its process is kept only for the other jobs. */
    bool stuck;
    /* After a timeout, a text that names the other jobs of the process; otherwise NULL. */
    char *others;
    bool has_log; /* `log` and `reports` are set up when the job first logs or reports */
    struct capture log;
    struct report_lines reports;
};

struct app {
    struct pool pool; /* its descriptor is an epoll instance */
    struct app_options options;
    struct command command;
    struct handle *handle; /* for the muster_run_* functions; all jobs share it */
    uint64_t now_us;
    uint64_t boot_us; /* clock_boot_us(), valid during dispatch_jobs() */
    bool pending;     /* there is something to do at once */
    bool draining;
    enum app_quiet quiet;
    uint32_t signal_events;
    uint64_t resume_us; /* when to resume the processes that SIGTSTP has suspended */

    struct app_hello hello; /* the latest hello of any process */
    struct pool_offer offer;
    uint32_t slots; /* of each process */

    struct app_process *parent; /* the only process of --app-fd; otherwise NULL */
    bool paused;                /* the parent has asked for 0 slots */

    struct list processes;     /* oldest first */
    uint64_t start_us;         /* no process is started before this */
    uint64_t load_us;          /* how long the last process took to say hello */
    uint32_t failures;         /* consecutive processes that ended early */
    bool broken;               /* the last start failed, and this was logged */
    uint64_t boot_deadline_us; /* for --load-timeout; NEVER if no deadline applies */
    bool boot_failed;
    uint64_t memory_us; /* when to check the memory of the processes */
    int listener;       /* -1: none */
    uint32_t listener_events;
    uint64_t refusal_us; /* no refused connection is logged before this */
    char address[300];
    struct unresponsive_processes unresponsive;
    uint64_t read_check_us; /* when to look for unresponsive processes again */

    struct job *queue, **queue_end; /* jobs that are not claimed yet */
    struct idmap runs;              /* the runs in processes, by job ID and run */
    uint64_t deadline_us;           /* no run has a deadline before this */
    struct idmap suspects;          /* jobs that may have ended a process: ID -> group size */
    struct idmap killed_once;       /* the set of jobs that a SIGKILL has interrupted */
    enum app_room room;
    /* The last job that was killed alone in an extra process, or 0. It is reset when an extra
     * process that has finished a job exits. */
    uint64_t oversized_job;
    struct list waiting; /* the runs of suspects that wait for a process */
    uint32_t waiting_count;
    struct job *done, **done_end;
    struct report *reports;
    uint64_t inexact_us; /* no inexactly stored result is logged before this */
    size_t value_max;    /* the largest result or checkpoint that any broker accepts */
    struct buf scratch;
};

static inline struct app_process *process_at(struct list *link)
{
    return CONTAINER_OF(link, struct app_process, link);
}

static inline struct app_run *run_at(struct list *link)
{
    return CONTAINER_OF(link, struct app_run, link);
}

/* The key includes the run, because two runs of one job can be in this worker at the same time. */
static inline uint64_t run_key(uint64_t id, uint32_t run)
{
    return id + (uint64_t)(run - 1) * UINT64_C(0x9e3779b97f4a7c15);
}

static inline uint64_t ping_age_us(const struct app_process *p)
{
    return p->ping_us ? p->app->now_us - p->ping_us : 0;
}

static inline bool is_hello_overdue(const struct app_process *p)
{
    return p->stage == APP_STARTING && p->due_us == NEVER;
}

/* How long a new process may need to load, judging by the last one. */
static inline uint64_t load_allowance_us(const struct app *a)
{
    return 2 * a->load_us;
}

/* The drain timeout that is in effect. */
static inline uint64_t drain_timeout_us(const struct app *a)
{
    return (a->offer.drain_ms ? a->offer.drain_ms : a->options.drain_ms) * 1000;
}

/* Whether the job, once it is a suspect, skips the halving so that it starts only once more. */
static inline bool must_rerun_alone(const struct app *a, const struct job *job)
{
    return a->hello.rerun_alone && job->max_attempts == 1;
}

/* ---- app_channel.c: the descriptors of a process ---- */

/* Starts the command as a new process. Returns NULL and sets errno on failure; ESRCH means that the
 * supervisor is gone. */
struct app_process *channel_spawn_process(struct app *a, bool extra);
/* Accepts a connection of --app-listen as a new process. Returns NULL and sets errno on failure. */
struct app_process *channel_accept(struct app *a);
/* Makes a process of an inherited socket. Returns NULL on failure. */
struct app_process *channel_adopt(struct app *a, int fd);
/* Accepts a connection at the process's own listener, and makes that its channel. */
void channel_accept_replacement_socket(struct app_process *p);
/* Records that the process has sent its hello, and closes its listener. */
void channel_mark_greeted_close_listener(struct app_process *p);
/* Closes the descriptors of the process, and frees it. errno is kept. */
void channel_free_process(struct app_process *p);
/* Adds the descriptor to the pool's epoll instance; each turn stores its events in `events`.
 * Returns false and sets errno on failure. */
bool channel_add_to_epoll(struct app *a, int fd, uint32_t *events);
/* Reads one chunk into `in`. Returns false if there is nothing now, or if the channel was
 * closed. */
bool channel_read(struct app_process *p);
/* Returns the next complete line, without its newline; it is valid until the next read. */
bool channel_next_line(struct app_process *p, struct slice *ret);
/* Writes as much of `out` as the socket accepts without blocking. */
void channel_flush(struct app_process *p);
/* Closes the channel, and kills the process if it has not ended after `grace_us`. Only the first
 * cause counts. */
void channel_close_and_schedule_kill(struct app_process *p, enum app_cause cause, const char *why,
                                     uint64_t grace_us);
/* Closes the channel because the process has sent a line that breaks this rule. */
void channel_close_for_bad_line(struct app_process *p, const char *rule, struct slice line);
/* Asks the reaper to send SIGKILL to the process. */
void channel_kill_process(struct app_process *p);
/* Kills a process that has outlived the grace time of channel_close_and_schedule_kill(). */
void channel_kill_overdue_process(struct app_process *p);
/* Reads the reaper's next message only if it reports a SIGTSTP, and returns whether it did. */
bool channel_read_tstp(const struct app_process *p);
/* Reads the reaper's answer. Returns true if the process and all its children have ended. */
bool channel_read_exit_status(struct app_process *p);
/* The resident memory of the process in bytes; 0 if it is not known. */
uint64_t channel_resident_bytes(const struct app_process *p);

/* ---- app_tokens.c: the jobs that a process has to answer ---- */

/* Returns the process's run with this token, or NULL. */
struct app_run *token_find_run(const struct app_process *p, struct slice token);
/* If the process has start marks, gives the run a cell, and adds that to the job's line at the end
 * of `out`. Returns 0 or the buffer's error. */
int token_add_cell_to_line(struct app_run *r, struct app_process *p);
/* Returns true if the process will never start the job. Its cell is then kept in `withdrawn`. */
bool token_withdraw(struct app_run *r, const char *token);
/* Handles the answer for a withdrawn job. Returns false if no such job has this token. */
bool token_forget_withdrawn(struct app_process *p, struct slice token);

/* ---- app_suspects.c: what the worker learns from a crash ---- */

/* Remembers the jobs of a process that has ended. `has_culprit`: its only job is blamed. */
void suspects_add_jobs_of(const struct app_process *p, bool has_culprit);
/* Clears a job that its process has answered. */
void suspects_forget(struct app *a, const struct job *job);
/* Updates `room` for a process that has ended. Call this while it still has its runs. */
void suspects_update_room(const struct app_process *p);
/* Whether an extra process exists, even if it is starting or ending. */
bool suspects_have_extra_process(const struct app *a);
/* How many extra processes may run now. If none may, suspects run in an empty main process. */
uint32_t suspects_max_extra_processes(const struct app *a);

/* ---- app_run.c: a job from its line to its outcome ---- */

/* Adds the job to the finished ones, which the session collects. A job without an outcome is
 * released. */
void app_add_finished_job(struct app *a, struct job *job);
/* Creates the run of a job that was just claimed. Without memory, releases the job and returns
 * NULL. */
struct app_run *run_new(struct app *a, struct job *job);
void run_free(struct app_run *r);
/* Whether an extra process can be expected to load well within the job's time limit. */
bool run_can_await_extra_process(const struct app *a, const struct job *job);
/* Lets a suspect wait for a process. */
void run_queue_as_suspect(struct app *a, struct app_run *r, uint32_t group_size);
/* Queues the job's line for the process. If the job cannot begin, its run is ended and freed. */
void run_start(struct app_run *r, struct app_process *p);
/* Returns a job that no process has started to the broker, and frees its run. */
void run_release_unstarted(struct app *a, struct app_run *r);
/* Tells the process to stop the job, whose `stop` must be set. A job that still waits for a process
 * is released instead. */
void run_send_stop(struct app *a, struct app_run *r);
/* Returns the job to the broker and frees its run, unless its process may have started it. */
void run_withdraw_if_unstarted(struct app_run *r);
/* Stops the job if it has a checkpoint, from which it can continue elsewhere. */
void run_stop_if_checkpointed(struct app *a, struct app_run *r);
/* Handles a line after the hello. Returns what the process asks for itself in it. */
struct process_request runs_on_line(struct app_process *p, struct slice line);
/* Stops jobs that have reached a time limit, and ends processes with one that does not stop. */
void runs_enforce_deadlines(struct app *a);
/* Ends the process if all of its jobs are stuck. */
void runs_end_process_if_all_stuck(struct app_process *p);
/* Ends all jobs of a process that has ended. */
void runs_finish_after_process_exit(struct app_process *p);

/* ---- app_parent.c: the process of --app-fd ---- */

/* Sets `parent`. Returns 0, or an error, which `why` may explain. */
int parent_adopt(struct app *a, char *why, size_t why_size);
/* Applies the "slots" of this line. */
void parent_set_slots(struct app *a, uint32_t slots, struct slice line);
/* Tells the parent that its answer is on the broker's disk. */
void parent_report_stored(struct app *a, uint64_t id, uint32_t run);
/* Ends the worker. The parent's open jobs are never finished, so the broker counts them as lost. */
void parent_on_channel_closed(struct app *a);

/* ---- app_signals.c: SIGTSTP and SIGTERM, for a hello with "signals" ---- */

/* Starts watching for SIGTSTP, which keeps its default effect until a hello asks for it. Returns 0
 * or MUSTER_EIO. */
int quiet_watch_tstp(struct app *a);
/* Quiets the worker if its application wants that. Before the first hello, this is provisional. */
void quiet_begin(struct app *a, enum app_quiet cause);
void quiet_on_hello(struct app *a);
/* The process has sent {"quiet":true}. */
void quiet_on_request(struct app_process *p);
/* The process is shutting down or has crashed. */
void quiet_on_leave(const struct app_process *p);
void quiet_handle_events(struct app *a);
/* Resumes the processes that a recent SIGTSTP may have suspended. */
void quiet_resume_suspended(struct app *a);
/* Tells the process that this is a shutdown, and starts the timeout for its jobs. Call this before
 * process_retire(), so that the handler of SIGTERM runs before any hook. */
void shutdown_begin(struct app_process *p);
void shutdown_stop_overdue_jobs(struct app_process *p);

/* ---- app_withdraw.c: taking jobs back from a blocked process ---- */

void withdraw_on_first_hello(struct app_process *p, const struct app_hello *hello);
void withdraw_on_pong(struct app_process *p);
/* Pings the process, or withdraws its jobs if its pong is overdue. Call this once a second. */
void withdraw_check(struct app_process *p);

/* ---- app_processes.c: starting and replacing processes ---- */

/* Reads from all processes that have events, and removes those that have ended. */
void processes_handle_events(struct app *a);
/* Starts, replaces and ends processes as needed, and writes their pending output. */
void processes_maintain(struct app *a);
/* Whether a process for suspects is idle, is starting, or is about to be started. */
bool processes_can_serve_suspects_soon(const struct app *a);
/* Returns when processes_maintain() next has something to do. */
uint64_t processes_next_due_us(const struct app *a);
/* Gives the process no more jobs, and ends it after its last one. */
void process_retire(struct app_process *p);

/* ---- app_unresponsive.c: processes that do not read their jobs ---- */

/* Updates `unresponsive` of the app and of each process, if that is due. */
void unresponsive_check(struct app *a);
uint64_t unresponsive_next_due_us(const struct app *a);

/* ---- app_dispatch.c: which job goes to which process ---- */

/* Gives waiting suspects and queued jobs to the processes that have room. */
void dispatch_jobs(struct app *a);
/* Returns how many jobs the processes can hold now. */
uint32_t dispatch_capacity(const struct app *a);

#endif
