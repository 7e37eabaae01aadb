/* spool.c: a temporary file of records. Each record is a key, a length and that many bytes. */
#include "client/cli/import/spool.h"

#include <limits.h>
#include <unistd.h>

const char *spool_folder(void)
{
    const char *folder = getenv("TMPDIR");
    return folder && *folder ? folder : "/var/tmp";
}

bool spool_open(struct spool *s)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/muster-import-XXXXXX", spool_folder());
    buf_init(&s->bytes, SIZE_MAX);
    int fd = mkstemp(path);
    s->file = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w+") : NULL;
    return s->file;
}

bool spool_append(struct spool *s, uint64_t key, struct slice bytes)
{
    const uint64_t head[] = {key, bytes.len};
    return fwrite(head, sizeof head, 1, s->file) && fwrite(bytes.data, bytes.len, 1, s->file);
}

bool spool_rewind(struct spool *s)
{
    return fseek(s->file, 0, SEEK_SET) == 0;
}

bool spool_read_next(struct spool *s, uint64_t *ret_key)
{
    uint64_t head[2];
    buf_reset(&s->bytes);
    if (!fread(head, sizeof head, 1, s->file) || !buf_reserve(&s->bytes, head[1]))
        return false;
    *ret_key = head[0];
    s->bytes.len = head[1];
    return fread(s->bytes.data, head[1], 1, s->file);
}

void spool_close(struct spool *s)
{
    if (s->file)
        (void)fclose(s->file);
    s->file = NULL;
    buf_fini(&s->bytes);
}
