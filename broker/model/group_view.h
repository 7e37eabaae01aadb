/* group_view.h: what people see of a group. */
#ifndef BROKER_MODEL_GROUP_VIEW_H
#define BROKER_MODEL_GROUP_VIEW_H

#include "broker/model/group.h"
#include "broker/model/job.h"

/* Times are Unix ms. */
struct group_view {
    struct slice name;
    struct group_state state; /* a hold that is over is 0 */
    struct limit limit;       /* in force */
    /* Only for the group of a blocked job: */
    struct job_head first;        /* its owner, or else the first in its line */
    struct group_verdict verdict; /* what that one waits for; GROUP_OWNED: it is not in the line */
};

/* Whether a filter for the group `wanted` (empty: any, or none) includes the jobs of `group`. */
static inline bool group_selects(struct slice wanted, struct slice group)
{
    return wanted.len == 0 || slice_eq(wanted, group);
}

#endif
