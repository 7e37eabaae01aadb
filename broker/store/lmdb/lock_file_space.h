/* lock_file_space.h: keeps LMDB's lock file usable on a full disk.
 *
 * LMDB maps this file and writes to it in every transaction. If the filesystem has no block for
 * that (because the file is sparse, or each write needs a new block), the write raises SIGBUS.
 * Locks only matter to running processes, so the page can move to memory. */
#ifndef BROKER_STORE_LMDB_LOCK_FILE_SPACE_H
#define BROKER_STORE_LMDB_LOCK_FILE_SPACE_H

#include <stdbool.h>

/* Call from a SIGBUS handler, in any thread. Returns true if the page at this address is now in
 * memory, with its content; returning from the handler then repeats the write. Returns false if the
 * signal has another cause. Once a page has moved, this process no longer notices other processes
 * that open the data. */
bool lock_file_move_page_to_memory(void *address);

#endif
