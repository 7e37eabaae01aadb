/* limits.c: parses limits, and builds the requests about them. All that can be checked without a
 * broker is checked here, so that a wrong limit changes nothing at any broker. */
#include "client/lib/limits.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"
#include "proto/model/rate.h"

#define COUNT_MAX   1000000 /* of concurrency and burst, as in messages.def */
#define WAITING_MAX 1000000000
#define HOLD_MAX_MS 86400000
#define RATE_BITS   (MSG_BIT(limit_set, rate_count) | MSG_BIT(limit_set, rate_period_ms))

const char *const limit_setting_names[LIMIT_SETTINGS] = {"concurrency", "rate", "burst",
                                                         "max_waiting", "hold"};
static const char *const setting_flags[LIMIT_SETTINGS] = {"--concurrency", "--rate", "--burst",
                                                          "--max-waiting", "--hold"};

static const uint64_t setting_bits[LIMIT_SETTINGS] = {
    MSG_BIT(limit_set, concurrency), RATE_BITS, MSG_BIT(limit_set, burst),
    MSG_BIT(limit_set, max_waiting), MSG_BIT(limit_set, hold_ms)};

__attribute__((format(printf, 2, 3))) static int set_error(char *why, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, LIMIT_WHY_SIZE, format, args);
    va_end(args);
    return MUSTER_EINVAL;
}

/* ---- settings ---- */

static int parse_count(const char *text, unsigned least, unsigned most, uint64_t *ret, char *why)
{
    size_t digits = strspn(text, "0123456789");
    *ret = strtoull(text, NULL, 10);
    if (digits && !text[digits] && *ret >= least && *ret <= most)
        return 0;
    return set_error(why, "\"%.40s\" is not a number from %u to %u", text, least, most);
}

static int parse_setting_value(struct msg_limit_set *to, enum limit_setting setting,
                               const char *text, char *why)
{
    switch (setting) {
    case LIMIT_CONCURRENCY:
        return parse_count(text, 0, COUNT_MAX, &to->concurrency, why);
    case LIMIT_RATE:
        return rate_parse(text, &to->rate_count, &to->rate_period_ms, why);
    case LIMIT_BURST:
        return parse_count(text, 1, COUNT_MAX, &to->burst, why);
    case LIMIT_MAX_WAITING:
        return parse_count(text, 1, WAITING_MAX, &to->max_waiting, why);
    default:
        return duration_read(text, HOLD_MAX_MS, &to->hold_ms, why);
    }
}

int limit_parse_setting(struct msg_limit_set *to, enum limit_setting setting, const char *text,
                        bool flags, char why[LIMIT_WHY_SIZE])
{
    char mistake[LIMIT_WHY_SIZE];
    const char *name = (flags ? setting_flags : limit_setting_names)[setting];
    bool none = strcmp(text, "none") == 0;
    if (!none && parse_setting_value(to, setting, text, mistake))
        return set_error(why, "%s: %s", name, mistake);
    if (!none && setting == LIMIT_MAX_WAITING &&
        (to->kind.len || to->group_key.len || to->each_group))
        return set_error(why, "%s applies only to queues, not to kinds or groups", name);
    if (!none || setting == LIMIT_HOLD) /* A hold is lifted by setting it to 0. */
        to->has |= setting_bits[setting];
    else if (setting == LIMIT_RATE)
        to->unset |= setting_bits[LIMIT_RATE] | setting_bits[LIMIT_BURST];
    else
        to->unset |= setting_bits[setting];
    return 0;
}

/* ---- the scope: a queue, a kind or groups ---- */

const char *group_key_why_invalid(const char *group_key)
{
    if (!*group_key)
        return "must not be empty";
    if (strlen(group_key) > KEY_MAX_BYTES)
        return "must not be longer than 256 bytes";
    return utf8_is_text(slice_str(group_key)) ? NULL : "must be UTF-8 (is it Latin-1?)";
}

static int check_scope(const struct limit_texts *l, bool flags, char *why)
{
    const char *dashes = flags ? "--" : "", *name = l->queue ? l->queue : l->kind;
    const char *group = flags ? "--group" : "group_key";
    const char *each = flags ? "--each-group" : "each_group";
    const char *fault = l->group_key ? group_key_why_invalid(l->group_key) : NULL;
    if ((l->group_key || l->each_group) && (l->kind || !l->queue))
        return set_error(why,
                         "the %s option needs the %squeue option%s, because a group belongs to a "
                         "queue and spans all of its kinds",
                         l->group_key ? group : each, dashes,
                         l->kind ? " and cannot be combined with a kind" : "");
    if (!name)
        return set_error(why, "a limit needs the %squeue or %skind option", dashes, dashes);
    if (l->queue && l->kind)
        return set_error(why,
                         "a limit takes either the %squeue or the %skind option, not both; a "
                         "kind's limit applies across all queues",
                         dashes, dashes);
    if (!name_valid(slice_str(name)))
        return set_error(why, "\"%.140s\" is not a valid name", name);
    if (l->group_key && l->each_group)
        return set_error(why, "%s cannot be combined with %s; set a separate limit for each", group,
                         each);
    return fault ? set_error(why, "%s: %s", group, fault) : 0;
}

int limit_parse(const struct limit_texts *limit, bool flags, struct msg_limit_set *ret,
                char why[LIMIT_WHY_SIZE])
{
    const char *dashes = flags ? "--" : "";
    *ret = (struct msg_limit_set){.queue = slice_str(limit->queue),
                                  .kind = slice_str(limit->kind),
                                  .group_key = slice_str(limit->group_key),
                                  .each_group = limit->each_group};
    int error = check_scope(limit, flags, why);
    for (enum limit_setting i = 0; i < LIMIT_SETTINGS && !error; i++)
        if (limit->settings[i])
            error = limit_parse_setting(ret, i, limit->settings[i], flags, why);
    if (error)
        return error;
    if (!ret->has && !ret->unset)
        return set_error(why, "nothing to set; specify %sconcurrency, %srate, %s or %shold", dashes,
                         dashes, (flags ? setting_flags : limit_setting_names)[LIMIT_MAX_WAITING],
                         dashes);
    if (ret->burst && ret->unset & RATE_BITS)
        return set_error(why, "the %sburst option needs a rate", dashes);
    if (ret->each_group && ret->hold_ms)
        return set_error(why,
                         "the %shold option applies to a single group, kind or queue, and cannot "
                         "be set for each group",
                         dashes);
    if (ret->each_group)
        ret->has &= ~setting_bits[LIMIT_HOLD]; /* A limit for each group has no hold to lift. */
    return 0;
}

/* ---- requests ---- */

struct ask ask_limit_set(const struct msg_limit_set *set)
{
    return (struct ask){.request = {.type = MSG_LIMIT_SET, .limit_set = *set},
                        .whom = set->group_key.len || set->each_group ? ASK_LOWEST : ASK_EVERYBODY,
                        .how.by = merge_first};
}

struct ask ask_limits(void)
{
    return (struct ask){.request.type = MSG_LIMITS, .whom = ASK_CONNECTED, .how.by = merge_lists};
}

struct ask ask_groups(const struct msg_groups *filter)
{
    return (struct ask){.request = {.type = MSG_GROUPS, .groups = *filter}, .whom = ASK_LOWEST};
}

static int set_limit(muster_client_t *client, const struct limit_texts *texts, uint64_t timeout_ms,
                     muster_reply_t **ret_reply)
{
    struct msg_limit_set set;
    char why[LIMIT_WHY_SIZE];
    if (!limit_parse(texts, false, &set, why)) {
        struct ask a = ask_limit_set(&set);
        return question_ask(client, &a, timeout_ms, ret_reply);
    }
    if (ret_reply && (*ret_reply = calloc(1, sizeof **ret_reply))) {
        (void)snprintf((*ret_reply)->code, sizeof(*ret_reply)->code, "%s", err_code(MUSTER_EINVAL));
        (void)snprintf((*ret_reply)->text, sizeof(*ret_reply)->text, "%s", why);
    }
    return MUSTER_EINVAL;
}

int muster_limit_set(muster_client_t *client, const struct muster_limit *limit, uint64_t timeout_ms,
                     muster_reply_t **ret_reply)
{
    const struct muster_limit l = limit ? *limit : (struct muster_limit){0};
    const struct limit_texts texts = {l.queue,
                                      l.kind,
                                      l.group_key,
                                      l.each_group,
                                      {l.concurrency, l.rate, l.burst, [LIMIT_HOLD] = l.hold}};
    return set_limit(client, &texts, timeout_ms, ret_reply);
}

int muster_limit_set_max_waiting(muster_client_t *client, const char *queue,
                                 const char *max_waiting, uint64_t timeout_ms,
                                 muster_reply_t **ret_reply)
{
    const struct limit_texts texts = {.queue = queue, .settings[LIMIT_MAX_WAITING] = max_waiting};
    return set_limit(client, &texts, timeout_ms, ret_reply);
}

int muster_limits(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_limits();
    return question_ask(client, &a, timeout_ms, ret_reply);
}

int muster_groups(muster_client_t *client, const struct muster_group_filter *filter,
                  uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    if (ret_reply)
        *ret_reply = NULL;
    if (!filter || !filter->queue)
        return MUSTER_EINVAL;
    struct ask a = ask_groups(&(struct msg_groups){.queue = slice_str(filter->queue),
                                                   .after = slice_str(filter->after),
                                                   .limit = filter->limit,
                                                   .group_key = slice_str(filter->group_key),
                                                   .limited = filter->limited});
    return question_ask(client, &a, timeout_ms, ret_reply);
}
