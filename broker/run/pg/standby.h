/* standby.h: with PostgreSQL, a broker may have to wait before it serves: for another broker to
 * stop, or for the database. Meanwhile it has nothing to finish. */
#ifndef BROKER_RUN_PG_STANDBY_H
#define BROKER_RUN_PG_STANDBY_H

#include <pthread.h>

#include "broker/run/broker.h"

/* A thread that handles signals while the main thread waits: SIGTERM and SIGINT end the process at
 * once. It also gives signs of life, and logs problems with the database. */
struct standby {
    struct broker *broker;
    int stop_fd;
    pthread_t thread;
};

int standby_start_signal_thread(struct standby *s, struct broker *b) MUSTER_MUSTCHECK;
void standby_stop_signal_thread(struct standby *s);

#endif
