/* ends.h: who wants to know when a job ends. An end may be reported before the acknowledgement with
 * the job's ID, because after a reconnect the broker repeats ends, but acknowledges only when the
 * SUBMIT is sent again. Such ends are kept until then. */
#ifndef CLIENT_LIB_ENDS_H
#define CLIENT_LIB_ENDS_H

#include "muster/client.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

/* Called with an end; its texts and bytes are valid only during the call. */
typedef void ends_deliver_fn(void *context, muster_end_fn *on_end, void *user,
                             const struct muster_end *end);

/* An end, followed by its texts and bytes. */
struct end_copy {
    struct list link;
    struct muster_end end;
    muster_end_fn *on_end; /* whoever keeps it sets both, if they are known */
    void *user;
};

struct ends {
    ends_deliver_fn *deliver;
    void *context;
    struct idmap waiting; /* id to struct end_waiter */
    struct end_waiter *spare;
    struct list early; /* struct end_copy */
};

void ends_init(struct ends *e, ends_deliver_fn *deliver, void *context);
void ends_fini(struct ends *e);
/* Reports the end of `id` to on_end once, or at once if it is already known. Returns 0 or
 * MUSTER_ENOMEM. */
int ends_expect(struct ends *e, uint64_t id, muster_end_fn *on_end, void *user);
/* Reports an end. If nobody expects it and `keep` is set, keeps a copy, because the job may still
 * be acknowledged. Returns 0 or MUSTER_ENOMEM. */
int ends_tell(struct ends *e, const struct muster_end *end, bool keep);
/* NULL when out of memory; free it with free(). */
struct end_copy *end_copy_new(const struct muster_end *end);
/* Forgets early ends, because no more acknowledgements are expected. */
void ends_forget_early(struct ends *e);
static inline size_t ends_count(const struct ends *e)
{
    return e->waiting.count;
}

#endif
