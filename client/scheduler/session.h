/* session.h: the scheduler's communication with its broker, in one thread and with one client.
 *
 * A client handle maintains the connection in its own thread, and can have any number of open
 * requests. So one SCHEDULES is always open, which the broker holds until something changes, while
 * FIREs and other requests are sent. An eventfd signals answers, and a single poll() waits for
 * that, for signals, and for the next nominal time.
 *
 * The time is the broker's: every answer contains it, and the monotonic clock advances it until the
 * next one. This process's own wall clock is only used for the log. */
#ifndef CLIENT_SCHEDULER_SESSION_H
#define CLIENT_SCHEDULER_SESSION_H

#include "client/lib/client.h"
#include "client/scheduler/agenda.h"

#define SESSION_FIRES       4 /* maximum number of FIREs at the same time */
#define SESSION_NOTICES     16
#define SESSION_NOTICE_TEXT 1024

struct session {
    muster_client_t *client; /* borrowed, like the next three */
    const char *broker;      /* its name for people */
    const char *source;      /* for notices; NULL: that of each schedule */
    int signal_fd;           /* SIGTERM, SIGINT: stop; SIGHUP: reload */
    int answer_fd;
    struct agenda agenda;

    bool stop, reload; /* signals have arrived */
    int failed;        /* the broker refuses this client permanently */

    bool clock_known;
    int64_t clock_ahead_us; /* the broker's clock minus ours (monotonic) */

    struct call *poll;
    bool poll_fresh;     /* sent after session_sync() */
    uint64_t poll_at_ms; /* not before (monotonic) */
    bool poll_held;      /* the broker was asked to answer later */
    uint64_t poll_sent_ms;
    bool read_again; /* the next one requests everything */
    uint64_t epoch, after;
    uint64_t since; /* if reading takes several answers: what the first one knew; 0: none */
    bool synced;    /* the agenda has everything that the broker had at the last session_sync() */
    bool renewed;   /* the broker has restarted since; reset by whoever reads it */

    bool force;    /* set by the caller: its first file counts as the newest */
    bool has_file; /* the broker knows which file this scheduler has: `file`, its hash */
    uint64_t file;
    bool in_force;  /* the broker has accepted it */
    bool unrelated; /* it is held back, because it may be another team's */
    bool outdated;  /* another scheduler has an old copy */

    bool firing; /* set by the caller: send what is due */
    struct flight {
        struct call *call; /* NULL: free */
        struct agenda_fire fire;
    } flights[SESSION_FIRES];

    struct call *notice;
    struct {
        char source[NAME_MAX_BYTES + 1];
        char text[SESSION_NOTICE_TEXT + 1];
    } notices[SESSION_NOTICES];
    size_t notice_count;

    uint64_t begun_ms;
    bool connected, away_told;
    char trouble[65]; /* the last error that the broker returned, to report it only once */
};

/* 0, or MUSTER_EIO, MUSTER_ENOMEM. */
int session_init(struct session *s, muster_client_t *client, int signal_fd, struct zones *zones);
void session_fini(struct session *s);

/* One turn: sends what is due, waits for the next event, but not beyond that time (monotonic ms),
 * and handles it. */
void session_turn(struct session *s, uint64_t until_ms);
/* Sends a request, and takes turns until there is an answer, however long that takes; if the broker
 * is down, it waits. Returns 0; MUSTER_ECLOSED after a signal to stop; or the answer's error. If
 * there is an answer, it is in *ret_reply, which the caller frees. `waiting` (or NULL) is logged if
 * a connected broker takes long. */
int session_ask(struct session *s, struct msg *request, const char *waiting,
                muster_reply_t **ret_reply) MUSTER_MUSTCHECK;
/* Continues until the agenda has everything that is at the broker now. Returns 0, MUSTER_ECLOSED or
 * s->failed. */
int session_sync(struct session *s) MUSTER_MUSTCHECK;
/* Makes the next poll return all schedules again, including known ones. */
void session_read_again(struct session *s);
/* Reports something to people who watch the broker, when that is possible. If there are too many at
 * once, some are dropped. `source` NULL: the session's. */
void session_notice(struct session *s, const char *source, const char *text);
/* Waits briefly for pending requests. */
void session_finish(struct session *s);

#endif
