/* loop.h: the broker's main thread: reads messages, steps the core, and carries out its actions. */
#ifndef BROKER_RUN_LOOP_H
#define BROKER_RUN_LOOP_H

#include "broker/run/broker.h"

/* Runs until a signal arrives on b->signal_fd (a signalfd) or something fails, and returns the exit
 * status. The core must have processed EV_BOOT. */
int loop_run(struct broker *b);
/* Sets the event's times, steps the core and carries out its actions. */
void loop_step(struct broker *b, struct event *event);
/* Tells the core which events are needed. */
void loop_watch(struct broker *b);

#endif
