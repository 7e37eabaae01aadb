/* sql_views.h: keeps the views muster.jobs and muster.runs in PostgreSQL up to date. The loop notes
 * which jobs change, and asks the core for them from time to time, as a client would; a thread
 * writes the answers. Nothing else waits for it. */
#ifndef BROKER_RUN_PG_SQL_VIEWS_H
#define BROKER_RUN_PG_SQL_VIEWS_H

#include "broker/run/broker.h"

struct sql_views;

/* Starts the writer thread; call this only if the setting sql-views is not 0. Returns 0,
 * MUSTER_ENOMEM or MUSTER_EIO. */
int sql_views_start(struct sql_views **ret, const struct config *config,
                    struct serving *serving) MUSTER_MUSTCHECK;
/* Call it after the loop has ended. */
void sql_views_stop(struct sql_views **sql_views);

/* The other functions accept NULL, which means that there are no such views. */

/* Returns the topics whose events the views need, as bits of enum topic. */
uint32_t sql_views_watched_topics(const struct sql_views *s);
/* Records that the event's job has changed. */
void sql_views_on_event(struct sql_views *s, const struct action *event, uint64_t wall_ms);
/* These two record changes that cause no events: checkpoints and deletions (`ids` is a COL64), and
 * orders about jobs. */
void sql_views_mark_changed(struct sql_views *s, struct slice ids, uint64_t wall_ms);
void sql_views_record_order_changes(struct sql_views *s, const struct job_view *views,
                                    uint32_t count, uint64_t wall_ms);
/* Processes the core's answer to sql_views_next_query(). The jobs are in b->body. */
void sql_views_on_answer(struct broker *b, const struct action *a);

/* Returns a descriptor that is readable when a page has been written; -1 if there are no views. */
int sql_views_fd(const struct sql_views *s);
uint64_t sql_views_deadline(const struct sql_views *s);
/* Call once per turn; sql_views_watched_topics() may change. Returns true if a query is due. */
bool sql_views_poll_query_due(struct broker *b);
/* Returns the event that asks the core for the next page of jobs. `s` must not be NULL. */
struct event sql_views_next_query(struct sql_views *s);

#endif
