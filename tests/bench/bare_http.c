/* bare_http.c: a bare libmicrohttpd server, which shows the most that muster web could reach. It
 * reads each request's body and sends a constant answer. It prints its port, and exits when its
 * standard input ends. */
#include <microhttpd.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#define CONNECTIONS_MAX 1000

static enum MHD_Result on_request(void *response, struct MHD_Connection *connection,
                                  const char *url, const char *method, const char *version,
                                  const char *upload, size_t *upload_size, void **state)
{
    (void)url, (void)method, (void)version, (void)upload;
    if (!*state || *upload_size) {
        *upload_size = 0;
        *state = response; /* the first call has the headers; later ones have the body */
        return MHD_YES;
    }
    return MHD_queue_response(connection, MHD_HTTP_CREATED, response);
}

int main(void)
{
    static char text[] = "{\"id\":\"0000000000000\"}\n";
    char byte;
    struct MHD_Response *response =
        MHD_create_response_from_buffer(sizeof text - 1, text, MHD_RESPMEM_PERSISTENT);
    struct MHD_Daemon *daemon =
        MHD_start_daemon(MHD_USE_EPOLL_INTERNAL_THREAD, 0, NULL, NULL, on_request, response,
                         MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX, MHD_OPTION_END);
    if (!daemon)
        return 1;
    printf("%u\n", MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port);
    fflush(stdout);
    while (read(STDIN_FILENO, &byte, 1) > 0)
        ;
    MHD_stop_daemon(daemon);
    MHD_destroy_response(response);
    return 0;
}
