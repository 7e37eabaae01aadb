/* bulk_timeout.c: a client sees no progress during a commit, and one commit may hold megabytes of a
 * file's jobs. Giving up would leave all of them in doubt, so the default timeout is long. */
#include "client/cli/submit/bulk_timeout.h"

#include "client/lib/client.h"
#include "proto/base/os/clock.h"

#define BULK_TIMEOUT_MS 60000 /* also enough for a standby to take over */

uint64_t bulk_timeout_ms(const struct cli *cli)
{
    return cli->timeout.given ? cli->timeout.value : BULK_TIMEOUT_MS;
}

static void announce_longer_wait(const struct cli *cli)
{
    cli_remark(cli, "no response from the broker for %d s; waiting up to %d s",
               CLIENT_TIMEOUT_MS / 1000, BULK_TIMEOUT_MS / 1000);
}

int bulk_await_broker(const struct cli *cli, struct muster_broker_info *ret_broker)
{
    int error = muster_client_ready(cli->client, cli_timeout_ms(cli), ret_broker);
    if (error != MUSTER_ENOBROKER || cli->timeout.given || !client_reached_broker(cli->client))
        return error;
    announce_longer_wait(cli);
    return muster_client_ready(cli->client, BULK_TIMEOUT_MS - CLIENT_TIMEOUT_MS, ret_broker);
}

/* Whether the broker turns jobs away for a reason other than a slow store, such as a full disk. */
static bool broker_refuses_jobs(const struct cli *cli)
{
    struct muster_client_status status;
    (void)muster_client_status(cli->client, &status);
    return status.error && status.error != MUSTER_EBUSY;
}

bool bulk_timeout_expired(const struct cli *cli, struct progress *bar, uint64_t since_ms)
{
    static bool announced;
    uint64_t now_ms = clock_ms(), usual_deadline_ms = cli_ack_deadline(cli, since_ms);
    if (now_ms < usual_deadline_ms)
        return false;
    if (cli->timeout.given || broker_refuses_jobs(cli))
        return true;
    if (!announced) {
        announced = true;
        progress_clear(bar);
        announce_longer_wait(cli);
    }
    uint64_t progress_ms = usual_deadline_ms - CLIENT_TIMEOUT_MS;
    return now_ms >= progress_ms + BULK_TIMEOUT_MS;
}
