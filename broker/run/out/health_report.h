/* health_report.h: writes the broker's health. A reason makes it unhealthy; a warning does not. */
#ifndef BROKER_RUN_OUT_HEALTH_REPORT_H
#define BROKER_RUN_OUT_HEALTH_REPORT_H

#include "broker/core/action.h"
#include "broker/run/pg/intake.h"
#include "proto/wire/map_writer.h"

/* Logs when jobs from SQL begin to wait too long. Call once per turn. */
void warn_if_inbox_late(struct broker *b);
/* Remembers what a commit has reported, and logs a new cut now and then. */
void warn_if_retention_cut(struct broker *b, const struct history_cut *cut);
/* Appends the broker's health as a msgpack map. `queues` are those that the reader may see. */
void health_report_encode(struct buf *out, const struct broker *b,
                          const struct intake_status *intake, const struct queue_view *queues,
                          uint32_t count, bool sees_workers);
/* Adds "warnings" for the worker at a cursor of core_worker_next(), if it has any. */
void health_report_put_worker(struct map_writer *map, const struct core *core, const void *cursor);

#endif
