/* listener: the sockets at which a gateway takes clients, one for each address of its host. */
#ifndef CHUBBY_GATEWAY_LISTENER_H
#define CHUBBY_GATEWAY_LISTENER_H

#include "base/error.h"
#include "base/os/place.h"

struct listener {
	const char *option; /* the flag that sets the address */
	struct names_found found;
	uint32_t count;
	int fds[NAMES_PLACES_MAX];
	char address[PLACE_TEXT_BYTES]; /* of the first socket */
	uint16_t port;
};

/* Looks up "HOST:PORT" or "auto". Unless `exposure` is NULL, it says why an address beyond
 * loopback is INVALID_ARGUMENT. The caller frees *ret_trouble, also that of the next function. */
MUST_USE enum error listener_find(struct listener *l, const char *option, const char *address,
				  const char *exposure, char **ret_trouble);
MUST_USE enum error listener_listen(struct listener *l, char **ret_trouble);
void listener_release(struct listener *l);

/* Returns how many descriptors the clients of a port may use. */
uint64_t listener_files_for_clients(void);
/* Returns whether a new descriptor shows that the clients of all ports together leave too few for
 * the gateway itself. The kernel always assigns the lowest free number. */
bool listener_is_short_of_files(int new_fd);

#endif
