/* lmdb_file.h: the directory of an LMDB engine: its lock, its filesystem, and preallocation. */
#ifndef BROKER_STORE_LMDB_LMDB_FILE_H
#define BROKER_STORE_LMDB_LMDB_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "broker/store/engine/files.h"
#include "proto/base/err.h"

/* Returns MUSTER_EINVAL and explains what to do if the directory has a backup, an unfinished
 * copy, moved jobs or a log, but no data file or an empty one. Other errors: see file_find(). */
int lmdb_file_refuse_copies(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;
enum claim_mode {
    CLAIM_READ,  /* for an existing directory, which may be on a read-only filesystem */
    CLAIM_WRITE, /* creates a missing directory (0700) */
};

/* Locks the directory until *ret_fd is closed (-1: no lock is needed). Errors: MUSTER_EINUSE (`why`
 * names the process that has it), MUSTER_EINVAL (a network filesystem), MUSTER_EDENIED (this user
 * may not use the files). */
int lmdb_file_claim(const char *directory, enum claim_mode mode, int *ret_fd, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
/* The checks of lmdb_file_claim(), without creating or locking anything. */
int lmdb_file_check_directory(const char *directory, enum claim_mode mode, char *why,
                              size_t why_size) MUSTER_MUSTCHECK;
/* If root has created files in another user's directory, makes that user their owner, so that the
 * broker can use them. */
void lmdb_file_hand_over(const char *directory);
/* Whether the data file is on btrfs and was created before the store disabled copy-on-write: then
 * jobs may be unable to end on a full disk. Compacting (compact.h) fixes this. */
bool lmdb_file_takes_new_blocks(const char *directory);
/* Deletes what an interrupted --compact has left. */
void lmdb_file_clear(const char *directory);
/* Makes new entries of the directory durable, and the path that leads to it. */
int lmdb_file_sync_directory(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns the allocated size of the data file in bytes; *ret_disk is the remaining space of the
 * filesystem. */
uint64_t lmdb_file_size(int data_fd, struct disk *ret_disk);
/* Preallocates the data file up to `bytes`, as far as the filesystem has space and supports it.
 * Then returns the same as lmdb_file_size(). */
uint64_t lmdb_file_grow(int data_fd, uint64_t bytes, struct disk *ret_disk);

#endif
