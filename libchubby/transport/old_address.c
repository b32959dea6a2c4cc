/*
 * Distrusts a connection to a remembered address, until DNS has confirmed that address.
 *
 * Another server may have taken over the address. Its refusal must not end a session, and its cell
 * must not receive a new one, so such an answer counts as no answer. Without TLS, only the ID of
 * the cell reveals the takeover. The process therefore remembers the cell of each name.
 */
#include "transport/transport_internal.h"

#include <string.h>

/* Without a cell ID at stake, an answer from DNS also confirms connections that begin this much
 * later. Otherwise, consistently slow DNS would never confirm a connection. */
#define FRESH_NS (1 * NS_PER_S)

const char old_address_trouble[] =
	"another cell answers at its former address, and DNS has not given the current one yet";

static bool is_among(const struct names_place *p, const struct names_found *f)
{
	for (uint32_t i = 0; i < f->count; i++) {
		if (f->places[i].size == p->size &&
		    memcmp(&f->places[i].address, &p->address, p->size) == 0)
			return true;
	}
	return false;
}

bool old_address_is_possible(struct connection *c, bool knows_cell)
{
	struct names_found latest;

	if (c->recalled == NULL)
		return false;
	if (!names_remembered(&c->recalled->name, &latest))
		return true;
	if (!is_among(&c->recalled->place, &latest)) {
		c->retired = true;
		return true;
	}
	if (latest.found_ns < c->created_ns)
		return knows_cell || latest.found_ns < c->created_ns - FRESH_NS;
	free(c->recalled);
	c->recalled = NULL;
	return false;
}

static bool name_parse(struct bytes address, struct address *ret_name)
{
	return address_unix_path(address) == NULL && address_parse(address, ret_name) == NULL &&
	       !address_is_number(ret_name);
}

static bool is_other_cell(const struct connection *c, const struct reply *r)
{
	const uint64_t owner = c->recalled != NULL ? names_owner(&c->recalled->name) : 0;

	return owner != 0 && owner != bytes_hash(r->cell_id);
}

static void cell_remember(const struct connection *c, const struct reply *r)
{
	struct address name;

	if (!name_parse(bytes_of_text(c->address), &name))
		return;
	names_owner_set(&name, bytes_hash(r->cell_id));
	for (uint32_t i = 0; i < r->find_master.server_count; i++) {
		if (name_parse(r->find_master.servers[i], &name))
			names_owner_set(&name, bytes_hash(r->cell_id));
	}
}

bool old_address_rejects(struct connection *c, bool knows_cell, const struct reply *r)
{
	const bool tells_cell = r->error == ERROR_OK && r->cell_id.size > 0 &&
				c->tls_directory == NULL;

	if (!old_address_is_possible(c, knows_cell)) {
		if (tells_cell)
			cell_remember(c, r);
		return false;
	}
	if (r->error != ERROR_WRONG_CELL && (knows_cell || !tells_cell || !is_other_cell(c, r)))
		return false;
	c->retired = true;
	return true;
}
