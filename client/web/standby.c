/* standby.c: passes health checks, and tells other clients to try again. It has no broker and
 * reveals nothing, so it asks for no token. */
#include "client/web/standby.h"

#include <poll.h>
#include <stdio.h>

#include "client/web/http/problem.h"
#include "client/web/http/stream.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"

void standby_answer(struct request *r)
{
    r->any_origin = r->route->right == RIGHT_WATCH;
    if (r->route->handle == web_healthz)
        web_healthz(r);
    else if (r->route->handle == web_job_events) /* Browsers do not reconnect after a refusal. */
        http_answer_without_copy(r, 200, "text/event-stream", slice_str(STREAM_RETRY));
    else
        answer_problem(r, MUSTER_ENOBROKER,
                       "this muster stands by until the other one has stopped");
    http_add_header(r, "Connection", "close"); /* The next request may be for the successor. */
}

int standby_run(struct web *w, int signal_fd)
{
    struct pollfd fds[] = {{.fd = signal_fd, .events = POLLIN},
                           {.fd = http_fd(w->http), .events = POLLIN},
                           {.fd = http_linger_fd(w->http), .events = POLLIN}};
    if (signal_fd < 0)
        return MUSTER_EIO;
    printf("muster web: standby url=%s\n", http_url(w->http));
    (void)fflush(stdout);
    for (uint64_t end_ms = UINT64_MAX; clock_ms() < end_ms; http_tick(w->http, clock_ms())) {
        if (poll(fds, 3, http_run(w->http) ? 0 : WEB_TICK_MS) > 0 && fds[0].revents) {
            fds[0].fd = -1;
            http_stop_listening(w->http);
            end_ms = clock_ms() + WEB_TICK_MS; /* for clients that have just connected */
        }
    }
    (void)http_run(w->http);
    return 0;
}
