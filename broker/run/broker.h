/* broker.h: the state of a running broker, for the files in this folder. It belongs to one thread;
 * the store and a backup have threads of their own. */
#ifndef BROKER_RUN_BROKER_H
#define BROKER_RUN_BROKER_H

#include "broker/core/core.h"
#include "broker/net/feed.h"
#include "broker/net/router.h"
#include "broker/run/config/config.h"
#include "broker/run/connections.h"
#include "broker/run/in/translate.h"
#include "broker/run/out/jobs_frame.h"
#include "broker/run/pg/outage.h"
#include "broker/run/pg/standby_watch.h"
#include "broker/run/slow_store.h"
#include "broker/run/store_thread.h"
#include "broker/store/serving_lease.h"
#include "proto/conn/curve.h"

#define HANDSHAKES_PER_TURN 64

/* Number of refused frames by error; error numbers are -1, -2, ... */
#define REFUSAL_COUNT 64

struct broker {
    const struct config *config;
    struct core *core;
    struct router *sides[SIDE_COUNT]; /* backend and frontend */
    struct connections connections;
    struct feed *feed;
    struct store_thread *store;
    struct backup_task *backup;
    struct intake *intake;       /* of jobs from SQL; NULL: there is none */
    struct sql_views *sql_views; /* sql_views.h; may be NULL */
    uint64_t epoch;
    struct serving serving; /* whether this broker serves; others may share the store */
    struct outage outage;
    struct slow_store slow_store;
    struct standby_watch standby_watch;
    uint64_t waited_ms; /* for the database, since the core's last step */
    int signal_fd;

    struct curve_identity identity; /* its own key, if keys are used */
    struct keyring *keys;           /* accepted keys; NULL: everybody may connect */
    struct zap *zap;
    bool reload_wanted;     /* of the keys, at the beginning of the next turn */
    uint64_t feed_retry_ms; /* when to try to bind the feed again, if it is not bound */
    struct quota strangers; /* audit log lines about peers with unknown keys */

    /* of this turn */
    uint64_t now_ms;  /* monotonic */
    uint64_t wall_ms; /* Unix */

    struct sender from; /* of the current message */
    struct translator translator;
    struct refusal refusal;
    struct jobs_frame jobs;
    struct buf frame, body; /* for encoding, reused */

    uint64_t started_ms, second_ms; /* when it started; when it last sent the beat */
    uint64_t peers_ms;              /* when `peers` was counted */
    uint64_t peers;                 /* approximate number of sessions on both sides */
    uint64_t refused[SIDE_COUNT][REFUSAL_COUNT];
    uint64_t put_off[REFUSAL_COUNT]; /* SUBMITs answered with BUSY, by reason */
    uint64_t evicted;                /* finished jobs deleted early to make room */
    struct drop_report *drops;       /* drops.h */
    struct fence *fence;             /* fence.h */

    uint64_t inbox_looked_ms; /* health_report.h */
    bool inbox_late;          /* the log has said that jobs from SQL wait too long */

    struct history_cut history_cut; /* as of the last commit */
    uint64_t cut_logged_ms;         /* the `at_ms` of the last one in the log */

    struct quota schedule_lines; /* of the log */

    uint64_t data_inode;                                         /* resources.h; 0: not known yet */
    uint64_t wal_inode;                                          /* resources.h; 0: none in use */
    uint64_t looked_ms, counted_ms, max_descriptors, max_memory; /* resources.h */
    bool full; /* descriptors are running out, so nobody new may connect */

    int exit_code;    /* EXIT_NOT_YET while it runs */
    bool damaged;     /* a backup has found a damaged record */
    bool stopping;    /* nothing new is read */
    int stop_status;  /* exit status after it has stopped */
    uint64_t stop_ms; /* when it ends at the latest */
    /* It hands over when the peer that asked for it says goodbye: until then that may not have read
     * the answer, and libzmq drops what has arrived when the connection ends. */
    route_t handover_route;
    uint64_t handover_ms; /* at the latest; UINT64_MAX: nobody has asked */
};

#define STORE_ENDS_MS 5000 /* so long it waits for its database when the broker ends */

#define EXIT_STOPPED 0
#define EXIT_STORE   1
#define EXIT_USAGE   2
#define EXIT_DATA    3
#define EXIT_BIND    4
#define EXIT_NOT_YET (-1)
/* not an exit status: start again as a standby */
#define EXIT_HANDOVER (-2)

/* Sets `now_ms` and `wall_ms`. */
void broker_read_clocks(struct broker *b);
/* Reads nothing new, finishes what was read, and then ends with this exit status. */
void broker_begin_shutdown(struct broker *b, int status);
/* SIGHUP asks for a reload in the next turn; other signals stop the broker. */
void broker_handle_signals(struct broker *b);
/* If the store has failed, logs why, and ends the broker after this turn. */
void broker_stop_if_store_failed(struct broker *b);
/* Appends to the reason for an error of the store what to do about damage. A damaged copy of
 * PostgreSQL's data needs nothing. */
void broker_add_salvage_advice(const struct config *c, int error, char *why, size_t why_size);

#endif
