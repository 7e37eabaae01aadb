/* backup_task.h: the backup that may be running, its thread, and the clients that wait for it. */
#ifndef BROKER_RUN_IN_BACKUP_TASK_H
#define BROKER_RUN_IN_BACKUP_TASK_H

#include "broker/core/action.h"
#include "proto/base/err.h"

struct backup_task;
struct broker;
struct engine;

/* `engine` belongs to the open store, and `data` is its directory; both must outlive the task.
 * Returns MUSTER_ENOMEM or MUSTER_EIO. */
int backup_task_new(struct backup_task **ret, struct engine *engine,
                    const char *data) MUSTER_MUSTCHECK;
/* Cancels a running backup, and waits for its thread. */
void backup_task_free(struct backup_task **task);

/* Readable when the backup is over. */
int backup_task_fd(const struct backup_task *t);
bool backup_task_runs(const struct backup_task *t);
void backup_task_stop(struct backup_task *t);

/* Answers clients that have waited long enough. */
void backup_task_turn(struct broker *b);
uint64_t backup_task_deadline(const struct backup_task *t);

#endif
