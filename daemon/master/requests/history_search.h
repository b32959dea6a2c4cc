/* The History requests that cover several paths, or filter the holds. */
#ifndef CHUBBY_MASTER_HISTORY_SEARCH_H
#define CHUBBY_MASTER_HISTORY_SEARCH_H

#include "master/inspect/search.h"

struct wire_hold hold_shown(struct master *m, const struct past_hold *h);
/* Fills in one page of the reply. Returns false if it has answered the call with an error. */
bool holds_search(struct master *m, const struct inbound *in, const struct hold_search *query,
		  struct reply *out);

#endif
