/* options.h: muster-alerts' settings from flags and variables. */
#ifndef CLIENT_ALERTS_OPTIONS_H
#define CLIENT_ALERTS_OPTIONS_H

#include "proto/conn/endpoints.h"

/* The type of each field depends on its kind in options.def. NULL: none. */
struct options {
    enum { TASK_RUN, TASK_CHECK, TASK_TEST } task;
    const char *file, *rule;  /* borrowed from the command line */
    struct endpoints brokers; /* none: the library's default */
    char *key, *server_key;
    char *page;    /* address of muster web, for links */
    char *data;    /* directory for the state file */
    char *metrics; /* file for metrics */
    uint64_t timeout_ms;
};

/* After an error, prints it and exits with status 2. Exits with 0 after --help and --version. */
void options_read(int argc, char **argv, struct options *ret);
void options_fini(struct options *o);

#endif
