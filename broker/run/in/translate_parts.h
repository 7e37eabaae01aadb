/* translate_parts.h: shared by the files of translate.c. */
#ifndef BROKER_RUN_IN_TRANSLATE_PARTS_H
#define BROKER_RUN_IN_TRANSLATE_PARTS_H

#include "broker/run/in/translate.h"
#include "proto/base/err.h"
#include "proto/base/text/text.h"

/* A message that is being converted to an event. */
struct translation {
    struct translator *translator;
    const struct msg *msg;
    struct principal *sender;
    struct blob *frame;
    struct event *event;
    char *why; /* WHY_BYTES */
};

/* Writes `why` and returns `error`, which refuses the frame. */
int record_refusal(struct translation *r, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int check_name(struct translation *r, const char *field, struct slice name);

int check_optional_name(struct translation *r, const char *field, struct slice name);
/* The same for a filter that may end in a *. */
int check_name_or_pattern(struct translation *r, const char *field, struct slice pattern);
/* Whether the sender's key includes the queue. */
int check_queue_access(struct translation *r, struct slice queue);
/* Limits the event's rights to those of the sender's queues that match `queues`. */
void narrow_access(struct translation *r, const struct strs *queues);
/* Describes an order for the audit log. */
void set_audit_text(struct translation *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for one about jobs by ID, of which there is at least one. */
void about_ids(struct translation *r, const char *verb, struct slice ids);

#define AT_MAX_MS 253402300799999ull /* the last millisecond of the year 9999 */

#define MSG_OR(message, from, field, absent)                                                       \
    ((from)->has & MSG_BIT(message, field) ? (from)->field : (absent))

/* Checks the job's options in the message, and copies them to *ret. Absent ones have their usual
 * values. */
int parse_submit_options(struct translation *r, const struct msg_submit *m,
                         struct job_request *ret);
int parse_schedule_options(struct translation *r, const struct msg_schedule *m,
                           struct job_request *ret);

/* There are two ways to handle a message that becomes an ASK. Here, `answer` is called when the
 * core has accepted the sender, and answers the action's route and request with apply_body() or
 * apply_reply(), at once or later. Until it returns, the message is in b->translator.msg. */
int set_answer_fn(struct translation *r, answer_fn *answer);
/* The same with an operation before it. The caller fills it in, with slices of the frame or
 * static ones. Then `answer` gets it as a->answer.read, but the message is gone. `read_cost` is the
 * approximate number of rows that the store examines. */
struct op *set_answer_fn_and_op(struct translation *r, answer_fn *answer, enum op_type read,
                                uint64_t read_cost);

/* Each fills in the event for its message, and returns 0 or the result of record_refusal(). */
#define RECEIVED(side, message, take, event, worker, client, monitor, admin, whole, audited)       \
    int take(struct translation *r);
#include "broker/run/in/received.def"

#endif
