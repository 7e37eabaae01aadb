/* zones.c: finds and keeps time zones by name, and explains why one cannot be found. */
#include "client/cron/zone/zones.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cron/zone/zone_aliases.h"
#include "client/cron/zone/zone_file.h"
#include "client/cron/zone/zone_names.h"
#include "proto/base/map.h"
#include "proto/base/os/file.h"

#define DIRECTORY_SIZE 512
#define ERROR_SIZE     (2 * DIRECTORY_SIZE)
#define HINT_SIZE      320
#define DEFAULT_TZDIR  "/usr/share/zoneinfo"
#define SHIFT_SIZE     32
#define HALF_A_YEAR    (182 * 86400)
#define LINKS_MAX      4 /* in a row, so that a cycle ends */

/* Finding a suggestion takes milliseconds, and anybody could put a million schedules with wrong
 * names. So only this many are examined until zones_reload(), and only this many are remembered. */
#define HINTS_MAX   20
#define MISSING_MAX 4096

struct loaded {
    struct zone *zone;
    bool from_file;
    struct file_stamp stamp; /* of its file when it was last read, even if that was broken */
};

/* A name that does not exist. */
struct missing {
    int error;
    size_t name_len;
    char text[]; /* the name, followed by the text for zones_error() */
};

struct zones {
    struct strmap loaded;  /* name -> struct loaded; the keys are the zones' names */
    struct strmap missing; /* name -> struct missing, until zones_reload() */
    unsigned hints;        /* number of suggestions since then */
    struct zone_names names;
    struct buf bytes; /* of the current file */
    char directory[DIRECTORY_SIZE];
    char error[ERROR_SIZE];
};

/* The system's zones come before those bundled with the programs, because they get updates. */
static const char *find_directory(char room[PATH_MAX])
{
    const char *chosen = getenv("TZDIR");
    if (chosen && *chosen)
        return chosen;
    bool bundled = access(DEFAULT_TZDIR "/UTC", R_OK) != 0 &&
                   file_beside_program("../zoneinfo", room) && access(room, R_OK) == 0;
    return bundled ? room : DEFAULT_TZDIR;
}

int zones_new(struct zones **ret, const char *directory)
{
    char room[PATH_MAX];
    if (!directory)
        directory = find_directory(room);
    if (strlen(directory) >= DIRECTORY_SIZE)
        return MUSTER_ETOOBIG;
    struct zones *zs = calloc(1, sizeof *zs);
    if (!zs)
        return MUSTER_ENOMEM;
    strmap_init(&zs->loaded);
    strmap_init(&zs->missing);
    buf_init(&zs->bytes, ZONE_FILE_MAX);
    memcpy(zs->directory, directory, strlen(directory) + 1);
    *ret = zs;
    return 0;
}

static void forget_missing(struct zones *zs)
{
    size_t cursor = 0;
    struct missing *m;
    while ((m = strmap_next(&zs->missing, &cursor)))
        free(m);
    strmap_fini(&zs->missing);
    strmap_init(&zs->missing);
    zs->hints = 0;
}

void zones_free(struct zones *zs)
{
    if (!zs)
        return;
    forget_missing(zs);
    size_t cursor = 0;
    struct loaded *l;
    while ((l = strmap_next(&zs->loaded, &cursor))) {
        zone_free(l->zone);
        free(l);
    }
    strmap_fini(&zs->loaded);
    zone_names_fini(&zs->names);
    buf_fini(&zs->bytes);
    free(zs);
}

const char *zones_error(const struct zones *zs)
{
    return zs->error;
}

/* Returns a zone by its name in other systems, if this machine has it. */
static const char *alias_of(struct zones *zs, struct slice name)
{
    const char *zone = zone_of_alias(name);
    return zone && zone_names_nearest(&zs->names, slice_str(zone)) ? zone : NULL;
}

/* ---- what went wrong ---- */

__attribute__((format(printf, 3, 4))) static int failed(struct zones *zs, int error,
                                                        const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(zs->error, sizeof zs->error, format, args);
    va_end(args);
    return error;
}

/* Returns the name in a form that can be shown: not too long, and without characters that affect a
 * terminal. */
static const char *shown(struct slice name, char out[ZONE_NAME_SIZE])
{
    size_t len = name.len < ZONE_NAME_SIZE - 1 ? name.len : ZONE_NAME_SIZE - 1;
    for (size_t i = 0; i < len; i++)
        out[i] = name.data[i] >= ' ' && name.data[i] <= '~' ? (char)name.data[i] : '?';
    out[len] = '\0';
    return out;
}

static void hint_abbreviation(struct slice name, char *ret, size_t size)
{
    const char *place = zone_of_abbreviation(name);
    (void)snprintf(
        ret, size,
        "; abbreviations are ambiguous and ignore daylight saving time; use a location %s%s%s",
        place ? "such as \"" : "in the form Region/City", place ? place : "", place ? "\"" : "");
}

/* There are zones for whole hours, from 12 behind to 14 ahead of UTC. */
static void hint_offset(struct slice name, char *ret, size_t size)
{
    int minutes = zone_name_offset(name), hours = abs(minutes) / 60;
    bool ahead = minutes > 0;
    int used = snprintf(
        ret, size,
        "; a fixed offset ignores daylight saving time; use a location in the form Region/City");
    if (minutes && minutes % 60 == 0 && hours <= (ahead ? 14 : 12))
        (void)snprintf(
            ret + used, size - (size_t)used,
            "; for %d hour%s %s UTC all year, write \"Etc/GMT%c%d\" (the sign is reversed)", hours,
            hours == 1 ? "" : "s", ahead ? "ahead of" : "behind", ahead ? '-' : '+', hours);
}

/* Suggests what to write instead of an unknown name: "" if nothing is certain, or after so many
 * that it would take too long. */
static void hint(struct zones *zs, struct slice name, char *ret, size_t size)
{
    const char *alias = NULL, *nearest = NULL;
    ret[0] = '\0';
    if (zone_of_abbreviation(name)) {
        hint_abbreviation(name, ret, size);
        return;
    }
    if (zs->hints < HINTS_MAX) {
        zs->hints++;
        alias = alias_of(zs, name);
        nearest = zone_names_nearest(&zs->names, name);
    }
    if (alias)
        (void)snprintf(ret, size, "; write \"%s\"", alias);
    else if (nearest)
        (void)snprintf(ret, size, "; did you mean \"%s\"?", nearest);
    else if (zone_name_is_offset(name))
        hint_offset(name, ret, size);
    else if (zone_name_is_short(name))
        hint_abbreviation(name, ret, size);
}

static int not_found(struct zones *zs, struct slice name, const char *text)
{
    char instead[HINT_SIZE];
    zone_names_read(&zs->names, zs->directory);
    if (zs->names.count == 0)
        return failed(zs, MUSTER_ENOTFOUND,
                      "unknown time zone \"%s\": %s has no time zones; install the tzdata package, "
                      "or set TZDIR to its directory",
                      text, zs->directory);
    hint(zs, name, instead, sizeof instead);
    return failed(zs, MUSTER_ENOTFOUND, "time zone \"%s\" not found in %s%s", text, zs->directory,
                  instead);
}

static int invalid_name(struct zones *zs, struct slice name, const char *text)
{
    char instead[HINT_SIZE];
    zone_names_read(&zs->names, zs->directory);
    hint(zs, name, instead, sizeof instead);
    return failed(zs, MUSTER_EINVAL,
                  "\"%s\" is not a valid time zone name (such as Europe/Berlin)%s", text, instead);
}

static int not_read(struct zones *zs, int error, const char *path)
{
    if (error == MUSTER_ETOOBIG)
        return failed(zs, error, "the time zone file %s is larger than %d KiB, the maximum size",
                      path, ZONE_FILE_MAX / 1024);
    return failed(zs, error, "the time zone file %s cannot be read: %s", path,
                  file_error_text(error));
}

/* ---- finding ---- */

static bool is_utc(struct slice name)
{
    return slice_is(name, "UTC") || slice_is(name, "Etc/UTC");
}

/* Debian 13 and Ubuntu have the files of old names in a package that is rarely installed. */
void zones_path(struct zones *zs, const char *name, char *ret, size_t size)
{
    struct slice file = slice_str(name);
    for (int links = 0; file.len && links <= LINKS_MAX; links++) {
        snprintf(ret, size, "%s/%.*s", zs->directory, SLICE_FMT(file));
        if (access(ret, F_OK) == 0)
            return;
        file = zone_names_follow_link(&zs->names, zs->directory, file);
    }
}

/* The file's bytes are in zs->bytes until the next one is read. */
static int read_zone(struct zones *zs, struct slice name, const char *text, struct loaded *l)
{
    char path[DIRECTORY_SIZE + ZONE_NAME_SIZE], why[ZONE_WHY_SIZE];
    zones_path(zs, text, path, sizeof path);
    buf_reset(&zs->bytes);
    int error = zone_file_read(path, &zs->bytes, &l->stamp);
    if (error == MUSTER_ENOTFOUND)
        return not_found(zs, name, text);
    if (error)
        return not_read(zs, error, path);
    l->from_file = true;
    error = zone_new(&l->zone, text, buf_slice(&zs->bytes), why);
    return error ? failed(zs, error, "the time zone file %s cannot be used: %s", path, why) : 0;
}

static int load(struct zones *zs, struct slice name, const char *text, struct loaded *l)
{
    if (is_utc(name))
        return zone_new_utc(&l->zone, text) ? failed(zs, MUSTER_ENOMEM, "out of memory") : 0;
    if (!zone_name_valid(name))
        return invalid_name(zs, name, text);
    if (slice_is(name, "localtime") || slice_is(name, "posixrules"))
        return failed(zs, MUSTER_EINVAL,
                      "the time zone \"%s\" differs between machines; specify a zone by name, such "
                      "as \"Europe/Berlin\"",
                      text);
    return read_zone(zs, name, text, l);
}

/* When out of memory, it is looked up again. */
static void remember_missing(struct zones *zs, struct slice name, int error)
{
    size_t len = strlen(zs->error) + 1;
    bool stays = error == MUSTER_ENOTFOUND || error == MUSTER_EINVAL;
    if (!stays || name.len >= ZONE_NAME_SIZE || zs->missing.count >= MISSING_MAX)
        return;
    struct missing *m = malloc(sizeof *m + name.len + len);
    if (!m)
        return;
    m->error = error;
    m->name_len = name.len;
    if (name.len)
        memcpy(m->text, name.data, name.len);
    memcpy(m->text + name.len, zs->error, len);
    if (strmap_put(&zs->missing, slice_of((const uint8_t *)m->text, name.len), m))
        free(m);
}

int zones_find(struct zones *zs, struct slice name, const struct zone **ret)
{
    zs->error[0] = '\0';
    const struct missing *missing = strmap_get(&zs->missing, name);
    if (missing)
        return failed(zs, missing->error, "%s", missing->text + missing->name_len);
    struct loaded *l = strmap_get(&zs->loaded, name);
    if (l) {
        *ret = l->zone;
        return 0;
    }
    l = calloc(1, sizeof *l);
    if (!l)
        return failed(zs, MUSTER_ENOMEM, "out of memory");
    char text[ZONE_NAME_SIZE];
    int error = load(zs, name, shown(name, text), l);
    if (!error && strmap_put(&zs->loaded, slice_str(zone_name(l->zone)), l)) {
        zone_free(l->zone);
        error = failed(zs, MUSTER_ENOMEM, "out of memory");
    }
    if (error) {
        remember_missing(zs, name, error);
        free(l);
        return error;
    }
    *ret = l->zone;
    return 0;
}

/* ---- zones that may not be meant ---- */

/* "5 hours behind UTC"; such zones have whole hours. */
static void describe(int32_t offset, char ret[SHIFT_SIZE])
{
    int hours = abs(offset) / 3600;
    (void)snprintf(ret, SHIFT_SIZE, "%d hour%s %s UTC", hours, hours == 1 ? "" : "s",
                   offset < 0 ? "behind" : "ahead of");
}

static int32_t offset_at(const struct zone *z, int64_t now)
{
    struct zone_period p;
    zone_period_at(z, now, &p);
    return p.offset;
}

/* "EST" is New York's clock only in winter. */
static bool doubt_abbreviation(struct zones *zs, const struct zone *z, int64_t now, char *ret,
                               size_t size)
{
    const char *place = zone_of_abbreviation(slice_str(zone_name(z)));
    char shift[SHIFT_SIZE];
    const struct zone *meant;
    if (!place || zones_find(zs, slice_str(place), &meant) ||
        (offset_at(z, now) == offset_at(meant, now) &&
         offset_at(z, now + HALF_A_YEAR) == offset_at(meant, now + HALF_A_YEAR)))
        return false;
    describe(offset_at(z, now), shift);
    (void)snprintf(ret, size,
                   "\"%s\" is %s all year, without daylight saving time; for local time, use a "
                   "location such as \"%s\"",
                   zone_name(z), shift, place);
    return true;
}

/* Their sign is reversed. */
static bool doubt_sign(const struct zone *z, int64_t now, char *ret, size_t size)
{
    const char *name = zone_name(z);
    int32_t offset = offset_at(z, now);
    char shift[SHIFT_SIZE], other[SHIFT_SIZE];
    if (strncmp(name, "Etc/GMT", 7) != 0 || !offset)
        return false;
    describe(offset, shift);
    describe(-offset, other);
    (void)snprintf(ret, size,
                   "\"%s\" is %s, because its sign is reversed; if you meant %s, write "
                   "\"Etc/GMT%c%s\", or use a location",
                   name, shift, other, offset < 0 ? '-' : '+', name + 8);
    return true;
}

bool zones_doubt(struct zones *zs, struct slice name, int64_t now, char *ret, size_t size)
{
    const struct zone *z;
    return !zones_find(zs, name, &z) &&
           (doubt_abbreviation(zs, z, now, ret, size) || doubt_sign(z, now, ret, size));
}

/* ---- reloading ---- */

/* Returns true if its rules have changed. A broken file is reported once, until it changes
 * again. */
static bool reload(struct zones *zs, struct loaded *l)
{
    char path[DIRECTORY_SIZE + ZONE_NAME_SIZE], why[ZONE_WHY_SIZE];
    bool changed = false;
    zones_path(zs, zone_name(l->zone), path, sizeof path);
    if (!l->from_file || !zone_file_changed(path, &l->stamp))
        return false;
    buf_reset(&zs->bytes);
    int error = zone_file_read(path, &zs->bytes, &l->stamp);
    if (error) {
        not_read(zs, error, path);
        return false;
    }
    error = zone_replace(l->zone, buf_slice(&zs->bytes), &changed, why);
    if (error)
        failed(zs, error, "the time zone file %s cannot be used: %s; keeping the old rules", path,
               why);
    return changed;
}

bool zones_reload(struct zones *zs)
{
    bool changed = false;
    size_t cursor = 0;
    struct loaded *l;
    zs->error[0] = '\0';
    zone_names_fini(&zs->names);
    forget_missing(zs);
    while ((l = strmap_next(&zs->loaded, &cursor)))
        changed |= reload(zs, l);
    return changed;
}
