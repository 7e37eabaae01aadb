/* log_out.c: writes to standard error in pieces that a pipe accepts as a whole, and only when there
 * is room. */
#include "worker/job_io/log_out.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <unistd.h>

#include "proto/base/os/log_line.h"
#include "proto/base/os/writable.h"
#include "proto/base/text/clean.h"
#include "worker/lib/handler/secrets.h"

#define PATIENCE_MS 1000
#define TEXT_BYTES  900

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool stuck; /* nobody read the last piece; protected by the lock */

void log_out(const void *data, size_t len)
{
    const uint8_t *at = data;

    pthread_mutex_lock(&lock);
    while (len) {
        stuck = !fd_is_writable(STDERR_FILENO, stuck ? 0 : PATIENCE_MS);
        if (stuck)
            break;
        ssize_t n = write(STDERR_FILENO, at, len < PIPE_BUF ? len : PIPE_BUF);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        at += n;
        len -= (size_t)n;
    }
    pthread_mutex_unlock(&lock);
}

void log_out_line(const char *level, const char *text)
{
    char line[LOG_PREFIX_BYTES + TEXT_BYTES + 1];
    size_t len = log_format_prefix(line, level);

    len += clean_line(slice_str(text), line + len, TEXT_BYTES + 1);
    secrets_mask(line, len);
    line[len] = '\n';
    log_out(line, len + 1);
}
