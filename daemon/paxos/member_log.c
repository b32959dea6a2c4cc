/*
 * Changes of members: their form as bytes, and their order.
 *
 * The payload of a change, all numbers little-endian:
 *   u8 version (1) | u64 follows | u8 count | count × (u32 replica, u64 high, u64 low, u8 voting) |
 *   what the host has to say about them
 */
#include "paxos/member_log.h"

#include "base/check.h"

#include <string.h>

#define VERSION 1
#define HEAD_BYTES 10
#define MEMBER_BYTES 21

static void put(struct buffer *to, uint64_t number, size_t bytes)
{
	uint8_t *at = buffer_extend(to, bytes);

	CHECK(at != NULL);
	for (size_t i = 0; i < bytes; i++)
		at[i] = (uint8_t)(number >> (8 * i));
}

static uint64_t take(struct bytes *from, size_t bytes)
{
	uint64_t number = 0;

	for (size_t i = 0; i < bytes; i++)
		number |= (uint64_t)from->data[i] << (8 * i);
	from->data += bytes;
	from->size -= bytes;
	return number;
}

struct value *history_change(struct slot follows, const struct paxos_membership *members,
			     struct bytes about)
{
	struct buffer payload;
	struct value *v;

	CHECK(members->count >= 1 && members->count <= MEMBERS_MAX);
	CHECK(about.size <= HISTORY_ABOUT_MAX_BYTES);
	buffer_init(&payload, VALUE_MAX_BYTES);
	put(&payload, VERSION, 1);
	put(&payload, follows.n, 8);
	put(&payload, members->count, 1);
	for (uint32_t i = 0; i < members->count; i++) {
		const struct paxos_member *m = &members->members[i];

		put(&payload, m->replica.n, 4);
		put(&payload, m->incarnation.high, 8);
		put(&payload, m->incarnation.low, 8);
		put(&payload, m->voting, 1);
	}
	if (about.size > 0)
		memcpy(buffer_extend(&payload, about.size), about.data, about.size);
	v = value_change(buffer_view(&payload));
	buffer_release(&payload);
	return v;
}

static bool parse_members(struct bytes *from, struct paxos_membership *m)
{
	for (uint32_t i = 0; i < m->count; i++) {
		struct paxos_member *member = &m->members[i];

		member->replica.n = (uint32_t)take(from, 4);
		member->incarnation.high = take(from, 8);
		member->incarnation.low = take(from, 8);
		member->voting = take(from, 1) != 0;
		if (member->replica.n == 0 || member->replica.n > REPLICA_ID_MAX)
			return false;
		for (uint32_t k = 0; k < i; k++)
			if (replica_equal(m->members[k].replica, member->replica))
				return false;
	}
	return membership_voters(m) > 0;
}

bool history_parse(const struct value *v, struct slot *ret_follows,
		   struct paxos_membership *ret_members, struct bytes *ret_about)
{
	struct bytes from;

	if (!value_is_change(v, &from) || from.size < HEAD_BYTES || take(&from, 1) != VERSION)
		return false;
	*ret_members = (struct paxos_membership){0};
	ret_follows->n = take(&from, 8);
	ret_members->count = (uint32_t)take(&from, 1);
	if (ret_members->count == 0 || ret_members->count > MEMBERS_MAX ||
	    from.size < (size_t)ret_members->count * MEMBER_BYTES ||
	    !parse_members(&from, ret_members))
		return false;
	*ret_about = from;
	return from.size <= HISTORY_ABOUT_MAX_BYTES;
}

const struct paxos_member *membership_member(const struct paxos_membership *m,
					     struct replica_id replica, struct incarnation life)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (replica_equal(m->members[i].replica, replica) &&
		    incarnation_equal(m->members[i].incarnation, life))
			return &m->members[i];
	return NULL;
}

uint32_t membership_voters(const struct paxos_membership *m)
{
	uint32_t voters = 0;

	for (uint32_t i = 0; i < m->count; i++)
		voters += m->members[i].voting ? 1 : 0;
	return voters;
}

uint32_t membership_majority(const struct paxos_membership *m)
{
	return membership_voters(m) / 2 + 1;
}

static bool votes_in(const struct paxos_membership *m, const struct paxos_member *member)
{
	const struct paxos_member *there = membership_member(m, member->replica,
							     member->incarnation);

	return there != NULL && there->voting;
}

static uint32_t votes_only_in(const struct paxos_membership *a, const struct paxos_membership *b)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < a->count; i++)
		count += a->members[i].voting && !votes_in(b, &a->members[i]) ? 1 : 0;
	return count;
}

uint32_t membership_difference(const struct paxos_membership *a, const struct paxos_membership *b)
{
	return votes_only_in(a, b) + votes_only_in(b, a);
}

/* Returns whether the members of both have places in one table. A new disk gets the place of the
 * former one. */
static bool fit_together(const struct paxos_membership *a, const struct paxos_membership *b)
{
	uint32_t count = a->count;

	for (uint32_t i = 0; i < b->count; i++) {
		bool known = false;

		for (uint32_t k = 0; k < a->count; k++)
			known = known ||
				replica_equal(a->members[k].replica, b->members[i].replica);
		count += known ? 0 : 1;
	}
	return count <= MEMBERS_MAX;
}

static bool change_is_valid(const struct paxos_history *h, struct slot follows,
			    const struct paxos_membership *members)
{
	return h->next.count == 0 && follows.n == h->now.slot.n &&
	       membership_difference(&h->now, members) <= 1 && fit_together(&h->now, members);
}

enum history_news history_chosen(struct paxos_history *h, struct slot slot, const struct value *v)
{
	struct paxos_membership members;
	struct slot follows;
	struct bytes about;

	/* A replica that joined knows members that are newer than the log that it reads first. */
	if (slot.n <= h->now.slot.n)
		return HISTORY_SAME;
	if (h->next.count > 0 && slot.n + 1 >= h->next.slot.n + PAXOS_ALPHA) {
		h->before = h->now;
		h->now = h->next;
		h->next = (struct paxos_membership){0};
		return HISTORY_IN_FORCE;
	}
	if (!history_parse(v, &follows, &members, &about) || !change_is_valid(h, follows, &members))
		return HISTORY_SAME;
	members.slot = slot;
	h->next = members;
	return HISTORY_PENDING;
}

struct slot history_border(const struct paxos_history *h)
{
	if (h->next.count == 0)
		return SLOT_NONE;
	return (struct slot){h->next.slot.n + PAXOS_ALPHA};
}
