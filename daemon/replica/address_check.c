#include "replica/address_check.h"

#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "base/os/place.h"

#define LOOKUP_TIMEOUT_S 1

/* ---- names ---------------------------------------------------------------------------------- */

/* Returns whether the host is found, and on loopback alone. */
static bool is_only_loopback(const struct address *a, struct names_found *ret_found)
{
	places_find(a, LOOKUP_TIMEOUT_S, ret_found);
	for (uint32_t i = 0; i < ret_found->count; i++) {
		if (!place_is_loopback(&ret_found->places[i]))
			return false;
	}
	return ret_found->count > 0;
}

/* Returns whether another member is on another machine. */
static bool others_are_elsewhere(const struct store_identity *id)
{
	for (uint32_t i = 0; i < id->member_count; i++) {
		const struct store_member *m = &id->members[i];
		struct names_found found;
		struct address a;

		if (!replica_equal(m->replica, id->self) &&
		    address_parse(bytes_of_text(m->peer_address), &a) == NULL &&
		    !address_is_loopback(&a) && !is_only_loopback(&a, &found) && found.count > 0)
			return true;
	}
	return false;
}

/* Returns whether a name in the settings stands for loopback on this machine alone. An address in
 * digits, and localhost, are meant that way. */
static bool is_loopback_name(const char *address, struct address *ret_address,
			     struct names_found *ret_found)
{
	return address_parse(bytes_of_text(address), ret_address) == NULL &&
	       !address_is_number(ret_address) && !address_is_loopback(ret_address) &&
	       is_only_loopback(ret_address, ret_found);
}

static char *name_trouble(const struct config *c, const struct store_identity *id,
			  const struct store_member *own)
{
	const char *at = c->listen_peer != NULL ? c->listen_peer : own->peer_address;
	const char *clients_at = c->listen != NULL ? c->listen : own->address;
	struct names_found found, clients_found;
	struct address a, clients;
	char where[PLACE_TEXT_BYTES];

	if (!is_loopback_name(at, &a, &found) || !others_are_elsewhere(id))
		return NULL;
	place_format(&found.places[0], where);
	if (!is_loopback_name(clients_at, &clients, &clients_found))
		return mem_format("%s is %s on this machine, where no other machine reaches it: "
				  "give %s its permanent address in /etc/hosts, or set listen-peer "
				  "= 0.0.0.0:%s",
				  at, where, a.host, a.port);
	return mem_format("%s is %s on this machine, where no other machine reaches it: give %s "
			  "its permanent address in /etc/hosts, or set listen = 0.0.0.0:%s and "
			  "listen-peer = 0.0.0.0:%s",
			  at, where, a.host, clients.port, a.port);
}

/* ---- settings ------------------------------------------------------------------------------- */

/* Returns the number of the replica that has this address, 0 if none has it. All may have moved
 * since the directory was made: so a replica that listens at the address itself is right. */
static uint32_t owner_of(const char *advertised, const char *listens_at, bool peers,
			 const struct store_identity *id)
{
	if (advertised == NULL || (listens_at != NULL && strcmp(listens_at, advertised) == 0))
		return 0;
	for (uint32_t i = 0; i < id->member_count; i++) {
		const struct store_member *m = &id->members[i];

		if (!replica_equal(m->replica, id->self) &&
		    strcmp(peers ? m->peer_address : m->address, advertised) == 0)
			return m->replica.n;
	}
	return 0;
}

static char *copied_trouble(const struct config *c, const struct store_identity *id)
{
	uint32_t owner = owner_of(c->advertise_peer, c->listen_peer, true, id);

	if (owner != 0)
		return mem_format("advertise-peer = %s is the address of replica %u, and this is "
				  "replica %u: set it to where the others reach this one, or this "
				  "machine replaces replica %u when its disk is lost",
				  c->advertise_peer, owner, id->self.n, owner);
	owner = owner_of(c->advertise, c->listen, false, id);
	if (owner != 0)
		return mem_format("advertise = %s is the address of replica %u, and this is "
				  "replica %u: set it to where clients reach this one",
				  c->advertise, owner, id->self.n);
	return NULL;
}

char *address_check(const struct config *c, const struct store_identity *id)
{
	char *trouble = copied_trouble(c, id);

	for (uint32_t i = 0; trouble == NULL && i < id->member_count; i++) {
		if (replica_equal(id->members[i].replica, id->self))
			trouble = name_trouble(c, id, &id->members[i]);
	}
	return trouble;
}
