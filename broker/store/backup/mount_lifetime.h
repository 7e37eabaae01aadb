/* mount_lifetime.h: finds out whether the files in a folder survive a reboot, and the stop of this
 * service. */
#ifndef BROKER_STORE_BACKUP_MOUNT_LIFETIME_H
#define BROKER_STORE_BACKUP_MOUNT_LIFETIME_H

enum mount_lifetime {
    MOUNT_PERMANENT,    /* on a disk, as far as can be determined */
    MOUNT_UNTIL_REBOOT, /* in memory: until the machine shuts down */
    MOUNT_UNTIL_STOP,   /* until this service stops; invisible to other processes */
    MOUNT_UNTIL_DEPLOY, /* until this container is replaced */
};

enum mount_lifetime mount_lifetime_of(const char *directory);

#endif
