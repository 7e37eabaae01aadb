/* yaml_file.c: reads the whole file, up to a limit. */
#include "proto/settings/yaml/yaml_file.h"

#include <errno.h>
#include <string.h>

#include "proto/base/os/file.h"

int yaml_file_read_bytes(const char *path, struct buf *ret, struct yaml_faults *faults)
{
    buf_init(ret, YAML_FILE_MAX);
    int error = file_read(path, ret);
    if (error == MUSTER_EIO)
        yaml_faults_add(faults, 0, 0, "cannot be read: %s", strerror(errno));
    else if (error == MUSTER_ETOOBIG)
        yaml_faults_add(faults, 0, 0, "larger than %u MiB", YAML_FILE_MAX >> 20);
    else if (error)
        yaml_faults_add(faults, 0, 0, "out of memory");
    return error;
}
