/* yaml_file.h: reads a YAML file into memory. */
#ifndef PROTO_SETTINGS_YAML_YAML_FILE_H
#define PROTO_SETTINGS_YAML_YAML_FILE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/settings/yaml/yaml_fault.h"

#define YAML_FILE_MAX (64u << 20)

/* Returns 0, or MUSTER_EIO, MUSTER_ETOOBIG or MUSTER_ENOMEM with an error in `faults`. Call
 * buf_fini() in any case. */
int yaml_file_read_bytes(const char *path, struct buf *ret,
                         struct yaml_faults *faults) MUSTER_MUSTCHECK;

#endif
