/* IP addresses and CIDR ranges, as the `ip` entries of a znode's ACL name them. */
#ifndef CHUBBY_ZNODE_IP_RANGE_H
#define CHUBBY_ZNODE_IP_RANGE_H

#include "base/bytes.h"

struct ip_range {
	uint8_t size_bytes; /* 4 or 16; 0 stands for no address, which no range contains */
	uint8_t prefix_bits;
	uint8_t address[16];
};

/* Reads "ADDRESS" or "ADDRESS/BITS", of IPv4 or IPv6. */
bool ip_range_parse(struct bytes text, struct ip_range *ret_range);
/* Returns the address of a client, which is the first of its identities if that is an `ip`. */
struct ip_range ip_range_of_client(struct bytes identities);
/* Whether an entry of `rights` (znode/znode.h) gives one of the `wanted` bits to a range that
 * contains the client. Replicas apply this to log entries, so its results must never change. */
bool ip_range_allows(struct bytes rights, const struct ip_range *client, unsigned wanted);

#endif
