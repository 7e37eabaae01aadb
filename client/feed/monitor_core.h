/* monitor_core.h: detects missing events of the feed. Pure: messages and time go in, verdicts come
 * out.
 *
 * A round: subscribe to the topics, then to sync.<random>. SYNC says after which turn nothing will
 * be missed. The snapshot, requested after that, says up to which turn it is complete. Events of
 * later turns continue from there. Every message has the turn of the previous one on its topic, and
 * the beat has the last turn of every topic, so missing events are noticed. The subscription to
 * sync.<random> stays: if SYNC comes again, the connection was renewed, and events in between are
 * lost. */
#ifndef CLIENT_FEED_MONITOR_CORE_H
#define CLIENT_FEED_MONITOR_CORE_H

#include "client/feed/topics.h"
#include "proto/base/map.h"
#include "proto/base/rng.h"
#include "proto/wire/msg.h"

/* Minimum time between rounds, plus up to a fifth. It is doubled while they follow each other
 * quickly. */
#define MONITOR_ROUND_MS   500
#define MONITOR_ROUNDS_MS  8000
#define MONITOR_ANSWER_MS  3000 /* time limit for SYNC */
#define MONITOR_SILENCE_MS 5000 /* without a beat for this long, the broker is down */

enum monitor_phase {
    MONITOR_SYNCING, /* SYNC was requested */
    MONITOR_LOADING, /* SYNC has arrived; the snapshot has to be requested */
    MONITOR_LIVE
};

enum monitor_verdict {
    MONITOR_NOTHING,   /* already known, or not wanted */
    MONITOR_TELL,      /* an event to show */
    MONITOR_MISSED,    /* events are missing: start a round when it is due */
    MONITOR_RESTARTED, /* the broker has restarted: the same */
    MONITOR_CUT_OFF,   /* the connection was lost and restored: the same */
    MONITOR_LOAD       /* request the snapshot now */
};

struct monitor_core {
    const struct topics *topics;
    enum monitor_phase phase;
    bool broken; /* a gap was reported: a round is due */
    bool away;   /* silence was reported */
    uint64_t epoch;
    uint64_t since;    /* turn of SYNC: later events were not missed by being late */
    uint64_t shown;    /* turn of the snapshot, which includes events up to it */
    uint64_t checked;  /* turn of the last beat, up to which all topics were complete */
    uint64_t missed;   /* number of missed turns for MONITOR_MISSED */
    uint64_t began_ms; /* start of the last round */
    uint64_t next_ms;  /* earliest start of the next one */
    uint64_t wait_ms;  /* approximate time between the two */
    uint64_t heard_ms;
    struct strmap last; /* topic -> struct monitor_topic: its last turn */
    struct rng rng;
};

void monitor_core_init(struct monitor_core *m, const struct topics *topics, uint64_t seed,
                       uint64_t now_ms);
void monitor_core_fini(struct monitor_core *m);

/* Starts a round, and forgets everything about the feed. This does not reset the silence timer.
 * After opening a new connection, the caller must reset it by setting `heard_ms`. */
void monitor_core_begin(struct monitor_core *m, uint64_t now_ms);
/* SYNC has arrived on the topic of this round. */
enum monitor_verdict monitor_core_sync(struct monitor_core *m, const struct msg_sync *sync,
                                       uint64_t now_ms);
/* The snapshot has arrived. Returns MONITOR_NOTHING if it can be shown, MONITOR_RESTARTED if the
 * broker has restarted since SYNC. */
enum monitor_verdict monitor_core_snapshot(struct monitor_core *m, uint64_t epoch, uint64_t turn);
/* There was no snapshot. */
void monitor_core_snapshot_failed(struct monitor_core *m);
enum monitor_verdict monitor_core_events(struct monitor_core *m, struct slice topic,
                                         const struct msg_events *events, uint64_t now_ms);
enum monitor_verdict monitor_core_beat(struct monitor_core *m, const struct msg_beat *beat,
                                       uint64_t now_ms);

/* Whether to start a round now: after a gap, if SYNC has not arrived, or when the broker is
 * back. */
bool monitor_core_round_due(const struct monitor_core *m, uint64_t now_ms);
/* Returns true once when the broker has been silent for too long. */
bool monitor_core_silent(struct monitor_core *m, uint64_t now_ms);
/* When to call these two functions again. */
uint64_t monitor_core_deadline(const struct monitor_core *m);

#endif
