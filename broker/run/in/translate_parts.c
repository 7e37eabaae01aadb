/* translate_parts.c: the checks, refusals and helpers that the functions for all messages share. */
#include "broker/run/in/translate_parts.h"

#include <stdarg.h>
#include <stdio.h>

int record_refusal(struct translation *r, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(r->why, WHY_BYTES, format, args);
    va_end(args);
    return error;
}

void set_audit_text(struct translation *r, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(r->translator->about, ABOUT_BYTES, format, args);
    va_end(args);
}

int check_name(struct translation *r, const char *field, struct slice name)
{
    if (name_valid(name))
        return 0;
    return record_refusal(r, MUSTER_EINVAL,
                          "%s: a name must be 1 to %d characters from [A-Za-z0-9._:/-], starting "
                          "with a letter or digit",
                          field, NAME_MAX_BYTES);
}

int check_optional_name(struct translation *r, const char *field, struct slice name)
{
    return name.len ? check_name(r, field, name) : 0;
}

int check_name_or_pattern(struct translation *r, const char *field, struct slice pattern)
{
    return access_pattern_valid(pattern) ? 0 : check_name(r, field, pattern);
}

int check_queue_access(struct translation *r, struct slice queue)
{
    if (access_covers(&r->sender->access, queue))
        return 0;
    return record_refusal(r, MUSTER_EDENIED, "queue: the key %s has no access to \"%.*s\"",
                          r->sender->name, SLICE_FMT(queue));
}

int set_answer_fn(struct translation *r, answer_fn *answer)
{
    r->event->ask.answer = answer;
    r->event->ask.read = NULL;
    return 0;
}

struct op *set_answer_fn_and_op(struct translation *r, answer_fn *answer, enum op_type read,
                                uint64_t read_cost)
{
    struct op *op = &r->translator->read;
    *op = (struct op){.type = (uint8_t)read};
    r->event->ask.answer = answer;
    r->event->ask.read = op;
    r->event->ask.read_cost = read_cost;
    r->event->ask.frame = r->frame;
    return op;
}
