/* own_secrets.h: the secrets that this worker has, and that its handlers could therefore print. */
#ifndef WORKER_OWN_SECRETS_H
#define WORKER_OWN_SECRETS_H

#include "worker/config.h"

/* Turns masking on (lib/handler/secrets.h). Call this before there is any thread. */
void own_secrets_mask_from_now(const struct config *config);

#endif
