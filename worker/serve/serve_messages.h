/* serve_messages.h: messages about processes that stay. */
#ifndef WORKER_SERVE_SERVE_MESSAGES_H
#define WORKER_SERVE_SERVE_MESSAGES_H

#include "worker/serve/serve_child.h"

/* How it ended: "exit status 3". */
void serve_message_end(const struct serve_child *c, char *out, size_t out_size);
/* Why it could not be started. */
void serve_message_failure(const struct serve_child *c, char *out, size_t out_size);

/* Logs a message, unless the worker is stopping. */
void serve_say(const struct serve_child *c, const char *what);
/* It has ended, and nothing is wrong with the command. */
void serve_say_end(const struct serve_child *c, uint64_t now_ms);
/* It wrote this while it had no job. */
void serve_say_stray(const struct serve_child *c, const char *excerpt);

#endif
