/* lock_file_space.c: moves a page of LMDB's lock file to memory. This code runs in a signal
 * handler, so it uses only system calls and plain memory.
 *
 * The lock file is the only file that this process maps for writing, which distinguishes it from
 * the data file in /proc/self/maps. */
#include "broker/store/lmdb/lock_file_space.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define LINE_HEAD 128 /* bytes of a line in /proc/self/maps that cover all but the file name */

enum page_kind { PAGE_OTHER, PAGE_OF_FILE, PAGE_IN_MEMORY };

static atomic_flag busy = ATOMIC_FLAG_INIT;
static _Thread_local volatile bool copying;

static uint64_t parse_hex(const char **at)
{
    uint64_t value = 0;
    for (;; (*at)++) {
        char c = **at;
        if (c >= '0' && c <= '9')
            value = value << 4 | (uint64_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            value = value << 4 | (uint64_t)(c - 'a' + 10);
        else
            return value;
    }
}

/* Returns whether the mapping in this line of /proc/self/maps contains the address, and if so,
 * classifies it. Example: "7f0000000000-7f0000002000 rw-s 00000000 fe:00 1234 /data/lock.mdb". */
static bool classify_by_maps_line(const char *line, uint64_t address, enum page_kind *ret)
{
    uint64_t from = parse_hex(&line);
    if (*line == '-')
        line++;
    uint64_t to = parse_hex(&line);
    if (address < from || address >= to)
        return false;
    bool writable = strlen(line) > 4 && line[2] == 'w';
    if (writable && line[4] == 's')
        *ret = PAGE_OF_FILE;
    else if (writable && strstr(line, " 00:00 0"))
        *ret = PAGE_IN_MEMORY;
    return true;
}

static enum page_kind classify_address(uint64_t address)
{
    enum page_kind kind = PAGE_OTHER;
    char piece[1024], line[LINE_HEAD] = "";
    size_t len = 0;
    bool found = false;
    int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    for (ssize_t n; fd >= 0 && !found && (n = read(fd, piece, sizeof(piece))) > 0;) {
        for (ssize_t i = 0; i < n && !found; i++) {
            if (piece[i] != '\n') {
                if (len < sizeof(line) - 1)
                    line[len++] = piece[i];
                continue;
            }
            line[len] = '\0';
            len = 0;
            found = classify_by_maps_line(line, address, &kind);
        }
    }
    if (fd >= 0)
        close(fd);
    return kind;
}

/* Replaces the page atomically, so that other threads never find it unmapped. If even reading it
 * fails, another SIGBUS leads to lock_file_move_page_to_memory() again. */
static bool move_page_to_memory(uint8_t *page, size_t size)
{
    void *copy = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (copy == MAP_FAILED)
        return false;
    copying = true;
    memcpy(copy, page, size);
    copying = false;
    return mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, page) != MAP_FAILED;
}

bool lock_file_move_page_to_memory(void *address)
{
    if (copying) {
        copying = false;
        atomic_flag_clear(&busy);
        return false;
    }
    size_t size = (size_t)sysconf(_SC_PAGESIZE);
    while (atomic_flag_test_and_set(&busy)) {
    }
    /* PAGE_IN_MEMORY means that another thread has already replaced the page. */
    enum page_kind kind = classify_address((uintptr_t)address);
    uint8_t *page = (uint8_t *)address - (uintptr_t)address % size;
    bool kept = kind == PAGE_IN_MEMORY || (kind == PAGE_OF_FILE && move_page_to_memory(page, size));
    atomic_flag_clear(&busy);
    return kept;
}
