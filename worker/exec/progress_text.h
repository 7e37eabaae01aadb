/* progress_text.h: reads progress reports, as text or as a value. If one is wrong, returns the rule
 * that it breaks, for people; otherwise NULL. */
#ifndef WORKER_EXEC_PROGRESS_TEXT_H
#define WORKER_EXEC_PROGRESS_TEXT_H

#include "worker/lib/handler/report.h"

/* Removes the first word from the text, with the spaces around it, and returns it. */
struct slice progress_word(struct slice *text);
/* "420/1000", "420", "42%" or "42.5%", followed by text. */
const char *progress_of_text(struct slice text, struct progress *ret);
/* {"done": 420, "total": 1000, "text": "..."} or {"percent": 42.5}, as msgpack. In both
 * forms, `done` is a count if the total is missing. */
const char *progress_of_value(struct slice value, struct progress *ret);

#endif
