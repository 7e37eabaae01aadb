/* test_notify.c: plays systemd: a datagram socket, and the variables that name it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"

static char folder[] = "/tmp/muster-notify-XXXXXX";

/* A socket under this name, @ for an abstract one. */
static int listen_at(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t len = strlen(name);
    memcpy(address.sun_path, name, len);
    if (*name == '@')
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len)),
                     0);
    return fd;
}

/* The next datagram, or "". */
static const char *heard(int fd)
{
    static char text[200];
    ssize_t n = recv(fd, text, sizeof text - 1, 0);
    text[n > 0 ? n : 0] = '\0';
    return text;
}

static void open_with(const char *address, const char *usec, const char *pid)
{
    const char *const pairs[][2] = {
        {"NOTIFY_SOCKET", address}, {"WATCHDOG_USEC", usec}, {"WATCHDOG_PID", pid}};
    for (size_t i = 0; i < 3; i++)
        if (pairs[i][1])
            assert_int_equal(setenv(pairs[i][0], pairs[i][1], 1), 0);
    notify_open();
    for (size_t i = 0; i < 3; i++)
        assert_null(getenv(pairs[i][0]));
}

static void test_by_path_and_by_abstract_name(void **state)
{
    (void)state;
    char path[64], abstract[64];
    (void)snprintf(path, sizeof path, "%s/notify", folder);
    (void)snprintf(abstract, sizeof abstract, "@%s", folder);
    const char *const names[] = {path, abstract};
    for (size_t i = 0; i < 2; i++) {
        int fd = listen_at(names[i]);
        open_with(names[i], NULL, NULL);
        notify_state("READY=1\nSTATUS=serving");
        assert_string_equal(heard(fd), "READY=1\nSTATUS=serving");
        notify_alive(UINT64_MAX - 1); /* no watchdog */
        assert_string_equal(heard(fd), "");
        (void)close(fd);
    }
    (void)unlink(path);
}

static void test_nobody_listens(void **state)
{
    (void)state;
    char longest[200];
    memset(longest, 'x', sizeof longest - 1);
    longest[sizeof longest - 1] = '\0';
    longest[0] = '/';
    const char *const names[] = {NULL, "", "/", "@", "relative", "/nobody/there", longest};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        open_with(names[i], NULL, NULL);
        notify_state("READY=1");
    }
}

/* It gives up on a watcher that does not read. */
static void test_a_full_queue(void **state)
{
    (void)state;
    char name[64];
    (void)snprintf(name, sizeof name, "@%s", folder);
    int full = listen_at(name), sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    struct sockaddr_un address;
    socklen_t len = sizeof address;
    assert_int_equal(getsockname(full, (struct sockaddr *)&address, &len), 0);
    while (sendto(sender, "x", 1, 0, (struct sockaddr *)&address, len) == 1)
        continue;
    open_with(name, NULL, NULL);
    notify_state("READY=1");
    for (const char *text = heard(full); *text; text = heard(full))
        assert_string_equal(text, "x");
    (void)close(sender);
    (void)close(full);
}

static void test_watchdog(void **state)
{
    (void)state;
    char name[64], pid[32];
    (void)snprintf(name, sizeof name, "@%s", folder);
    (void)snprintf(pid, sizeof pid, "%ld", (long)getpid());
    int fd = listen_at(name);
    const char *const pids[] = {NULL, pid};
    for (size_t i = 0; i < 2; i++) {
        uint64_t before = clock_ms();
        open_with(name, "20000000", pids[i]);
        uint64_t due = notify_deadline();
        assert_in_range(due, before + 10000, clock_ms() + 10000);
        notify_alive(due - 1);
        assert_string_equal(heard(fd), "");
        notify_alive(due);
        assert_string_equal(heard(fd), "WATCHDOG=1");
        assert_int_equal(notify_deadline(), due + 10000);
    }
    (void)close(fd);
}

static void test_no_watchdog(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {NULL, NULL}, {"20000000", "1"}, {"0", NULL},       {"", NULL},
        {"-5", NULL}, {"20 s", NULL},    {"20000000", "x"}, {"99999999999999999999", NULL}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        open_with("@nobody", rows[i][0], rows[i][1]);
        assert_true(notify_deadline() == UINT64_MAX);
    }
    open_with(NULL, "20000000", NULL); /* and nobody to tell */
    assert_true(notify_deadline() == UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_by_path_and_by_abstract_name),
        cmocka_unit_test(test_nobody_listens),
        cmocka_unit_test(test_a_full_queue),
        cmocka_unit_test(test_watchdog),
        cmocka_unit_test(test_no_watchdog),
    };
    if (!mkdtemp(folder))
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)rmdir(folder);
    return failed;
}
