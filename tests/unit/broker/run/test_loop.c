/* test_loop.c: what the loop must not do while an action is carried out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "broker/run/pg/fence.h"
#include "tests/lib/harness.h"

static const struct harness_hooks hooks = {0};

static struct keyring *write_and_load_keyring(const char *path)
{
    char why[256];
    struct keyring *keys = NULL;
    FILE *out = fopen(path, "we");
    assert_non_null(out);
    assert_true(fprintf(out, "a client %064d\n", 1) > 0);
    assert_int_equal(fclose(out), 0);
    assert_int_equal(keyring_read(path, &keys, why, sizeof why), 0);
    return keys;
}

/* A SIGHUP comes while the broker waits to send. The core's remaining actions must still be there
 * afterwards. */
static void a_reload_of_keys_waits_for_the_next_turn(void **state)
{
    (void)state;
    static struct harness h;
    static struct broker b;
    struct core_options options = CORE_OPTIONS_DEFAULT;
    char path[] = "/tmp/muster-test-keys-XXXXXX";
    int fds[2], file = mkstemp(path);
    assert_true(file >= 0);
    close(file);
    harness_start(&h, &options, &hooks, NULL);
    assert_int_equal(pipe2(fds, O_CLOEXEC | O_NONBLOCK), 0);
    struct config config = {.keys = path, .data = ""};
    b = (struct broker){.config = &config,
                        .core = h.core,
                        .keys = write_and_load_keyring(path),
                        .signal_fd = fds[0],
                        .exit_code = EXIT_NOT_YET};
    pthread_mutex_init(&b.serving.lock, NULL);
    assert_int_equal(store_thread_start(&b.store, h.store), 0);

    struct event event = {.type = EV_GET, .route = 1, .request = 1, .now_ms = h.now_ms};
    event.wall_ms = harness_wall_ms(&h);
    core_step(h.core, &event);
    uint32_t before, after;
    core_actions(h.core, &before);
    assert_true(before > 0);

    const struct signalfd_siginfo hangup = {.ssi_signo = SIGHUP};
    assert_int_equal(write(fds[1], &hangup, sizeof hangup), sizeof hangup);
    b.serving.over = "another broker serves"; /* so that it does not wait for ever */
    assert_false(fence_wait_for_lease(&b));
    core_actions(h.core, &after);
    assert_int_equal(after, before);
    assert_true(b.reload_wanted);

    store_thread_stop(&b.store);
    keyring_free(&b.keys);
    close(fds[0]);
    close(fds[1]);
    harness_stop(&h);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reload_of_keys_waits_for_the_next_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
