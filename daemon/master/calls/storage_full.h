/* The answer to a request for which the cell or a directory has no space. */
#ifndef CHUBBY_MASTER_STORAGE_FULL_H
#define CHUBBY_MASTER_STORAGE_FULL_H

#include "master/methods.h"

/* Answers a call whose result is STORAGE_FULL. The message says what is full, and what to do. */
void reply_storage_full(struct master *m, const struct open_call *c, const struct result *r);

#endif
