/* user_check.c: refuses a peer in ZeroMQ's own protocol (https://rfc.zeromq.org/spec/23/). */
#include "broker/net/user_check.h"

#include <errno.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zmq.h>

#include "broker/net/refusals.h"
#include "proto/base/map.h"
#include "proto/base/os/clock.h"
#include "proto/conn/handshake.h"
#include "proto/conn/transport.h"

#define TRIAL_MS 10000

static user_refusal_fn *_Atomic report; /* NULL while the check is off */
static atomic_bool has_seen_connection;
static struct refusals refusals; /* belongs to libzmq's one I/O thread */

/* A greeting, and the command ERROR with a status of ZAP. Every version of libzmq reports that as
 * ZMQ_EVENT_HANDSHAKE_FAILED_AUTH. */
struct refusal {
    uint8_t signature[10], version[2];
    char mechanism[20];
    uint8_t as_server, filler[31];
    uint8_t flags, size, name_size;
    char name[5];
    uint8_t status_size;
    char status[4]; /* the terminator is not sent */
};

static void send_refusal(int fd, unsigned status)
{
    enum { COMMAND_FLAG = 4 };
    struct refusal r = {.signature = {[0] = 0xff, [9] = 0x7f},
                        .version = {3, 0},
                        .mechanism = "NULL",
                        .flags = COMMAND_FLAG,
                        .size = sizeof r - 1 - offsetof(struct refusal, name_size),
                        .name_size = sizeof r.name,
                        .name = {'E', 'R', 'R', 'O', 'R'},
                        .status_size = sizeof r.status - 1};
    (void)snprintf(r.status, sizeof r.status, "%u", status);
    (void)send(fd, &r, sizeof r - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

bool user_check_admits(int fd)
{
    uint64_t times;
    has_seen_connection = true;
    if (!report)
        return true;
    struct local_user user = local_user_judge(fd);
    if (user.verdict == LOCAL_ADMITTED)
        return true;
    bool is_port_probe = user.verdict == LOCAL_NO_OWNER; /* or something else that has left */
    if (!is_port_probe &&
        refusals_count_should_log(&refusals, hash_bytes(slice_str(user.name)), clock_ms(), &times))
        report(&user, times);
    send_refusal(fd, user.verdict == LOCAL_STRANGER ? ZAP_STATUS_DENIED : ZAP_STATUS_ERROR);
    return false;
}

/* Another build of libzmq might accept connections in another way, so this tries one. */
static bool sees_connections(void *context)
{
    const int no_linger = 0, timeout_ms = TRIAL_MS;
    char endpoint[64];
    void *server = zmq_socket(context, ZMQ_PAIR), *client = zmq_socket(context, ZMQ_PAIR);
    (void)snprintf(endpoint, sizeof endpoint, "ipc://@muster-trial-%d-%llu", (int)getpid(),
                   (unsigned long long)clock_us());
    (void)zmq_setsockopt(server, ZMQ_RCVTIMEO, &timeout_ms, sizeof timeout_ms);
    (void)zmq_setsockopt(client, ZMQ_LINGER, &no_linger, sizeof no_linger);
    if (!zmq_bind(server, endpoint) && !zmq_connect(client, endpoint) &&
        !zmq_send(client, "", 0, ZMQ_DONTWAIT))
        while (zmq_recv(server, NULL, 0, 0) < 0 && zmq_errno() == EINTR)
            continue;
    (void)zmq_close(client);
    (void)zmq_close(server);
    return has_seen_connection;
}

const char *user_check_start(user_refusal_fn *on_refusal)
{
    void *context = transport_context();
    if (!context)
        return transport_error_text(MUSTER_EIO);
    bool works = sees_connections(context);
    (void)zmq_ctx_term(context);
    if (!works)
        return "this build of libzmq, or this sandbox, does not allow the check";
    report = on_refusal;
    return NULL;
}
