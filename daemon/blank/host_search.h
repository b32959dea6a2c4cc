/* Searches for a running cell at the addresses of `join`. It has a thread of its own, since the
 * replicas there may be blank too, and search for this one. */
#ifndef CHUBBY_BLANK_HOST_SEARCH_H
#define CHUBBY_BLANK_HOST_SEARCH_H

#include "wire/message.h"

struct cell_search;

/* Begins to search. The texts are borrowed until the end. `peer_address` is this replica's own,
 * or NULL. */
struct cell_search *cell_search_begin(const char *servers, const char *cell,
				      const char *peer_address);
/* Returns the id of the cell that was last seen with a master. False: none was, or `s` is NULL. */
bool cell_search_found(struct cell_search *s, uint8_t ret_id[WIRE_CELL_ID_BYTES]);
/* Returns whether that cell has no member at this replica's peer address. */
bool cell_search_is_unlisted(const struct cell_search *s);
/* Ends the search. NULL is allowed. */
void cell_search_end(struct cell_search *s);

#endif
