/* worker_health.h: warnings about workers that are in touch with the broker, but do not work
 * properly. They do not make the broker unhealthy, since restarting it would not help. */
#ifndef BROKER_CORE_INSPECT_WORKER_HEALTH_H
#define BROKER_CORE_INSPECT_WORKER_HEALTH_H

#include <stdbool.h>

#include "proto/base/text/text.h"

struct core;

enum worker_symptom {
    SYMPTOM_RETURNS,
    SYMPTOM_RECONNECTS,
    SYMPTOM_LINK_SLOW,
    SYMPTOM_APP_UNRESPONSIVE,
    SYMPTOM_SET_ASIDE,
    SYMPTOM_COUNT
};

struct worker_warning {
    const char *code;
    char text[NAME_MAX_BYTES + 256];
};

/* Fills in one warning for all workers with the symptom. Returns false if there are none. */
bool core_symptom_summary(const struct core *core, enum worker_symptom symptom,
                          struct worker_warning *ret);
/* The same for the single worker at a cursor of core_worker_next(). */
bool core_worker_warning(const struct core *core, const void *cursor, enum worker_symptom symptom,
                         struct worker_warning *ret);

#endif
