/* brokers_status.h: for muster's own programs: the state of a handle's brokers, so that they know
 * whether an answer is complete. Endpoints are valid as long as the handle. */
#ifndef CLIENT_LIB_BROKERS_STATUS_H
#define CLIENT_LIB_BROKERS_STATUS_H

#include "muster/client.h"
#include "proto/wire/msg.h"

/* Returns the endpoint of each in turn; NULL: there are no more. */
const char *brokers_endpoint_at(muster_client_t *handle, size_t index);
/* Returns their number, after a new handle with several has had up to a second to connect. */
size_t brokers_count(muster_client_t *handle, uint64_t until_ms);
/* Fills in what that broker says about itself; returns false if it does not answer now. */
bool brokers_get_info(muster_client_t *handle, size_t index, struct muster_broker_info *ret_info);
/* Whether it has recently said that it accepts no clients now. It still answers STATS then. */
bool brokers_is_unready(muster_client_t *handle, size_t index);
/* Asks that broker, and waits. Returns 0 or the REPLY's error. *ret_reply may be NULL; the caller
 * destroys it. */
int brokers_ask(muster_client_t *handle, size_t index, struct msg *request, uint64_t timeout_ms,
                muster_reply_t **ret_reply);

/* Returns the next broker that does not answer, or was left out of an answer, with the reason in
 * `why`, or "" if it is unknown. NULL: there are no more. *cursor starts as 0. */
const char *brokers_next_absent(muster_client_t *handle, size_t *cursor, char *why,
                                size_t why_size);
/* With several brokers, whether that one is away and no other serves its shard. *ret_shard is -1 if
 * it has never answered. */
bool brokers_is_missing(muster_client_t *handle, size_t index, int *ret_shard);
/* With several brokers, returns the one that sent this reply; with one, NULL. */
const char *brokers_reply_endpoint(muster_client_t *handle, const muster_reply_t *reply);
/* With several brokers, returns the first one that answers, and what it says about itself. Returns
 * NULL and changes nothing if there is only one, or none answers. */
const char *brokers_first_connected(muster_client_t *handle, struct muster_broker_info *ret_info);
/* Whether two have the same shard, so that the IDs of their jobs do not show which one has them.
 * Waits up to a second for all to answer. */
bool brokers_find_same_shard(muster_client_t *handle, const char *ret_endpoints[2],
                             uint32_t *ret_shard);
/* Returns a warning about their list at most once per handle, and otherwise NULL. Waits up to
 * wait_ms to learn their shards; if that is too short, a later call may return the warning. */
const char *brokers_list_warning(muster_client_t *handle, uint64_t wait_ms);

#endif
