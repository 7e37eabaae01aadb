/* standby.c: a loop for HTTP alone, since a standby has no broker. routes.c has its answers. */
#include "client/web/standby.h"

#include <poll.h>
#include <stdio.h>

#include "proto/base/os/clock.h"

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
