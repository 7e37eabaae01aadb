/* entry.h: a schedule as people write it, in a file or on the command line, read and checked field
 * by field. */
#ifndef CLIENT_SCHEDULES_ENTRY_H
#define CLIENT_SCHEDULES_ENTRY_H

#include "client/cron/cron.h"
#include "client/cron/zone/zones.h"
#include "proto/base/buf.h"
#include "proto/model/expiry.h"
#include "proto/wire/msg.h"

#define ENTRY_WHY_SIZE 640

enum entry_field {
#define ENTRY_FIELD(key, option, kind, member, least, most, argument, about) ENTRY_##key,
#include "client/schedules/entry.def"
    ENTRY_FIELDS /* not a single field */
};

enum entry_kind {
    ENTRY_KIND_CRON,
    ENTRY_KIND_EVERY,
    ENTRY_KIND_ZONE,
    ENTRY_KIND_NAME,
    ENTRY_KIND_ARGS,
    ENTRY_KIND_NUMBER,
    ENTRY_KIND_DURATION,
    ENTRY_KIND_BACKOFF,
    ENTRY_KIND_OVERLAP,
    ENTRY_KIND_CATCH_UP,
    ENTRY_KIND_TIME,
    ENTRY_KIND_SWITCH,
    ENTRY_KIND_TEXT,
    /* their names in job_options.def */
    ENTRY_KIND_META = ENTRY_KIND_TEXT,
    ENTRY_KIND_HANDLER = ENTRY_KIND_NAME,
    ENTRY_KIND_FLAG = ENTRY_KIND_SWITCH
};

/* A row of entry.def. */
struct entry_row {
    const char *key, *option;
    enum entry_kind kind;
    size_t offset; /* of the member in struct msg_schedule */
    uint64_t bit;  /* of the member in `has` */
    uint64_t least, most;
};
extern const struct entry_row entry_rows[ENTRY_FIELDS];

struct entry {
    struct msg_schedule schedule; /* its slices are borrowed from whoever set them */
    struct cron cron;             /* valid after the field is set */
    uint64_t given, wrong;        /* one bit per field: it was set, or it was refused */
    bool options;                 /* fields are called --catch-up instead of catch_up */
};

/* An error. */
struct entry_fault {
    enum entry_field field;
    size_t position; /* position in the field's text, in bytes from 1; 0: all of it */
    char text[ENTRY_WHY_SIZE];
};

/* Initializes a schedule without fields; `name` is borrowed. */
void entry_init(struct entry *e, struct slice name, bool options);
/* Returns the field with this key, or ENTRY_FIELDS. */
enum entry_field entry_field_of(struct slice key);
/* Returns the key that is probably meant: the equivalent of one in other systems, or the most
 * similar one; NULL: none. */
const char *entry_field_nearest(struct slice key);
/* Returns "catch_up", or "--catch-up" if the schedule comes from the command line. */
const char *entry_field_name(const struct entry *e, enum entry_field field);

/* Reads a field; `text` is borrowed, and followed by NUL. On MUSTER_EINVAL, *ret has the error,
 * what would be right, and the field's name, and the field counts as wrong. Not for args. */
int entry_set(struct entry *e, enum entry_field field, struct slice text,
              struct entry_fault *ret) MUSTER_MUSTCHECK;
/* Sets the args: one msgpack value, borrowed. */
void entry_set_args(struct entry *e, struct slice value);
/* Marks a field that was refused elsewhere as wrong. */
void entry_set_wrong(struct entry *e, enum entry_field field);

/* Checks everything that involves several fields: a name, one of cron and every, a kind, a known
 * time zone, an end after the start, and that there is at least one run. Reports every error, but
 * nothing more about fields that are already wrong. `now`: Unix seconds. Returns 0 or
 * MUSTER_EINVAL. */
typedef void entry_tell_fn(void *user, const struct entry_fault *fault);
int entry_check(const struct entry *e, struct zones *zones, int64_t now, entry_tell_fn *tell,
                void *user) MUSTER_MUSTCHECK;
/* The part of entry_check() that refuses runs that would expire before they are due. */
int entry_check_expiry(const struct entry *e, char why[EXPIRY_WHY_SIZE]) MUSTER_MUSTCHECK;

/* Warns about what is valid, but may not be meant: numbers for weekdays in an expression from
 * Quartz, or a time zone without daylight saving time. Only for a schedule that entry_check() has
 * accepted. */
void entry_doubts(const struct entry *e, struct zones *zones, int64_t now, entry_tell_fn *tell,
                  void *user);

#endif
