/* test_bind.c: an endpoint is bound to every address that it stands for, and never takes over the
 * Unix socket of another process. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <zmq.h>

#include "broker/net/ipc_file.h"
#include "broker/net/router.h"

static void *context;
static char folder[] = "/tmp/muster-bind-XXXXXX", path[64], endpoint[80], why[512];

static int set_up(void **state)
{
    (void)state;
    context = zmq_ctx_new();
    why[0] = '\0';
    return access(path, F_OK) ? 0 : unlink(path);
}

static int tear_down(void **state)
{
    (void)state;
    return zmq_ctx_term(context);
}

static int open_router_at(struct router **ret, const char *where)
{
    const struct router_options options = {
        .endpoint = where, .max_frame = 1000, .max_unsent = 1000};
    return router_open(ret, context, &options, why, sizeof why);
}

/* ---- addresses ---- */

static bool can_connect(const char *host, const char *port)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *to;
    assert_int_equal(getaddrinfo(host, port, &hints, &to), 0);
    int fd = socket(to->ai_family, SOCK_STREAM, 0);
    bool yes = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(to);
    return yes;
}

static bool has_ipv6_loopback(void)
{
    struct sockaddr_in6 at = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    bool yes = fd >= 0 && bind(fd, (struct sockaddr *)&at, sizeof at) == 0;
    if (fd >= 0)
        close(fd);
    return yes;
}

static void a_wildcard_binds_ipv4_and_ipv6_on_one_port(void **state)
{
    static const char *const all[] = {"tcp://*:*", "tcp://lo:*", "tcp://[::]:*"};
    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        struct router *r = NULL;
        if (open_router_at(&r, all[i]))
            fail_msg("%s: %s", all[i], why);
        const char *port = strrchr(router_endpoint(r), ':') + 1;
        assert_true(strtoul(port, NULL, 10) > 0);
        assert_true(can_connect("127.0.0.1", port));
        if (has_ipv6_loopback())
            assert_true(can_connect("::1", port));
        router_close(&r, 0);
    }
}

static void a_name_is_bound_where_it_points(void **state)
{
    struct router *r = NULL, *other = NULL;
    (void)state;
    assert_int_equal(open_router_at(&r, "tcp://localhost:*"), 0);
    assert_true(can_connect("127.0.0.1", strrchr(router_endpoint(r), ':') + 1));
    assert_int_equal(open_router_at(&other, router_endpoint(r)), MUSTER_EIO);
    assert_non_null(strstr(why, "in use"));
    assert_int_equal(open_router_at(&other, "tcp://no such name:1"), MUSTER_EIO);
    assert_non_null(strstr(why, "no such name"));
    router_close(&r, 0);
}

/* ---- paths ---- */

static bool path_is_listening(void)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    snprintf(to.sun_path, sizeof to.sun_path, "%s", path);
    bool yes = connect(fd, (struct sockaddr *)&to, sizeof to) == 0;
    close(fd);
    return yes;
}

static void a_path_in_use_is_left_alone(void **state)
{
    struct router *first = NULL, *second = NULL;
    (void)state;
    assert_int_equal(open_router_at(&first, endpoint), 0);
    assert_string_equal(router_endpoint(first), endpoint);
    assert_int_equal(open_router_at(&second, endpoint), MUSTER_EIO);
    assert_non_null(strstr(why, "another process is listening on this socket"));
    assert_non_null(strstr(why, endpoint));
    assert_true(path_is_listening());
    router_close(&first, 0);
    assert_int_not_equal(access(path, F_OK), 0);
    assert_int_equal(open_router_at(&second, endpoint), 0);
    router_close(&second, 0);
}

static void a_file_that_is_no_socket_is_not_replaced(void **state)
{
    char text[8] = "";
    struct router *r = NULL;
    (void)state;
    int fd = open(path, O_CREAT | O_EXCL | O_RDWR, 0600);
    assert_int_equal(write(fd, "mine", 4), 4);
    assert_int_equal(open_router_at(&r, endpoint), MUSTER_EIO);
    assert_non_null(strstr(why, "exists and is not a socket"));
    assert_int_equal(pread(fd, text, sizeof text, 0), 4);
    assert_int_equal(access(path, F_OK), 0);
    close(fd);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(symlink("nowhere", path), 0);
    assert_int_equal(open_router_at(&r, endpoint), MUSTER_EIO);
    assert_int_equal(unlink(path), 0);
}

/* Leaves a socket file on which nobody listens, as after kill -9. */
static void leave_a_dead_socket(void)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    snprintf(at.sun_path, sizeof at.sun_path, "%s", path);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    close(fd);
    assert_false(path_is_listening());
}

static void *race_to_listen_on_path(void *ret)
{
    struct ipc_file *file = ret;
    int fd = -1;
    char own_why[256];
    return ipc_file_listen(path, file, &fd, own_why, sizeof own_why) ? NULL
                                                                     : (void *)(intptr_t)(fd + 1);
}

static void only_one_of_many_racing_listeners_gets_the_path(void **state)
{
    enum { MANY = 8 };
    (void)state;
    for (int round = 0; round < 50; round++) {
        pthread_t threads[MANY];
        struct ipc_file files[MANY];
        int winners = 0, descriptor = -1;
        leave_a_dead_socket();
        for (int i = 0; i < MANY; i++)
            assert_int_equal(pthread_create(&threads[i], NULL, race_to_listen_on_path, &files[i]),
                             0);
        for (int i = 0; i < MANY; i++) {
            void *got;
            assert_int_equal(pthread_join(threads[i], &got), 0);
            winners += got != NULL;
            descriptor = got ? (int)(intptr_t)got - 1 : descriptor;
        }
        assert_int_equal(winners, 1);
        assert_true(path_is_listening());
        close(descriptor);
        assert_int_equal(unlink(path), 0);
    }
}

static void the_socket_of_a_dead_broker_is_replaced(void **state)
{
    struct router *r = NULL;
    (void)state;
    leave_a_dead_socket();
    assert_int_equal(open_router_at(&r, endpoint), 0);
    assert_true(path_is_listening());
    router_close(&r, 0);
}

/* Somebody has removed the first broker's socket file, and a second broker has bound the path
 * since. */
static void closing_keeps_the_socket_file_of_another_broker(void **state)
{
    struct router *first = NULL, *second = NULL;
    (void)state;
    void *others = context;
    context = zmq_ctx_new();
    assert_int_equal(open_router_at(&first, endpoint), 0);
    assert_int_equal(unlink(path), 0);
    void *own = context;
    context = others;
    assert_int_equal(open_router_at(&second, endpoint), 0);
    router_close(&first, 0);
    assert_int_equal(zmq_ctx_term(own), 0); /* all of it is closed */
    assert_true(path_is_listening());
    router_close(&second, 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_wildcard_binds_ipv4_and_ipv6_on_one_port),
        TEST(a_name_is_bound_where_it_points),
        TEST(a_path_in_use_is_left_alone),
        TEST(a_file_that_is_no_socket_is_not_replaced),
        TEST(the_socket_of_a_dead_broker_is_replaced),
        TEST(only_one_of_many_racing_listeners_gets_the_path),
        TEST(closing_keeps_the_socket_file_of_another_broker),
    };
    if (!mkdtemp(folder))
        return 1;
    snprintf(path, sizeof path, "%s/socket", folder);
    snprintf(endpoint, sizeof endpoint, "ipc://%s", path);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)rmdir(folder);
    return failed;
}
