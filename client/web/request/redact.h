/* redact.h: hides secrets in users' data: the values of certain keys are never included in
 * answers. */
#ifndef CLIENT_WEB_REQUEST_REDACT_H
#define CLIENT_WEB_REQUEST_REDACT_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/json/json.h"
#include "proto/model/access.h"

/* The text that is shown in place of a hidden value. */
#define REDACT_TEXT "[hidden]"

/* Sets the keys from the setting `hide` at the start: "password,token", or NULL. The caller keeps
 * ownership. They apply to args, results, checkpoints and JSON in a progress text, at any depth,
 * ignoring case. */
void redact_set_hidden_keys(const char *keys);
/* Like msgpack_to_json(), for jobs, events and anything that contains users' data. */
int redact_to_json(struct slice value, struct buf *out) MUSTER_MUSTCHECK;
/* Like redact_to_json(). For a restricted token, `within` has its queues; otherwise it is NULL.
 * Such a token does not see which job holds a kind, nor what command_scope.h withholds. */
int redact_to_json_for_scope(struct slice value, const struct access *within,
                             struct buf *out) MUSTER_MUSTCHECK;
/* Replaces the values of the hidden keys in `args`, in place. Returns 0 or MUSTER_ENOMEM. */
int redact_args_in_place(json_t *args) MUSTER_MUSTCHECK;
/* Returns LIST's id_paths: where args have a framework's own ID for the job, unless that is hidden
 * too. */
const char *redact_visible_id_paths(void);
/* Refuses a msgpack value that has REDACT_TEXT under a hidden key. Such a value was copied from an
 * answer, and a job would take the text for the secret. Returns 0, or MUSTER_EINVAL with `why`. */
int redact_check_input(struct slice value, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
