/* options.h: muster-alerts' settings from flags and variables. */
#ifndef CLIENT_ALERTS_OPTIONS_H
#define CLIENT_ALERTS_OPTIONS_H

#include "proto/conn/endpoints.h"

/* The type of each field depends on its kind in options.def. NULL: none. */
struct options {
    struct endpoints brokers; /* none: the library's default */
    char *key, *server_key;
    char *page;    /* address of muster web, for links */
    char *data;    /* directory for what has been told */
    char *metrics; /* HOST:PORT */
    uint64_t timeout_ms;
};

#endif
