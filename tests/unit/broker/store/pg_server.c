/* pg_server.c: tests/integration/lib/postgres.py runs until its input ends, however we do. */
#include "tests/unit/broker/store/pg_server.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "broker/store/pg/pg.h"

#define SCRIPT SOURCE_DIR "/tests/integration/lib/postgres.py"

static int start(char *address, int size)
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
    close(in[0]); /* in[1] stays open: that is what it watches */
    close(out[1]);
    FILE *said = fdopen(out[0], "r");
    bool ready = child > 0 && said && fgets(address, size, said);
    if (said)
        fclose(said);
    address[strcspn(address, "\n")] = '\0';
    return ready ? 0 : -1;
}

const char *pg_server(void)
{
    static char address[256];
    struct buf said;
    if (*address)
        return address;
    if (start(address, sizeof address) != 0)
        fail_msg("PostgreSQL does not start (Debian: postgresql)");
    buf_init(&said, 4096);
    if (pg_migrate(address, &said) != 0)
        fail_msg("%.*s", SLICE_FMT(buf_slice(&said)));
    buf_fini(&said);
    return address;
}
