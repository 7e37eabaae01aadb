/* progress_text.h: parses progress reports, as text or as msgpack. Both parsers return NULL on
 * success, and otherwise the rule that the report breaks, for people. */
#ifndef WORKER_JOB_IO_PROGRESS_TEXT_H
#define WORKER_JOB_IO_PROGRESS_TEXT_H

#include "worker/lib/handler/report.h"

/* Removes the first word from the text, with the spaces around it, and returns it. */
struct slice progress_next_word(struct slice *text);
/* Parses "420/1000", "420", "42%" or "42.5%", which any text may follow. */
const char *progress_parse_text(struct slice text, struct progress *ret);
/* Parses {"done": 420, "total": 1000, "text": "..."} or {"percent": 42.5} from msgpack. Without a
 * total, `done` is a plain count. */
const char *progress_parse_map(struct slice value, struct progress *ret);

#endif
