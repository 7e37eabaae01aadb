/* standby_keys.c: reads the key files again whenever they change. */
#include "broker/run/pg/standby_keys.h"

#include "broker/run/config/key_files.h"
#include "broker/run/log.h"

#define REASON_BYTES 512

/* Returns whether the file has changed since the previous call. */
static bool update_stamp(struct file_stamp *stamp, const char *path)
{
    struct file_stamp before = *stamp;
    *stamp = path ? file_stamp_of(path) : (struct file_stamp){0};
    return !file_stamp_eq(before, *stamp);
}

void standby_keys_check(struct standby_keys *s, const struct config *c)
{
    char why[REASON_BYTES] = "";
    uint32_t before = s->digest;
    bool key_changed = update_stamp(&s->key, c->key);
    bool keys_changed = update_stamp(&s->keys, c->keys);
    if (!key_changed && !keys_changed && keys_digest_is_comparable(before))
        return;
    uint32_t digest = key_files_check(c, why, sizeof why);
    s->digest = digest;
    if (digest == DIGEST_MISCONFIGURED &&
        (before != DIGEST_MISCONFIGURED || key_changed || keys_changed))
        log_write(LEVEL_ERROR, "this standby cannot take over until its key files are fixed",
                  LOG_FIELDS(log_text("reason", why)));
    else if (digest != before && before != DIGEST_UNKNOWN)
        log_write(
            LEVEL_INFO,
            "the key files have changed; the new keys will be used when this standby takes over",
            LOG_NO_FIELDS);
}
