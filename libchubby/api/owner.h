/* The text that an acquire carries. */
#ifndef CHUBBY_OWNER_H
#define CHUBBY_OWNER_H

#include "chubby.h"

/* Refuses what cannot be the owner of a lock, with a message. NULL can. */
CHUBBY_MUST_USE enum chubby_code owner_check(const char *owner, struct chubby_error *ret_error);

#endif
