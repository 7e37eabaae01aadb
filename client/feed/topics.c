/* topics.c: converts words on the command line to prefixes of topics. */
#include "client/feed/topics.h"

#include "proto/base/text/nearest.h"

/* With a dot if a queue's name follows. */
#define DOT_0 ""
#define DOT_1 "."
static const char *const known[] = {
#define TOPIC(symbol, name, has_queue) name DOT_##has_queue,
#include "proto/model/topic.def"
    "broker.stats",
    "broker.beat",
};
#define KNOWN_COUNT (sizeof known / sizeof known[0])

void topics_default(struct topics *t)
{
    *t = (struct topics){.words = {"job.", "worker.", "queue.", "schedule."}, .count = 4};
}

/* Whether the word is longer than the known topic, and so names a queue. */
static bool names_queue(const char *word, const char *topic)
{
    size_t len = strlen(topic);
    return topic[len - 1] == '.' && strncmp(word, topic, len) == 0 && word[len];
}

bool topics_add(struct topics *t, const char *word, const char **ret_near)
{
    struct nearest best;
    nearest_init(&best, slice_str(word));
    for (size_t i = 0; i < KNOWN_COUNT; i++) {
        bool fits = strncmp(known[i], word, strlen(word)) == 0 || names_queue(word, known[i]);
        if (fits && t->count < TOPICS_WORDS_MAX) {
            t->words[t->count++] = word;
            return true;
        }
        nearest_offer(&best, known[i]);
    }
    *ret_near = nearest_close(&best);
    return false;
}

static bool word_wants(const char *word, struct slice topic)
{
    size_t len = strlen(word);
    if (!slice_begins_with(topic, slice_of(word, len)))
        return false;
    if (topic.len == len)
        return true;
    for (size_t i = 0; i < KNOWN_COUNT; i++)
        if (names_queue(word, known[i]))
            return false; /* a queue with a longer name */
    return true;
}

bool topics_want(const struct topics *t, struct slice topic)
{
    for (size_t i = 0; i < t->count; i++)
        if (word_wants(t->words[i], topic))
            return true;
    return false;
}

struct slice topics_queue(struct slice topic)
{
    for (size_t i = 0; i < KNOWN_COUNT; i++) {
        size_t len = strlen(known[i]);
        if (known[i][len - 1] == '.' && topic.len > len && memcmp(topic.data, known[i], len) == 0)
            return slice_of(topic.data + len, topic.len - len);
    }
    return SLICE_EMPTY;
}
