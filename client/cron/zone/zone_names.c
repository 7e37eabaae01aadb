/* zone_names.c: lists the directory's tree, without the copies in posix/ and right/, and without
 * files that are not zones (tables, leap seconds): only zones begin with an upper-case letter. */
#include "client/cron/zone/zone_names.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/cron/zone/zone_file.h"
#include "proto/base/text/nearest.h"

#define DEPTH_MAX 4
#define NAMES_MAX 4096
#define PATH_SIZE 1024
#define ZI_MAX    (1024 * 1024) /* maximum size of tzdata.zi */

#define ABBREVIATION_MAX 4 /* letters */
#define SLIP_LETTERS     5 /* minimum length of a place name; shorter ones are too similar */

/* ---- what a name may be ---- */

static bool part_valid(struct slice part)
{
    if (part.len == 0 || part.data[0] == '.')
        return false;
    for (size_t i = 0; i < part.len; i++) {
        uint8_t c = part.data[i];
        bool letter = (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '+' && c != '-')
            return false;
    }
    return true;
}

bool zone_name_valid(struct slice name)
{
    if (name.len == 0 || name.len >= ZONE_NAME_SIZE)
        return false;
    size_t begin = 0;
    for (size_t i = 0; i <= name.len; i++) {
        if (i < name.len && name.data[i] != '/')
            continue;
        if (!part_valid(slice_of(name.data + begin, i - begin)))
            return false;
        begin = i + 1;
    }
    return true;
}

/* ---- the tree ---- */

/* The name must be valid, and so is short. */
static bool add(struct zone_names *n, const char *name)
{
    if (n->count == n->cap) {
        size_t cap = n->cap ? n->cap * 2 : 512;
        void *names = cap > NAMES_MAX ? NULL : realloc(n->names, cap * sizeof *n->names);
        if (!names)
            return false;
        n->names = names;
        n->cap = cap;
    }
    memcpy(n->names[n->count++], name, strlen(name) + 1);
    return true;
}

/* `below` is the subdirectory: "" or "Europe/". */
static void walk(struct zone_names *n, const char *directory, const char *below, int depth)
{
    char path[PATH_SIZE];
    if (snprintf(path, sizeof path, "%s/%s", directory, below) >= (int)sizeof path)
        return;
    DIR *d = opendir(path);
    const struct dirent *e;
    while (d && (e = readdir(d))) {
        char name[ZONE_NAME_SIZE + 256];
        struct stat st;
        snprintf(name, sizeof name, "%s%s", below, e->d_name);
        bool candidate = e->d_name[0] >= 'A' && e->d_name[0] <= 'Z' && !strchr(e->d_name, '.') &&
                         zone_name_valid(slice_str(name));
        if (!candidate || fstatat(dirfd(d), e->d_name, &st, 0))
            continue;
        if (S_ISREG(st.st_mode) && !add(n, name))
            break;
        if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX) {
            size_t len = strlen(name);
            memcpy(name + len, "/", 2);
            walk(n, directory, name, depth + 1);
        }
    }
    if (d)
        closedir(d);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

void zone_names_read(struct zone_names *n, const char *directory)
{
    if (n->read)
        return;
    n->read = true;
    walk(n, directory, "", 1);
    if (n->count)
        qsort(n->names, n->count, sizeof *n->names, by_name);
}

void zone_names_fini(struct zone_names *n)
{
    free(n->names);
    buf_fini(&n->zi);
    *n = (struct zone_names){0};
}

/* ---- what was probably meant ---- */

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* The sign before the first digit, or NULL. */
static const uint8_t *find_sign(struct slice name)
{
    for (size_t i = 0; i + 1 < name.len; i++)
        if ((name.data[i] == '+' || name.data[i] == '-') && is_digit(name.data[i + 1]))
            return name.data + i;
    return NULL;
}

bool zone_name_is_offset(struct slice name)
{
    return find_sign(name) != NULL;
}

/* "+2", "+02", "+0200" and "+02:00". */
int zone_name_offset(struct slice name)
{
    const uint8_t *sign = find_sign(name);
    int value = 0, digits = 0;
    for (const uint8_t *p = sign ? sign + 1 : NULL; p && p < name.data + name.len; p++) {
        if (*p == ':' && digits <= 2)
            continue;
        if (!is_digit(*p) || ++digits > 4)
            return 0;
        value = value * 10 + (*p - '0');
    }
    int minutes = digits <= 2 ? value * 60 : value / 100 * 60 + value % 100;
    return sign && *sign == '-' ? -minutes : minutes;
}

bool zone_name_is_short(struct slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if ((name.data[i] | 0x20) < 'a' || (name.data[i] | 0x20) > 'z')
            return false;
    return name.len > 0 && name.len <= ABBREVIATION_MAX;
}

struct slice zone_name_place(struct slice name)
{
    size_t at = name.len;
    while (at > 0 && name.data[at - 1] != '/')
        at--;
    return slice_of(name.data + at, name.len - at);
}

/* Allows one typo in a name such as Asia/Tokio. With more, or in a short name or one without a
 * region, another place with another clock may be meant: Asia/Beijing is not Asia/Beirut. */
static bool is_slip(const struct nearest *found)
{
    struct slice name = found->word, place = zone_name_place(name);
    struct slice meant = zone_name_place(slice_str(found->best));
    bool region = place.len < name.len;
    return found->distance == 1 && !found->tied && region && place.len >= SLIP_LETTERS &&
           (place.data[0] | 0x20) == (meant.data[0] | 0x20) && place.len + 1 >= meant.len;
}

/* Complete names come first, so that they win over the ends of names at the same distance. If an
 * offset or an abbreviation differs by one letter, it means other hours. */
const char *zone_names_nearest(const struct zone_names *n, struct slice name)
{
    struct nearest nearest;
    char text[ZONE_NAME_SIZE];
    bool exact = name.len <= ABBREVIATION_MAX || zone_name_is_offset(name);
    if (n->count == 0 || name.len >= sizeof text)
        return NULL;
    for (size_t i = 0; i < name.len; i++)
        text[i] = name.data[i] == ' ' ? '_' : (char)name.data[i];
    nearest_init(&nearest, slice_of(text, name.len));
    for (size_t i = 0; i < n->count; i++)
        nearest_offer(&nearest, n->names[i]);
    for (size_t i = 0; i < n->count && !zone_name_is_offset(name); i++)
        for (const char *part = strchr(n->names[i], '/'); part; part = strchr(part + 1, '/'))
            nearest_offer_as(&nearest, part + 1, n->names[i]);
    bool meant = nearest.distance == 0 || (!exact && is_slip(&nearest));
    return meant ? nearest.best : NULL;
}

/* ---- links ---- */

/* Returns the target in a line "L TARGET NAME" with this name. */
static struct slice link_target(struct slice line, struct slice name)
{
    if (line.len < name.len + 4 || memcmp(line.data, "L ", 2) != 0)
        return SLICE_EMPTY;
    const uint8_t *end = line.data + line.len - name.len;
    struct slice target = slice_of(line.data + 2, (size_t)(end - line.data) - 3);
    if (end[-1] != ' ' || memcmp(end, name.data, name.len) != 0 || !zone_name_valid(target))
        return SLICE_EMPTY;
    return target;
}

static struct slice take_line(struct slice *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->len);
    struct slice line = slice_of(rest->data, end ? (size_t)(end - rest->data) : rest->len);
    slice_skip(rest, end ? line.len + 1 : line.len);
    return line;
}

static void read_links(struct zone_names *n, const char *directory)
{
    char path[PATH_SIZE];
    struct file_stamp stamp;
    buf_init(&n->zi, ZI_MAX);
    if (snprintf(path, sizeof path, "%s/tzdata.zi", directory) >= (int)sizeof path ||
        zone_file_read(path, &n->zi, &stamp))
        return;
    n->links = buf_slice(&n->zi);
    while (n->links.len >= 2 && memcmp(n->links.data, "L ", 2) != 0)
        (void)take_line(&n->links);
}

struct slice zone_names_follow_link(struct zone_names *n, const char *directory, struct slice name)
{
    struct slice target = SLICE_EMPTY;
    if (!n->zi.max)
        read_links(n, directory);
    for (struct slice rest = n->links; rest.len && !target.len;)
        target = link_target(take_line(&rest), name);
    return target;
}
