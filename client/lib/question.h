/* question.h: a request to one broker or several, and their combined answer. The public functions
 * wait for it; others can be called back. */
#ifndef CLIENT_LIB_QUESTION_H
#define CLIENT_LIB_QUESTION_H

#include "client/lib/merge.h"

enum ask_whom {
    ASK_ANY,       /* the first that is connected */
    ASK_ROUTE,     /* `route` */
    ASK_FROM,      /* the same, or the next one if another leads to the same broker */
    ASK_SHARD,     /* the one whose jobs' ids end in the byte `route` */
    ASK_LOWEST,    /* the one with the lowest shard, which has all groups and batches */
    ASK_CONNECTED, /* all that are connected, or the first that will be */
    ASK_EVERYBODY,
    ASK_OWNERS /* of `ids`: the message's ids are filled in for each */
};

/* A question. What it points to must stay valid until question_new() returns. */
struct ask {
    struct msg request;
    enum ask_whom whom;
    size_t route;
    uint64_t patience_ms; /* of a reply that the broker holds; 0: as usual */
    struct merge how;     /* of several replies */
    const uint64_t *ids;
    size_t id_count;
};

struct muster_filter;

/* Each returns the request that the function of the same name in muster/client.h sends. `hold_ms`
 * is 1 to REPLY_HOLD_MS. */
struct ask ask_get(const uint64_t *ids, size_t count);
struct ask ask_wait(const uint64_t *ids, size_t count, uint64_t hold_ms);
struct ask ask_cancel(const uint64_t *ids, size_t count);
struct ask ask_parked(enum muster_parked_action action, const uint64_t *ids, size_t count);
/* Finished jobs, only of the queues `within`; NULL: of all. */
struct ask ask_delete(const uint64_t *ids, size_t count, const struct access *within);
/* A STEPS, STEP or SIGNAL, for the broker of its job. `within` is as above. */
struct ask ask_steps(const struct msg *request, const struct access *within);
/* `filter` and `search` NULL: none. `before`: newest first, of ids below this one (UINT64_MAX:
 * all); 0: by rising id. */
struct ask ask_list(const struct muster_filter *filter, const struct client_search *search,
                    uint64_t before);
struct ask ask_parked_all(enum muster_parked_action action, const struct muster_filter *filter);
/* `before` as for muster_cancel_all(); ask_cancelled() makes the slice's reply say where to go on.
 */
struct ask ask_cancel_all(const struct muster_filter *filter, const muster_reply_t *before);
void ask_cancelled(muster_client_t *client, const struct ask *a, muster_reply_t *reply);
/* If the broker of an ask_cancel_all() has not answered, redirects it to the next one, if any. */
bool ask_redirect_to_next(muster_client_t *client, struct ask *a, int error,
                          const muster_reply_t *reply);
/* Limits a LIST, or a CANCEL or PARKED by filter, to the members of a batch; a * at the end of the
 * name matches any rest. NULL changes nothing. */
void ask_only_batch(struct ask *a, const char *name);
/* While the reply has `more`, continue after its `after_name`. A page may be empty even then. */
struct ask ask_batches(const struct msg_batches *filter);
struct ask ask_batch_results(const char *name, uint64_t after, uint32_t limit);
/* Returns the route to ask after that of an ASK_FROM; SIZE_MAX: none. */
size_t question_next_route(muster_client_t *handle, size_t asked);
struct ask ask_log(const struct log_place *place);
struct ask ask_pause(const char *queue, bool paused);
/* Follows an ask_pause() whose reply is `partial`, for the brokers that do not know the queue yet.
 * `error` is that of the first. */
struct ask ask_pause_rest(const char *queue, int error);
struct ask ask_queues(void);
struct ask ask_workers(void);
/* As `muster workers drain` and `resume`. */
struct ask ask_drain(const char *worker, bool drained);
struct ask ask_stats(void);
/* Any message, for the first broker, which has the schedules. */
struct ask ask_first(const struct msg *request);

/* Asks, and waits for the answer. *ret_reply is NULL until there is one. */
int question_ask(muster_client_t *client, const struct ask *a, uint64_t timeout_ms,
                 muster_reply_t **ret_reply) MUSTER_MUSTCHECK;

/* A question that was sent and not yet answered. */
struct question;

/* Sends it without waiting; ASK_CONNECTED are the brokers that are connected now. 0, MUSTER_EINVAL,
 * MUSTER_ECLOSED, MUSTER_ENOMEM. client_begin() before. `on_answer`: see below; NULL for
 * question_finish(). */
typedef void question_fn(void *user, int error, muster_reply_t *reply);
int question_new(struct client *c, const struct ask *a, question_fn *on_answer, void *user,
                 struct question **ret) MUSTER_MUSTCHECK;
/* Waits for the answer until then, and ends the question: as call_collect(). */
int question_finish(struct question *q, uint64_t until_ms, muster_reply_t **ret_reply);
/* All replies are there. Locked, in the handle's thread. */
void question_on_reply(struct question *q);
/* Runs on_answer of the next one that is answered, in muster_client_process(); false: none is. */
bool question_run_next_callback(struct client *c);

/* For callers with their own event loop: `on_answer` runs once, in muster_client_process(), and
 * owns the reply, which may be NULL. client_stop_asking() ends the question earlier and returns why
 * there is no answer. */
int client_ask_async(muster_client_t *client, const struct ask *a, question_fn *on_answer,
                     void *user, struct question **ret) MUSTER_MUSTCHECK;
int client_stop_asking(muster_client_t *client, struct question *q);
/* The same, but sets *ret_part if it is wanted and there is a `partial` reply. */
int client_stop_asking_partial(muster_client_t *client, struct question *q,
                               muster_reply_t **ret_part);
/* Whether it was sent to a broker that has not answered, and so may yet be carried out. */
bool question_is_in_doubt(const struct question *q);

#endif
