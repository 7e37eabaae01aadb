/* event_text.h: prints what the feed sends, as text or JSON lines. */
#ifndef CLIENT_CLI_CLUSTER_EVENT_TEXT_H
#define CLIENT_CLI_CLUSTER_EVENT_TEXT_H

#include "client/cli/cli.h"
#include "proto/wire/msg.h"

/* Shows up to `max` events, and returns their number. */
uint64_t event_text_show(const struct cli *cli, struct slice topic, const struct msg_events *events,
                         uint64_t max);
void event_text_beat(const struct cli *cli, const struct msg_beat *beat);
void event_text_snapshot(const struct cli *cli, const muster_reply_t *reply);
/* `topic` may be empty. `turns` is how many were missed, 0 if unknown. */
void event_text_gap(const struct cli *cli, struct slice topic, uint64_t turns, const char *reason);

#endif
