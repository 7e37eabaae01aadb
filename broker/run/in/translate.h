/* translate.h: converts decoded messages to events. Everything that a peer may not send is detected
 * here, so that the core only gets valid values. Nothing is copied: an event is borrowed from the
 * frame and the translator until the next one. */
#ifndef BROKER_RUN_IN_TRANSLATE_H
#define BROKER_RUN_IN_TRANSLATE_H

#include "broker/core/action.h"
#include "broker/net/keyring.h"
#include "proto/base/err.h"
#include "proto/settings/access_file.h"
#include "proto/wire/msg.h"

enum side { SIDE_WORKER, SIDE_CLIENT, SIDE_COUNT };

#define WHY_BYTES   256
#define ABOUT_BYTES 256

/* Where a frame came from. */
struct sender {
    enum side side;
    route_t route;
    struct principal *key; /* NULL: it is no longer in the file */
};

struct translator {
    struct msg msg; /* the last one */
    struct op read; /* the question to the store */
    uint32_t max_payload;
    uint64_t key_rate; /* messages a second; 0: no limit */
    uint64_t now_ms;
    struct slice queues[QUEUES_PER_WORKER];
    struct access within; /* `queues` of LIST, SUBMIT or BATCHES */
    struct slice shared[QUEUES_PER_WORKER + PATTERNS_MAX];
    struct access narrowed; /* what `within` shares with the sender's key */
    struct slice kinds[KINDS_PER_WORKER];
    struct detail details[BATCH_JOBS_MAX];
    struct schedule_def defs[SCHEDULES_PER_PUT];
    struct slice names[SCHEDULES_PER_PUT];
    char name[NAME_MAX_BYTES + 1]; /* of a worker, as others see it */
    bool audited;                  /* the last message is an order, which is logged */
    bool by_ids;                   /* and about single jobs, of which there may be many */
    char about[ABOUT_BYTES];       /* a description for the log */
};

/* Decoding has checked the numbers of entries only against messages.def. */
_Static_assert(MAX_hello_queues <= QUEUES_PER_WORKER && MAX_list_queues <= QUEUES_PER_WORKER &&
                   MAX_submit_queues <= QUEUES_PER_WORKER &&
                   MAX_batches_queues <= QUEUES_PER_WORKER,
               "translator.queues is too short");
_Static_assert(MAX_hello_kinds <= KINDS_PER_WORKER, "translator.kinds is too short");
_Static_assert(MAX_results_detail_lengths <= BATCH_JOBS_MAX, "translator.details is too short");
_Static_assert(MAX_schedule_put_lengths <= SCHEDULES_PER_PUT, "translator.defs is too short");
_Static_assert(MAX_schedule_act_names <= SCHEDULES_PER_PUT, "translator.names is too short");

/* The answer to a refused frame. */
struct refusal {
    int error; /* MUSTER_E* */
    enum msg_type type;
    uint64_t request;
    uint64_t number;     /* of a client's SUBMIT, which is answered with BUSY; 0: ERROR */
    char why[WHY_BYTES]; /* with the limit */
};

/* Fills in the event except for its times. Returns 0, or an error with the refusal filled in:
 * MUSTER_EDENIED if the sender's key does not allow it. */
int translate(struct translator *t, const struct sender *from, struct blob *frame,
              struct event *ret, struct refusal *ret_refusal) MUSTER_MUSTCHECK;

/* Decodes and checks a SCHEDULE, from a peer or the store. The slices in *ret are borrowed from it.
 * On an error, `why` (WHY_BYTES) names the field and the rule. */
int schedule_def_read(struct slice bytes, uint32_t max_payload, struct schedule_def *ret,
                      char *why) MUSTER_MUSTCHECK;

#endif
