/* fire_message.h: sends nominal times as a FIRE. */
#ifndef CLIENT_SCHEDULER_FIRE_MESSAGE_H
#define CLIENT_SCHEDULER_FIRE_MESSAGE_H

#include "client/lib/client.h"
#include "client/scheduler/agenda.h"

/* `epoch` is that of the SCHEDULES answer with the revisions. Returns the same as client_ask(). */
int fire_message_send(muster_client_t *client, uint64_t epoch, const struct agenda_fire *fire,
                      int done_fd, struct call **ret) MUSTER_MUSTCHECK;

#endif
