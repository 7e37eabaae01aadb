/* question.h: a request to one broker or several, and their combined answer. The public functions
 * wait for the answer; programs with an event loop can have a callback instead. */
#ifndef CLIENT_LIB_QUESTION_H
#define CLIENT_LIB_QUESTION_H

#include "client/lib/merge.h"
#include "client/lib/timeouts/deadline.h"

enum ask_whom {
    ASK_ANY,       /* the first broker that is connected */
    ASK_ROUTE,     /* the broker with the index `route` */
    ASK_FROM,      /* as ASK_ROUTE, but skips routes that lead to the same broker as another */
    ASK_SHARD,     /* the broker of the shard `route`, which is the last byte of its jobs' IDs */
    ASK_LOWEST,    /* the broker with the lowest shard, which has all groups and batches */
    ASK_CONNECTED, /* all connected brokers or, if there is none, the first that connects */
    ASK_EVERYBODY,
    ASK_OWNERS /* the brokers that own `ids`; each gets only its own IDs */
};

/* Describes a request and which brokers get it. What it points to must stay valid until
 * question_send() returns. */
struct ask {
    struct msg request;
    enum ask_whom whom;
    size_t route;
    uint64_t patience_ms; /* how long the broker may hold back its reply; 0 means the usual time */
    struct merge how;     /* how several replies are merged */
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
/* Builds a DELETE of finished jobs. `within` limits it to jobs of those queues; NULL allows all. */
struct ask ask_delete(const uint64_t *ids, size_t count, const struct access *within);
/* Addresses a STEPS, STEP or SIGNAL to the broker of its job. `within` is as for ask_delete(). */
struct ask ask_steps(const struct msg *request, const struct access *within);
/* Builds a LIST; `filter` and `search` may be NULL. If `before` is 0, jobs come by rising ID.
 * Otherwise they come newest first, from below that ID; UINT64_MAX means all. */
struct ask ask_list(const struct muster_filter *filter, const struct client_search *search,
                    uint64_t before);
/* Builds a LIST that counts the jobs, up to `most` at each broker. The reply's body is {count}.
 * With `more`, a broker has stopped early. */
struct ask ask_count(const struct muster_filter *filter, const struct client_search *search,
                     uint64_t before, uint64_t most);
/* Asks for only the start of values above `bytes` in the jobs of the reply; 0: for whole values. */
void ask_preview(struct ask *a, uint32_t bytes);
struct ask ask_parked_all(enum muster_parked_action action, const struct muster_filter *filter);
/* Builds one step of a cancel by filter. `before` is the reply to the previous step, as for
 * muster_cancel_all(). ask_cancelled() notes in a step's reply where the next step continues. */
struct ask ask_cancel_all(const struct muster_filter *filter, const muster_reply_t *before);
void ask_cancelled(muster_client_t *client, const struct ask *a, muster_reply_t *reply);
/* Redirects an ask_cancel_all() to the next broker if its own broker has not answered. Returns
 * whether the request should be sent again. */
bool ask_fail_over_to_next_broker(muster_client_t *client, struct ask *a, int error,
                                  const muster_reply_t *reply);
/* Limits a LIST, or a CANCEL or PARKED by filter, to the members of a batch; a * at the end of the
 * name matches any rest. NULL changes nothing. */
void ask_only_batch(struct ask *a, const char *name);
/* Builds the request for a page of batches. While the reply has `more`, ask again from its
 * `after_name`, even if the page was empty. */
struct ask ask_batches(const struct msg_batches *filter);
struct ask ask_batch_results(const char *name, uint64_t after, uint32_t limit);
/* Returns the route that follows the one to which an ASK_FROM went, or SIZE_MAX if there is
 * none. */
size_t question_next_route(muster_client_t *handle, size_t asked);
struct ask ask_log(const struct log_place *place);
struct ask ask_pause(const char *queue, bool paused);
/* Builds the second request after an ask_pause() whose reply is `partial`. It is for the brokers
 * that do not know the queue yet. `error` is the result of the first request. */
struct ask ask_pause_rest(const char *queue, int error);
/* Send it with `dry_run` first, so that no broker deletes its part while another refuses. */
struct ask ask_queue_delete(const char *queue, bool dry_run);
struct ask ask_queues(void);
/* Asks each broker for its `most` busiest kinds, 1 to KINDS_PER_REPLY. `within` limits them to
 * those queues, and `kind` to that one; NULL allows all. */
struct ask ask_kinds(uint32_t most, const struct access *within, const char *kind);
struct ask ask_workers(void);
/* Builds the request of `muster workers drain` or, if `drained` is false, of `muster workers
 * resume`. */
struct ask ask_drain(const char *worker, bool drained);
struct ask ask_stats(void);
/* Addresses any request to the first broker, which has the schedules. */
struct ask ask_first(const struct msg *request);

/* Sends the request, and waits for the answer. *ret_reply is NULL if no broker has replied;
 * otherwise the caller destroys it. */
int question_ask(muster_client_t *client, const struct ask *a, uint64_t timeout_ms,
                 muster_reply_t **ret_reply) MUSTER_MUSTCHECK;

/* A question that was sent and not yet answered. */
struct question;

/* Sends the request without waiting; call client_begin() first. `on_answer` is as for
 * client_ask_async(), or NULL if the caller will use question_collect_and_free(). Returns 0,
 * MUSTER_EINVAL, MUSTER_ECLOSED or MUSTER_ENOMEM. */
typedef void question_fn(void *user, int error, muster_reply_t *reply);
int question_send(struct client *c, const struct ask *a, question_fn *on_answer, void *user,
                  struct question **ret) MUSTER_MUSTCHECK;
/* Waits for the answer until the deadline, and frees the question. The results are as for
 * call_collect(). */
int question_collect_and_free(struct question *q, struct deadline deadline,
                              muster_reply_t **ret_reply);
/* Counts one call as answered, and queues the question's callback after the last. Call with the
 * handle's lock held. */
void question_count_down_and_notify(struct question *q);
/* Runs the callback of the next answered question, for muster_client_process(). Returns false if no
 * question is waiting for that. */
bool question_run_next_callback(struct client *c);

/* For callers with their own event loop: `on_answer` runs once, in muster_client_process(), and
 * owns the reply, which may be NULL. client_stop_asking() ends the question earlier and returns why
 * there is no answer. */
int client_ask_async(muster_client_t *client, const struct ask *a, question_fn *on_answer,
                     void *user, struct question **ret) MUSTER_MUSTCHECK;
int client_stop_asking(muster_client_t *client, struct question *q);
/* Like client_stop_asking(), but hands over a `partial` reply, if there is one and `ret_part` is
 * not NULL. */
int client_stop_asking_keep_partial(muster_client_t *client, struct question *q,
                                    muster_reply_t **ret_part);
/* Whether the question was sent to a broker that has not answered, and so may yet be carried
 * out. */
bool question_has_sent_unanswered_call(const struct question *q);

#endif
