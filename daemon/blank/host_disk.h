/* The disk of a blank replica: its record, and the store that it makes of its plan. Each function
 * that fails returns a message, which the caller frees. */
#ifndef CHUBBY_BLANK_HOST_DISK_H
#define CHUBBY_BLANK_HOST_DISK_H

#include "blank/blank.h"
#include "store/store.h"

struct blank_disk {
	const char *directory;
	struct store_blank *file; /* owned; NULL: it is not open */
	struct blank state;       /* as it is stored, once the disk was opened */
};

/* Locks the directory and reads the record, or stores a new one. */
MUST_USE enum error blank_disk_open(struct blank_disk *d, char **ret_trouble);
/* Stores the next state. After a failure either one may be stored, and the disk is closed. */
MUST_USE enum error blank_disk_save(struct blank_disk *d, const struct blank *next,
				    char **ret_trouble);
/* Makes the store of the plan, and closes the disk. The record stays: see store_blank_remove(). */
MUST_USE enum error blank_disk_make(struct blank_disk *d, const char *cell, const char *web_address,
				    char **ret_trouble);
void blank_disk_close(struct blank_disk *d);

#endif
