/* stale_settings.h: finds the changes to muster.yaml that a reload does not apply. */
#ifndef CLIENT_CLI_UP_STALE_SETTINGS_H
#define CLIENT_CLI_UP_STALE_SETTINGS_H

#include "client/cli/up/config_file.h"

#define SNAPSHOT_SETTINGS_MAX 64 /* more than any program has */
#define SNAPSHOT_KEY_BYTES    32

/* The settings in one section. Values may be secrets, so only their hashes are kept. */
struct settings_snapshot {
    size_t count;
    struct {
        char key[SNAPSHOT_KEY_BYTES];
        uint64_t hash;
    } settings[SNAPSHOT_SETTINGS_MAX];
};

/* What a part was started with. After a crash it reads the file again, but keeps some of its first
 * settings, such as its addresses. So a setting is only known to apply if both starts had it. */
struct started_settings {
    bool recorded;
    struct settings_snapshot first, latest;
};

/* Call this whenever the section's part starts. */
void stale_settings_record_start(struct started_settings *started, const struct config_file *config,
                                 enum section section);
/* Logs a warning that names the settings that were added, changed or removed since then. */
void stale_settings_warn(const struct started_settings *started, const struct config_file *config,
                         enum section section);

#endif
