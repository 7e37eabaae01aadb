/* setting_name.h: what a message calls a setting. `muster up` and `muster dev` lack most flags of
 * the programs that they start, so their users need the key in muster.yaml instead. */
#ifndef PROTO_SETTINGS_SETTING_NAME_H
#define PROTO_SETTINGS_SETTING_NAME_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define UNDER_UP_VARIABLE "MUSTER_UNDER_UP" /* its value is the command's name: up or dev */

static inline bool runs_under_dev(void)
{
    const char *command = getenv(UNDER_UP_VARIABLE);
    return command && strcmp(command, "dev") == 0;
}

static inline const char *flag_or_key(const char *with_flag, const char *with_key)
{
    return getenv(UNDER_UP_VARIABLE) ? with_key : with_flag;
}

/* Both arguments are string literals. */
#define NAME_OF_SETTING(section, key) flag_or_key("--" key, "`" key "` under `" section "`")

#endif
