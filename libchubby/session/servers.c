/*
 * The addresses that a session knows, and how likely each of them is to lead to the master.
 */
#include "session/search.h"

#include <string.h>

#include "base/address.h"

/* Makes room for one more server; NULL: there is none. A process may outlive many machines of
 * the cell. */
static struct server *server_place(struct session *s)
{
	struct server *oldest = NULL;

	if (s->server_count < SESSION_SERVERS_MAX)
		return &s->servers[s->server_count++];
	for (uint32_t i = s->given_count; i < s->server_count; i++) {
		struct server *v = &s->servers[i];

		if (v->named_ns < s->now_ns &&
		    (s->link_state == LINK_NONE || s->link_server != i) &&
		    (oldest == NULL || v->named_ns < oldest->named_ns))
			oldest = v;
	}
	for (uint32_t i = 0; oldest != NULL && i < s->server_count; i++) {
		if (s->servers[i].replica == (uint32_t)(oldest - s->servers))
			s->servers[i].replica = i;
		if (s->servers[i].referral == oldest)
			s->servers[i].referral = NULL;
	}
	return oldest;
}

bool server_learn(struct session *s, struct bytes address, uint32_t *ret_server)
{
	struct server *v;

	if (!trial_allows(address, s->given_count == 0))
		return false;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (bytes_equal(bytes_of_text(s->servers[i].address), address)) {
			s->servers[i].named_ns = s->now_ns;
			*ret_server = i;
			return true;
		}
	}
	v = server_place(s);
	if (v == NULL)
		return false;
	memset(v, 0, sizeof(*v));
	memcpy(v->address, address.data, address.size);
	v->ask_at_ns = TIME_NEVER;
	v->named_ns = s->now_ns;
	*ret_server = v->replica = (uint32_t)(v - s->servers);
	s->trials.of[v->replica] = (struct trial){0};
	return true;
}

const char *session_server(const struct session *s, uint32_t server)
{
	CHECK(server < s->server_count);
	return s->servers[server].address;
}

uint32_t session_needed_servers(const struct session *s,
				const char *ret_addresses[SESSION_SERVERS_MAX])
{
	uint32_t count = 0;

	if (s->state != SESSION_SAFE && s->state != SESSION_JEOPARDY)
		return 0;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (i < s->given_count || s->servers[i].member)
			ret_addresses[count++] = s->servers[i].address;
	}
	return count;
}

int64_t session_return_within_ns(const struct session *s)
{
	return s->return_within_ns;
}

void session_observe(struct session *s,
		     enum contact (*contact)(const void *context, const char *address),
		     const void *context)
{
	s->contact = contact;
	s->contact_context = context;
}

enum contact server_contact(const struct session *s, const struct server *v)
{
	return s->contact != NULL ? s->contact(s->contact_context, v->address) : CONTACT_NONE;
}

bool server_is_dead_end(const struct session *s, const struct server *v)
{
	return v->referral != NULL && server_contact(s, v->referral) == CONTACT_NONE;
}

uint32_t servers_member_count(const struct session *s)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < s->server_count; i++)
		count += s->servers[i].member;
	return count;
}

static bool is_socket(const struct server *v)
{
	return address_unix_path(bytes_of_text(v->address)) != NULL;
}

/* Whether each connection to this address may lead to another replica. */
bool server_may_be_balancer(const struct session *s, const struct server *v)
{
	return v < s->servers + s->given_count && !v->member && !is_socket(v) &&
	       servers_member_count(s) > 1;
}

/* Whether only a new connection to this address can lead to the master. Several configured
 * addresses are more likely aliases of the replicas, which are not worth further handshakes. */
bool server_needs_redial(const struct session *s, const struct server *v)
{
	const bool is_only = s->given_count == 1;
	bool reaches_member = false;

	if (!server_may_be_balancer(s, v))
		return false;
	for (uint32_t i = 0; i < s->server_count; i++)
		reaches_member |= s->servers[i].member &&
				  server_contact(s, &s->servers[i]) != CONTACT_NONE;
	if (server_is_dead_end(s, v))
		return is_only || !reaches_member;
	return v->vain > 0 && is_only && !reaches_member;
}

enum rank { RANK_CONNECTED, RANK_CONFIGURED, RANK_DEAD_END, RANK_LEARNT, RANK_LOST, RANK_END };

static enum rank rank_of(const struct session *s, uint32_t server)
{
	const struct server *v = &s->servers[server];

	if (server == s->link_server && !(s->given_count == 1 && server_may_be_balancer(s, v)))
		return RANK_LOST;
	if (server_is_dead_end(s, v) && server_may_be_balancer(s, &s->servers[0]))
		return RANK_DEAD_END;
	if (server_contact(s, v) == CONTACT_ESTABLISHED)
		return RANK_CONNECTED;
	return server < s->given_count ? RANK_CONFIGURED : RANK_LEARNT;
}

/* Orders the servers by rank, and randomly within each rank. */
void servers_shuffle(struct session *s, uint32_t order[SESSION_SERVERS_MAX])
{
	enum rank ranks[SESSION_SERVERS_MAX] = {0};
	uint32_t count = 0;

	for (uint32_t i = 0; i < s->server_count; i++)
		ranks[i] = rank_of(s, i);
	for (enum rank rank = RANK_CONNECTED; rank < RANK_END; rank++) {
		for (uint32_t i = 0, first = count; i < s->server_count; i++) {
			uint32_t j;

			if (ranks[i] != rank)
				continue;
			j = first + (uint32_t)rng_below(&s->rng, count - first + 1);
			order[count++] = order[j];
			order[j] = i;
		}
	}
}

/* Whether the cell knows the client by the same name at this server as at the others. A client
 * that names sockets alone is known by its user ID, and any other by its certificate, whichever
 * replica is master. */
bool server_keeps_name(const struct session *s, const struct server *v)
{
	if (!s->config.certified || !is_socket(v))
		return true;
	if (s->id.n != 0)
		return s->by_socket;
	for (uint32_t i = 0; i < s->given_count; i++) {
		if (!is_socket(&s->servers[i]))
			return false;
	}
	return true;
}

/* An address that the cell does not advertise may be the only route to the master. */
bool session_spares_server(const struct session *s, uint32_t server)
{
	return server < s->server_count && crowd_is_there(s) && !s->seeking &&
	       s->servers[server].member && !find_is_linked(s, server);
}
