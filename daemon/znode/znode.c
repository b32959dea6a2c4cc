#include "znode/znode.h"

#include "znode/ip_range.h"

size_t znode_op_bytes(const struct znode_op *op)
{
	const size_t fields_bytes = op->kind == ZNODE_SET_COUNTERS ? 80 : 36;

	return fields_bytes + op->path.size + op->contents.size + op->rights.size;
}

bool znode_rights_next(struct bytes *list, uint8_t *ret_bits, struct bytes *ret_who)
{
	size_t entry_bytes;

	if (list->size < 2)
		return false;
	entry_bytes = (size_t)2 + list->data[1];
	if (entry_bytes > list->size)
		return false;
	*ret_bits = list->data[0];
	*ret_who = (struct bytes){list->data + 2, entry_bytes - 2};
	list->data += entry_bytes;
	list->size -= entry_bytes;
	return true;
}

bool znode_rights_are_whole(struct bytes list)
{
	struct bytes who;
	uint8_t bits;

	while (znode_rights_next(&list, &bits, &who))
		continue;
	return list.size == 0;
}

bool znode_rights_name(struct bytes list, struct bytes who)
{
	struct bytes named;
	uint8_t bits;

	while (znode_rights_next(&list, &bits, &named)) {
		if (bytes_equal(named, who))
			return true;
	}
	return false;
}

bool znode_rights_allow(struct bytes rights, struct bytes identities, unsigned wanted)
{
	struct bytes rest = rights, who;
	struct ip_range client;
	uint8_t bits;

	if (rights.size == 0)
		return true;
	while (znode_rights_next(&rest, &bits, &who)) {
		if ((bits & wanted) != 0 && (bytes_equal(who, bytes_of_text(ZNODE_ANYONE)) ||
					     znode_rights_name(identities, who)))
			return true;
	}
	client = ip_range_of_client(identities);
	return znode_rights_name(identities, bytes_of_text(ZNODE_SUPER)) ||
	       ip_range_allows(rights, &client, wanted);
}
