/* start_marks.c: a cell is the worker's flag in one byte, followed by the token that the process
 * writes. An earlier job's token does not match, so reusing a cell needs no system call. The file
 * is not mapped, since the process could then crash the worker by truncating it. */
#include "worker/app/start_marks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/limits.h"
#include "worker/process/pipes.h"

#define CELLS_MAX (2 * SLOTS_MAX) /* a withdrawn job keeps its cell, but not its slot */

void start_marks_init(struct start_marks *m)
{
    *m = (struct start_marks){.fd = -1};
    buf_init(&m->free_cells, sizeof(uint32_t) * CELLS_MAX);
}

void start_marks_fini(struct start_marks *m)
{
    close_fd(&m->fd);
    buf_fini(&m->free_cells);
}

/* In any other file than the process's own, started jobs would seem not to have started. */
static bool is_unlinked_file_with_key(int fd, struct slice key)
{
    char found[MARK_KEY_BYTES];
    struct stat status;

    if (fstat(fd, &status) || !S_ISREG(status.st_mode) || status.st_nlink)
        return false;
    return pread(fd, found, sizeof found, 0) == (ssize_t)sizeof found &&
           slice_eq(slice_of(found, sizeof found), key);
}

const char *start_marks_open(struct start_marks *m, pid_t pid, int fd, struct slice key)
{
    char path[64];

    (void)snprintf(path, sizeof path, "/proc/%ld/fd/%d", (long)pid, fd);
    m->fd = open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (m->fd < 0)
        return strerror(errno);
    if (is_unlinked_file_with_key(m->fd, key))
        return NULL;
    close_fd(&m->fd);
    return "expected an unlinked file that begins with the key";
}

static bool clear_cell(const struct start_marks *m, uint32_t cell)
{
    static const char zeros[MARK_CELL_BYTES];

    return pwrite(m->fd, zeros, sizeof zeros, cell) == (ssize_t)sizeof zeros;
}

uint32_t start_marks_take_cell(struct start_marks *m)
{
    uint32_t cell;

    if (m->free_cells.len) {
        m->free_cells.len -= sizeof cell;
        memcpy(&cell, m->free_cells.data + m->free_cells.len, sizeof cell);
        return cell;
    }
    cell = (m->cell_count + 1) * MARK_CELL_BYTES;
    /* Writing the new cell here keeps a full file system from failing the process's write. */
    if (m->fd < 0 || m->cell_count == CELLS_MAX || !clear_cell(m, cell))
        return 0;
    m->cell_count++;
    return cell;
}

void start_marks_return_cell(struct start_marks *m, uint32_t cell, bool flagged)
{
    if (cell && (!flagged || clear_cell(m, cell)))
        (void)buf_append(&m->free_cells, &cell, sizeof cell);
}

bool start_marks_is_started(const struct start_marks *m, uint32_t cell, const char *token)
{
    char found[MARK_CELL_BYTES];

    if (pread(m->fd, found, sizeof found, cell) != (ssize_t)sizeof found)
        return true;
    return memcmp(found + 1, token, strlen(token)) == 0;
}

/* A half-written token does not match. That is safe, because its writer has yet to read the flag.
 */
bool start_marks_withdraw(const struct start_marks *m, uint32_t cell, const char *token)
{
    if (pwrite(m->fd, "\1", 1, cell) != 1)
        return false;
    return !start_marks_is_started(m, cell, token);
}
