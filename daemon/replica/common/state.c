/* What several folders ask of the replica: its addresses, and a save of its state. */
#include "replica/replica_internal.h"

#include "base/address.h"

const struct store_member *replica_own_member(const struct replica *r)
{
	for (uint32_t i = 0; i < r->identity->member_count; i++) {
		if (replica_equal(r->identity->members[i].replica, r->identity->self))
			return &r->identity->members[i];
	}
	CHECK_UNREACHABLE("an identity without this replica");
}

const char *replica_peer_address(const struct replica *r)
{
	uint32_t count;
	const struct engine_member *members = engine_members(r->engine, &count);

	if (r->config->advertise_peer != NULL)
		return r->config->advertise_peer;
	for (uint32_t i = 0; r->config->listen_peer != NULL && i < count; i++) {
		if (replica_equal(members[i].replica, r->identity->self))
			return members[i].peer_address;
	}
	return replica_own_member(r)->peer_address;
}

const char *replica_client_address(const struct replica *r)
{
	uint32_t count;
	const struct engine_member *members = engine_members(r->engine, &count);

	if (r->config->advertise != NULL)
		return r->config->advertise;
	for (uint32_t i = 0; i < count; i++) {
		if (replica_equal(members[i].replica, r->identity->self))
			return members[i].address;
	}
	return replica_own_member(r)->address;
}

/* Returns where this replica listens. The settings count first here, since the members may expect
 * it at an address where it never was. */
const char *replica_listens_at(const struct replica *r)
{
	const char *set = r->config->listen_peer;
	struct address a;

	if (r->config->advertise_peer == NULL && set != NULL &&
	    address_parse(bytes_of_text(set), &a) == NULL && address_call_trouble(&a) == NULL)
		return set;
	return replica_peer_address(r);
}

void replica_save(struct replica *r)
{
	enum store_gathered g = store_gather_state(r->store, engine_cell(r->engine),
						   engine_applied(r->engine));

	r->gathering = g == GATHER_GOES_ON;
	if (!r->gathering)
		engine_saved(r->engine, replica_time(), g == GATHER_DONE,
			     g == GATHER_DONE ? store_saved_bytes(r->store) : 0);
}
