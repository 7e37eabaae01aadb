/* pg_server.c: starts PostgreSQL through tests/integration/lib/postgres.py. That script stops the
 * server when its standard input closes, so it does even if the test crashes. */
#include "tests/unit/broker/store/pg_server.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "broker/store/pg/pg.h"

#define SCRIPT SOURCE_DIR "/tests/integration/lib/postgres.py"

bool pg_server_is_installed(void)
{
    pid_t child = fork();
    if (child == 0) {
        execlp("python3", "python3", "-B", SCRIPT, "--installed", (char *)NULL);
        _exit(1);
    }
    int status;
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static int start_server(char *address, int size)
{
    int in[2], out[2];
    if (pipe2(in, O_CLOEXEC) || pipe2(out, O_CLOEXEC))
        return -1;
    pid_t child = fork();
    if (child == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        execlp("python3", "python3", "-B", SCRIPT, (char *)NULL);
        _exit(1);
    }
    close(in[0]); /* in[1] stays open until this process ends */
    close(out[1]);
    FILE *output = fdopen(out[0], "r");
    bool ready = child > 0 && output && fgets(address, size, output);
    if (output)
        fclose(output);
    address[strcspn(address, "\n")] = '\0';
    return ready ? 0 : -1;
}

const char *pg_server_start_once(void)
{
    static char address[256];
    struct buf output;
    if (*address)
        return address;
    if (start_server(address, sizeof address) != 0)
        fail_msg("PostgreSQL does not start");
    buf_init(&output, 4096);
    if (pg_migrate(address, &output) != 0)
        fail_msg("%.*s", SLICE_FMT(buf_slice(&output)));
    buf_fini(&output);
    return address;
}
