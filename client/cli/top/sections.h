/* sections.h: the tables of `muster top`: which of their rows matter most, and how they are
 * printed. */
#ifndef CLIENT_CLI_TOP_SECTIONS_H
#define CLIENT_CLI_TOP_SECTIONS_H

#include "client/cli/cli.h"

enum section { SECTION_QUEUES, SECTION_KINDS, SECTION_WORKERS, SECTION_EVENTS, SECTIONS };

#define COUNTING_TEXT "still counting after the broker's start; the kinds' job counts are too low"

/* Returns the rows of the reply, merged across brokers, as a new reference. NULL if they are
 * unreadable. */
json_t *section_read(const struct cli *cli, enum section section, const muster_reply_t *reply);
/* Returns a copy of the rows with the values that only the table has. The rows that matter most
 * come first. */
json_t *section_prepare(enum section section, const json_t *rows);
/* Prints the first `shown` of the prepared rows, in an order that rarely changes. The first title
 * says so if there are more, including `omitted` that the brokers have left out. */
void section_print(const struct cli *cli, enum section section, json_t *rows, size_t shown,
                   size_t omitted);

/* Whether a broker is still counting the stored jobs of these kinds. */
bool kinds_are_counting(const json_t *kinds);
/* The most kinds that a broker has left out. */
size_t kinds_omitted(const json_t *kinds);
/* How many of the prepared workers are neither alive nor draining. */
size_t workers_in_trouble(const json_t *workers);

#endif
