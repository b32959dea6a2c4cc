#include "znode/ip_range.h"

#include <arpa/inet.h>
#include <string.h>

#include "znode/znode.h"

static size_t size_before(struct bytes text, char sign)
{
	size_t size = 0;

	while (size < text.size && text.data[size] != (uint8_t)sign)
		size++;
	return size;
}

bool ip_range_parse(struct bytes text, struct ip_range *ret_range)
{
	const size_t size = size_before(text, '/');
	char address[INET6_ADDRSTRLEN] = "";
	struct ip_range range = {0};
	unsigned bits = 0;

	if (size < 2 || size >= sizeof(address) || size + 1 == text.size || size + 4 < text.size)
		return false;
	memcpy(address, text.data, size);
	range.size_bytes = strchr(address, ':') != NULL ? 16 : 4;
	if (strlen(address) != size ||
	    inet_pton(range.size_bytes == 4 ? AF_INET : AF_INET6, address, range.address) != 1)
		return false;
	for (size_t i = size + 1; i < text.size; i++) {
		if (text.data[i] < '0' || text.data[i] > '9')
			return false;
		bits = 10 * bits + (unsigned)(text.data[i] - '0');
	}
	if (bits > 8U * range.size_bytes)
		return false;
	range.prefix_bits = (uint8_t)(size < text.size ? bits : 8U * range.size_bytes);
	*ret_range = range;
	return true;
}

/* Removes the scheme from "ip:ID". Returns false for another scheme. */
static bool scheme_take(struct bytes *who)
{
	if (who->size < 3 || memcmp(who->data, "ip:", 3) != 0)
		return false;
	*who = (struct bytes){who->data + 3, who->size - 3};
	return true;
}

struct ip_range ip_range_of_client(struct bytes identities)
{
	struct ip_range client = {0};
	struct bytes who;
	uint8_t bits;

	/* A link-local address ends with the name of its interface. */
	if (znode_rights_next(&identities, &bits, &who) && scheme_take(&who))
		(void)ip_range_parse((struct bytes){who.data, size_before(who, '%')}, &client);
	return client;
}

static bool contains(const struct ip_range *range, const struct ip_range *client)
{
	const size_t whole = range->prefix_bits / 8U, rest = range->prefix_bits % 8U;

	return range->size_bytes == client->size_bytes &&
	       memcmp(range->address, client->address, whole) == 0 &&
	       (rest == 0 || (range->address[whole] ^ client->address[whole]) >> (8 - rest) == 0);
}

bool ip_range_allows(struct bytes rights, const struct ip_range *client, unsigned wanted)
{
	struct ip_range range;
	struct bytes who;
	uint8_t bits;

	while (client->size_bytes > 0 && znode_rights_next(&rights, &bits, &who)) {
		if ((bits & wanted) != 0 && scheme_take(&who) && ip_range_parse(who, &range) &&
		    contains(&range, client))
			return true;
	}
	return false;
}
