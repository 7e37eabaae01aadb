/* inner.h: this folder's functions: schedules and their verdicts. */
#ifndef BROKER_CORE_SCHEDULES_INNER_H
#define BROKER_CORE_SCHEDULES_INNER_H

#include "broker/core/clients/inner.h"

/* ---- schedule_files.c ---- */
void files_boot(struct core *core, const struct boot *boot);
void files_fini(struct core *core);
void files_tick(struct core *core);
/* Whether the sender's file of this source is not the current one, so that it may change
 * nothing. */
bool files_refuse(const struct core *core, route_t route, struct slice source);
/* Whether the sender's file is the current one, and another scheduler runs with an older one. */
bool files_outdated(const struct core *core, route_t route);

/* ---- schedule_list.c ---- */
/* Returns the number of the schedule whose ledger a client requests. False: it may not read it, or
 * there is none, and has been told so. */
bool schedule_named(struct core *core, const struct event *event, struct op *ledger);
void polls_answer(struct core *core);
void polls_tick(struct core *core);
void polls_fini(struct core *core);

/* ---- fire.c ---- */
/* Starts a waiting run, if nothing holds it back any more. */
void fire_waiting(struct core *core, struct schedule *s);
/* The jobs that a run will cancel have been read. */
void fire_found(struct core *core, struct op *op);

/* ---- runs.c ---- */
/* A job of a schedule has ended, durably. */
void run_ended(struct core *core, uint64_t id);
/* Returns 0 or MUSTER_ENOMEM. Runs above SCHEDULE_RUNS_MAX are not considered. */
int run_add(struct core *core, struct schedule *s, uint64_t id);
/* A run has ended, or never existed. Does not start a waiting run. */
void run_drop(struct core *core, struct schedule *s, uint64_t id);
/* The same, but starts the waiting run if there are no others. */
void run_remove(struct core *core, struct schedule *s, uint64_t id);
void runs_forget(struct core *core, struct schedule *s);
/* Copies them into the open batch, for the store. NULL: the core has failed. */
uint64_t *runs_copy(struct core *core, const struct schedule *s);
/* Whether the ledger still has to be searched for the item, and its runs to be read: nothing is
 * cancelled for a time that was already judged. */
bool runs_read_row(struct core *core, struct schedule *s, const struct fire_item *item);
/* Jobs expire only when somebody looks at them, so this checks whether a run that should have
 * expired is in the way. True: the item is judged when that is known and stored. */
bool runs_expire(struct core *core, struct schedule *s, const struct fire_item *item);
/* Cancels all runs, which must be in memory. */
void runs_cancel(struct core *core, struct schedule *s);

#endif
