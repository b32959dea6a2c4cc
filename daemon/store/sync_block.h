/* sync_block: a durable write that changes no data, to measure the latency of a disk. */
#ifndef CHUBBY_STORE_SYNC_BLOCK_H
#define CHUBBY_STORE_SYNC_BLOCK_H

/* Writes and syncs one block of an unnamed file in the directory. `*fd` is -1 at first, and then
 * holds the file, which the caller closes. Errors are left for the next real write to report. */
void store_sync_block(const char *directory, int *fd);

#endif
