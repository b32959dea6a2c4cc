/* Reads a part of a directory without blocking, for recipes. */
#ifndef CHUBBY_API_PAGE_H
#define CHUBBY_API_PAGE_H

#include "chubby.h"

/* Asks for at most `limit` (1 to 512) entries whose names sort after `after`. */
CHUBBY_MUST_USE enum chubby_code dir_page_start(struct chubby_handle *h, const char *after,
						uint32_t limit, struct chubby_call **ret_call,
						struct chubby_error *ret_error);
/* Tells whether further entries follow. Call it when the call is done, and then
 * chubby_read_dir_finish(). */
bool dir_page_has_more(const struct chubby_call *call);

#endif
