/* topics.h: the topics to show. A word is a prefix ("job", "job.failed", "worker"). If it also
 * names a queue ("job.failed.default"), it is only that topic. */
#ifndef CLIENT_FEED_TOPICS_H
#define CLIENT_FEED_TOPICS_H

#include "proto/base/slice.h"

#define TOPICS_WORDS_MAX 64

struct topics {
    const char *words[TOPICS_WORDS_MAX]; /* borrowed */
    size_t count;
};

/* Everything about jobs, workers, queues and schedules. */
void topics_default(struct topics *t);
/* Adds a word. Returns false if no topic begins like this; *ret_near is then the most similar one,
 * or NULL. */
bool topics_add(struct topics *t, const char *word, const char **ret_near);
bool topics_want(const struct topics *t, struct slice topic);
/* Returns the queue in a topic, or an empty slice. */
struct slice topics_queue(struct slice topic);

#endif
