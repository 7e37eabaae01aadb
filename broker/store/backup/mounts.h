/* mounts.h: how long the files in a folder last. */
#ifndef BROKER_STORE_BACKUP_MOUNTS_H
#define BROKER_STORE_BACKUP_MOUNTS_H

enum lasting {
    LASTS,         /* on a disk, as far as can be determined */
    LASTS_BOOT,    /* in memory: until the machine shuts down */
    LASTS_SERVICE, /* until this service stops; invisible to other processes */
};

enum lasting folder_lasting(const char *directory);

#endif
