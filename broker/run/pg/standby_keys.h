/* standby_keys.h: a standby reads its keys when it takes over. Until then it watches the files, so
 * that the serving broker can warn if they differ from its own keys or cannot be used. */
#ifndef BROKER_RUN_PG_STANDBY_KEYS_H
#define BROKER_RUN_PG_STANDBY_KEYS_H

#include "broker/run/config/config.h"
#include "proto/base/os/file_stamp.h"

struct standby_keys {
    struct file_stamp key, keys; /* of the files when they were last read */
    uint32_t digest;             /* as from key_files_check() */
};

/* Sets s->digest from the files. Call repeatedly while standing by. */
void standby_keys_check(struct standby_keys *s, const struct config *c);

#endif
