/* sql_views.h: keeps the views muster.jobs and muster.runs in PostgreSQL up to date. The loop notes
 * which jobs change, and asks the core for them from time to time, as a client would; a thread
 * writes the answers. Nothing else waits for it. */
#ifndef BROKER_RUN_PG_SQL_VIEWS_H
#define BROKER_RUN_PG_SQL_VIEWS_H

#include "broker/run/broker.h"

struct sql_views;

/* For the setting sql-views, unless it is 0. Returns MUSTER_ENOMEM. */
int sql_views_start(struct sql_views **ret, const struct config *config,
                    struct serving *serving) MUSTER_MUSTCHECK;
/* Call it after the loop has ended. */
void sql_views_stop(struct sql_views **sql_views);

/* The other functions accept NULL, which means that there are no such views. */

/* Bits of enum topic: the events that it needs. */
uint32_t sql_views_topics(const struct sql_views *s);
/* An event about a job. */
void sql_views_note(struct sql_views *s, const struct action *event, uint64_t wall_ms);
/* Checkpoints of these jobs (COL64), and orders about jobs, which cause no events. */
void sql_views_note_ids(struct sql_views *s, struct slice ids, uint64_t wall_ms);
void sql_views_note_orders(struct sql_views *s, const struct job_view *views, uint32_t count,
                           uint64_t wall_ms);
/* The answer to its question. The jobs are in b->body. */
void sql_views_answer(struct broker *b, const struct action *a);

/* Readable when a page has been written; -1: never. */
int sql_views_fd(const struct sql_views *s);
uint64_t sql_views_deadline(const struct sql_views *s);
/* Call once per turn; it may change the topics. Returns true if a question is due. */
bool sql_views_turn(struct broker *b);
/* Returns the question that is due, for the core. `s` is not NULL. */
struct event sql_views_question(struct sql_views *s);

#endif
