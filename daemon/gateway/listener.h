/* listener: the sockets at which a gateway takes clients, one for each address of its host. */
#ifndef CHUBBY_GATEWAY_LISTENER_H
#define CHUBBY_GATEWAY_LISTENER_H

#include "base/error.h"
#include "base/os/place.h"

struct listener {
	struct names_found found;
	uint32_t count;
	int fds[NAMES_PLACES_MAX];
	char address[PLACE_TEXT_BYTES]; /* of the first socket */
	uint16_t port;
};

/* Looks up "HOST:PORT" or "auto". INVALID_ARGUMENT: it is beyond loopback, and may not be. The
 * caller frees *ret_trouble, also that of the next function. */
MUST_USE enum error listener_find(struct listener *l, const char *address, bool beyond_loopback,
				  char **ret_trouble);
MUST_USE enum error listener_listen(struct listener *l, char **ret_trouble);
void listener_release(struct listener *l);

#endif
