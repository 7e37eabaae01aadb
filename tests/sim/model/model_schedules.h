/* model_schedules.h: the model of schedules: each one's ledger as it was committed, and up to which
 * time it has verdicts. The model checks that a nominal time has at most one run, that whatever the
 * broker reports is stored, and that no verdict is lost. */
#ifndef TESTS_CORE_MODEL_SCHEDULES_H
#define TESTS_CORE_MODEL_SCHEDULES_H

#include "tests/sim/model/model.h"

struct known_row {
    struct ledger_row row;
    uint8_t ever; /* bits of verdicts that it has had */
};

struct known_schedule {
    uint32_t number;
    char name[32];
    uint8_t overlap;
    int group; /* the number of its name, or NO_NAME */
    bool paused, dropped;
    bool owes_run; /* a run was parked for the next one, which must follow in the same batch */
    uint64_t through_ms;
    struct idmap rows;     /* nominal time -> struct known_row */
    uint32_t row_count;    /* in `rows` */
    uint32_t waiting_rows; /* rows with VERDICT_WAITING */
};

void model_schedules_init(struct model *m);
void model_schedules_fini(struct model *m);
struct known_schedule *model_find_schedule(const struct model *m, uint32_t number);

/* Call these for operations in the order of their commits. For an OP_SUBMIT, call
 * model_on_fired_verdict_committed() before its job is added to the model, and
 * model_link_job_to_schedule() after. */
void model_on_schedule_committed(struct model *m, const struct op *op);
void model_on_schedule_state_committed(struct model *m, const struct op *op);
void model_on_verdict_committed(struct model *m, const struct op *op);
void model_on_fired_verdict_committed(struct model *m, const struct op *op);
void model_link_job_to_schedule(struct model *m, const struct op *op, struct known_job *j);
/* Notes that a job was parked, or that it is no longer parked. */
void model_set_overlap_by_parking(const struct model *m, struct known_job *j, bool parked);

/* The reply to a FIRE for one of its nominal times. */
struct fire_reply {
    const char *name;
    uint64_t nominal_ms, through_ms;
    uint8_t mode, verdict;
};
void model_check_fire_reply(const struct model *m, const struct fire_reply *told);
void model_check_through_ms(const struct model *m, const char *name, uint64_t through_ms);
/* Checks a reply with the newest rows of a ledger, of which `limit` were requested. `now` says that
 * no ledger has changed since the request, so the page must match exactly. */
void model_check_ledger_reply(const struct model *m, const char *name, const struct op *read,
                              uint32_t limit, bool now);
void model_check_schedule_event(const struct model *m, const struct action *a);
/* Checks that the core's schedules equal the stored ones. Call it when no batch is on its way to
 * the store. */
void model_schedules_compare_with_core(const struct model *m, const struct core *core);
/* Call this after the last operation of a committed batch. */
void model_check_no_run_is_owed(const struct model *m);
void model_check_no_run_waits(const struct model *m);

#endif
