/* access_file.c: reads the files of keys and tokens line by line, and reports the errors that they
 * have in common. */
#include "proto/settings/access_file.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "proto/base/os/file.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/words.h"

#define FILE_MAX_BYTES (64u << 20)

int access_file_load(struct access_file *f, const char *path, char *why, size_t why_size)
{
    struct stat about;
    *f = (struct access_file){.path = path, .why = why, .why_size = why_size};
    buf_init(&f->text, FILE_MAX_BYTES);
    if (stat(path, &about) == 0 && !S_ISREG(about.st_mode)) { /* reading a pipe may never end */
        (void)snprintf(why, why_size, "%s is not a regular file", path);
        return MUSTER_EINVAL;
    }
    int error = file_read(path, &f->text);
    if (error)
        (void)snprintf(why, why_size, "cannot read %s: %s", path, file_error_text(error));
    f->rest = buf_slice(&f->text);
    const char *other = error ? NULL : encoding_check_and_skip_bom(&f->rest);
    if (!other)
        return error;
    (void)snprintf(why, why_size, "%s is %s", path, other);
    return MUSTER_EINVAL;
}

void access_file_wipe_and_free(struct access_file *f)
{
    if (f->text.data)
        explicit_bzero(f->text.data, f->text.len);
    buf_fini(&f->text);
}

int access_file_refuse(struct access_file *f, const char *format, ...)
{
    char what[400];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(what, sizeof what, format, args);
    va_end(args);
    (void)snprintf(f->why, f->why_size, "%s:%u: %s", f->path, f->line, what);
    return MUSTER_EINVAL;
}

/* Refuses a line with a character that only looks like ASCII, such as a typographic dash. */
static int refuse_lookalike(struct access_file *f, struct slice line)
{
    struct lookalike found;
    char what[LOOKALIKE_TEXT_SIZE];
    for (struct slice word; (word = word_take(&line)).len;) {
        if (!lookalike_find(word, 0, &found))
            continue;
        lookalike_describe(&found, what);
        return access_file_refuse(f, "%s", what);
    }
    return 0;
}

bool access_file_next_line(struct access_file *f, struct slice *ret_line, int *ret_error)
{
    *ret_error = 0;
    while (line_take(&f->rest, ret_line)) {
        struct slice rest_of_line = *ret_line;
        f->line++;
        *ret_error = refuse_lookalike(f, rest_of_line);
        if (*ret_error)
            return false;
        if (word_take(&rest_of_line).len)
            return true;
    }
    return false;
}

int access_parse_role_index(struct slice word, const char *const *roles, size_t count, char *why,
                            size_t why_size)
{
    struct nearest nearest;
    char all[200] = "";
    size_t len = 0;
    nearest_init(&nearest, word);
    for (size_t i = 0; i < count; i++) {
        if (slice_is(word, roles[i]))
            return (int)i;
        nearest_offer(&nearest, roles[i]);
        len += (size_t)snprintf(all + len, sizeof all - len, "%s%s",
                                i == 0          ? ""
                                : i + 1 < count ? ", "
                                                : " or ",
                                roles[i]);
    }
    const char *near = nearest_close(&nearest);
    (void)snprintf(why, why_size, "invalid role \"%.*s\": use %s%s%s%s",
                   (int)(word.len < 64 ? word.len : 64), (const char *)word.data, all,
                   near ? "; did you mean " : "", near ? near : "", near ? "?" : "");
    return MUSTER_EINVAL;
}

int access_file_parse_role_index(struct access_file *f, struct slice word, const char *const *roles,
                                 size_t count)
{
    char why[400];
    int which = access_parse_role_index(word, roles, count, why, sizeof why);
    return which < 0 ? access_file_refuse(f, "%s", why) : which;
}

int access_file_add_pattern(struct access_file *f, const char *thing, struct slice word,
                            struct patterns *to)
{
    if (to->count == PATTERNS_MAX)
        return access_file_refuse(f, "more than %d %s patterns", PATTERNS_MAX, thing);
    if (!access_pattern_valid(word))
        return access_file_refuse(
            f, "\"%.*s\" is not a %s pattern: use a %s name, or a prefix followed by *",
            SLICE_FMT(word), thing, thing);
    to->each[to->count++] = word;
    return 0;
}

int access_file_check_final_newline(struct access_file *f)
{
    if (f->text.len && f->text.data[f->text.len - 1] == '\n')
        return 0;
    (void)snprintf(
        f->why, f->why_size,
        "%s: the last line is incomplete; if the file was not truncated, add a final newline",
        f->path);
    return MUSTER_EINVAL;
}
