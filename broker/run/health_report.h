/* health_report.h: writes the broker's health. A reason makes it unhealthy; a warning does not. */
#ifndef RUN_HEALTH_REPORT_H
#define RUN_HEALTH_REPORT_H

#include "run/intake.h"

/* Appends the map. */
void health_report(struct buf *out, const struct broker *b, const struct intake_status *intake);

#endif
