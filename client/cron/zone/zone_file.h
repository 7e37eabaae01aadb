/* zone_file.h: reads a file of tzdata, and checks whether it has changed since. */
#ifndef CLIENT_CRON_ZONE_ZONE_FILE_H
#define CLIENT_CRON_ZONE_ZONE_FILE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/os/file_stamp.h"

/* Reads the content into `ret`, whose maximum the caller has set. Returns 0; MUSTER_ENOTFOUND: no
 * such file, or a directory; MUSTER_ETOOBIG: above that maximum; MUSTER_EIO with errno (EINVAL:
 * neither a file nor a directory); MUSTER_ENOMEM. */
int zone_file_read(const char *path, struct buf *ret, struct file_stamp *ret_stamp);
/* Whether it is now another file, has other content, or no longer exists. */
bool zone_file_changed(const char *path, const struct file_stamp *stamp);

#endif
