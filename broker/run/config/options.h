/* options.h: the command line of musterd. */
#ifndef BROKER_RUN_CONFIG_OPTIONS_H
#define BROKER_RUN_CONFIG_OPTIONS_H

#include "broker/run/config/config.h"

enum options_verdict {
    OPTIONS_RUN,     /* start with the settings */
    OPTIONS_CHECK,   /* check that it could start with them */
    OPTIONS_VERIFY,  /* check c->data */
    OPTIONS_COMPACT, /* compact the data file in c->data */
    OPTIONS_SALVAGE, /* save what can be read of c->data */
    OPTIONS_RESTORE, /* restore c->restore into c->data */
    OPTIONS_MIGRATE, /* prepare the database of c->store */
    OPTIONS_PROBE,   /* check whether the broker of c->data is alive */
    OPTIONS_DONE,    /* --help, --version or --check-config is done: exit with 0 */
    OPTIONS_WRONG    /* the error has been printed: exit with 2 */
};

/* Reads options, environment and file into `c`. Call config_fini() whatever the result. */
enum options_verdict options_read(struct config *c, int argc, char **argv);

#endif
