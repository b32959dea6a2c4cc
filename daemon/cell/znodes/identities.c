/*
 * Judges rights as znode_rights_allow() does, for the many operations of one Change.
 *
 * Rights and identities may each have hundreds of entries, which is too many to compare all pairs.
 * So the identities are sorted once.
 */
#include "cell/znodes/znodes.h"

#include <stdlib.h>
#include <string.h>

#include "znode/ip_range.h"

/* Real identities have a common beginning, and differ at their end. */
static struct identity identity_of(struct bytes who)
{
	uint64_t key = who.size;

	for (size_t i = who.size > 7 ? who.size - 7 : 0; i < who.size; i++)
		key = key << 8 | who.data[i];
	return (struct identity){key, who};
}

static int identity_compare(const void *a, const void *b)
{
	const struct identity *x = a, *y = b;

	return x->key != y->key ? (x->key > y->key ? 1 : -1) : bytes_compare(x->who, y->who);
}

/* Returns one of the 4,096 bits of the filter. */
static uint32_t filter_bit(uint64_t key)
{
	return (uint32_t)(key * UINT64_C(0x9e3779b97f4a7c15) >> 52);
}

bool identities_are_valid(struct bytes list)
{
	struct bytes who;
	uint32_t count = 0;
	uint8_t bits;

	if (list.size > ZNODE_IDENTITIES_MAX_BYTES)
		return false;
	while (znode_rights_next(&list, &bits, &who))
		count++;
	return list.size == 0 && count <= ZNODE_IDENTITIES_MAX;
}

void identities_init(struct identities *set, struct bytes list, bool has_ranges)
{
	struct bytes who;
	uint8_t bits;

	set->ranged = has_ranges ? list : BYTES_NONE;
	set->is_super = znode_rights_name(list, bytes_of_text(ZNODE_SUPER));
	set->sorted[0] = identity_of(bytes_of_text(ZNODE_ANYONE));
	for (set->count = 1; znode_rights_next(&list, &bits, &who); set->count++)
		set->sorted[set->count] = identity_of(who);
	qsort(set->sorted, set->count, sizeof(set->sorted[0]), identity_compare);
	memset(set->filter, 0, sizeof(set->filter));
	for (uint32_t i = 0; i < set->count; i++) {
		const uint32_t bit = filter_bit(set->sorted[i].key);

		set->filter[bit / 64] |= UINT64_C(1) << bit % 64;
	}
}

static bool identities_have(const struct identities *set, struct bytes who)
{
	const struct identity wanted = identity_of(who);
	const struct identity *at = set->sorted;
	const uint32_t bit = filter_bit(wanted.key);

	if ((set->filter[bit / 64] >> bit % 64 & 1) == 0)
		return false;
	/* Most names are not there, which the keys alone show in half the time. */
	for (size_t count = set->count; count > 1; count -= count / 2)
		at = at[count / 2].key <= wanted.key ? at + count / 2 : at;
	return at->key == wanted.key &&
	       bsearch(&wanted, set->sorted, set->count, sizeof(wanted), identity_compare) != NULL;
}

bool identities_allow(const struct identities *set, struct bytes rights, unsigned wanted)
{
	struct bytes rest = rights, who;
	struct ip_range client;
	uint8_t bits;

	if (rights.size == 0 || set->is_super)
		return true;
	while (znode_rights_next(&rest, &bits, &who)) {
		if ((bits & wanted) != 0 && identities_have(set, who))
			return true;
	}
	client = ip_range_of_client(set->ranged);
	return ip_range_allows(rights, &client, wanted);
}
