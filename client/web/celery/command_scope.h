/* command_scope.h: what a token that is limited to some queues may see of Celery's remote control
 * commands. Teams share a control queue, and a reply describes the whole worker. */
#ifndef CLIENT_WEB_CELERY_COMMAND_SCOPE_H
#define CLIENT_WEB_CELERY_COMMAND_SCOPE_H

#include "proto/model/access.h"

/* The text that is shown in place of a command's args or reply. The Python library knows it. */
#define COMMAND_SCOPE_WITHHELD "[withheld]"

bool command_scope_is_command(struct slice job);
/* Whether a token for `queues` must not see this field of the job. */
bool command_scope_withholds(const struct access *queues, struct slice job, struct slice field);

#endif
