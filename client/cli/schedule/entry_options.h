/* entry_options.h: a schedule given with options on the command line, one for each field in
 * schedules/entry.def. */
#ifndef CLIENT_CLI_SCHEDULE_ENTRY_OPTIONS_H
#define CLIENT_CLI_SCHEDULE_ENTRY_OPTIONS_H

#include "client/cli/options.h"
#include "client/schedules/entry.h"
#include "proto/base/buf.h"

/* The options as text; a member of the struct with a command's values. */
struct entry_options {
    const char *text[ENTRY_FIELDS]; /* NULL: not given */
    bool flag[ENTRY_FIELDS];        /* for options without a value */
};

/* The row of a field in a command's table: `member` of `type` is the struct entry_options. Between
 * its own rows, a command defines ENTRY_FIELD as this, and includes entry.def. */
#define ENTRY_OPTION_ROW(type, member, key, option, kind, argument, about)                         \
    {                                                                                              \
        option, ENTRY_KIND_##kind == ENTRY_KIND_SWITCH ? OPTION_FLAG : OPTION_TEXT, argument,      \
            about,                                                                                 \
            ENTRY_KIND_##kind == ENTRY_KIND_SWITCH ? offsetof(type, member.flag[ENTRY_##key])      \
                                                   : offsetof(type, member.text[ENTRY_##key]),     \
            0, 0                                                                                   \
    }

/* Appends the schedule as a SCHEDULE map to `out`. `now`: Unix seconds. `warn` is called for values
 * that may not be what was meant. Returns 0; MUSTER_EINVAL with the first error and its option in
 * `why`; MUSTER_ETOOBIG; MUSTER_ENOMEM. */
int entry_options_read(const struct entry_options *options, const char *name, struct zones *zones,
                       int64_t now, struct buf *out, char why[ENTRY_WHY_SIZE], entry_tell_fn *warn,
                       void *user) MUSTER_MUSTCHECK;

#endif
