/* apply.h: carries out the core's actions. */
#ifndef BROKER_RUN_OUT_APPLY_H
#define BROKER_RUN_OUT_APPLY_H

#include "broker/run/broker.h"

/* One function per action. Those for schedules are in apply_schedules.c. */
#define ACTION(symbol, name) void apply_##name(struct broker *b, const struct action *a);
#include "broker/core/action.def"

/* Carries out all actions of the last core_step. */
void apply_actions(struct broker *b);
/* For the core's options, at level debug: logs what the core ignores, and why. */
void apply_ignored(void *user, const struct ignored *ignored);
/* Answers a refused frame. */
void apply_refusal(struct broker *b, enum side side, route_t route, const struct refusal *refusal);
/* Sends a REPLY with the content of b->body. If `error` is not 0, `text` explains it. */
void apply_reply(struct broker *b, route_t route, uint64_t request, int error, const char *text);
/* The same for an answer without an error. */
void apply_body(struct broker *b, route_t route, uint64_t request, struct msg *reply);

#endif
