/*
 * The search of a newcomer: a client that has no session yet.
 *
 * TLS handshakes are most of what a short job costs the cell. No master has told a newcomer how
 * large the cell is, and it has no lease to lose. So it opens few connections, and waits for them.
 */
#include "session/search.h"

#include <stdio.h>

/* Longest wait for the handshakes in progress before another replica is dialled. */
#define DIAL_NEXT_NS (20 * NS_PER_S)
#define ASK_AGAIN_MAX_NS (2 * NS_PER_S)
/* A shorter list of servers probably consists of load balancers. A list of exactly this length may
 * have one for each zone, or name only some of five replicas. */
#define REPLICA_LIST_MIN 3u

bool newcomer_saves_handshakes(const struct session *s)
{
	return s->config.certified && s->id.n == 0;
}

static int64_t patience_ns(const struct session *s)
{
	return time_earlier(s->config.connect_ns / 2, DIAL_NEXT_NS);
}

/* At a load balancer, a second connection can reach another replica than a frozen one. */
static bool lists_replicas(const struct session *s)
{
	const int64_t began_ns = s->connect_until_ns - s->config.connect_ns;

	if (servers_member_count(s) > 0)
		return s->servers[0].member || s->given_count > REPLICA_LIST_MIN;
	return s->given_count > REPLICA_LIST_MIN ||
	       (s->given_count == REPLICA_LIST_MIN && s->now_ns - began_ns < patience_ns(s) / 2);
}

bool newcomer_keeps_handshake(const struct session *s)
{
	return newcomer_saves_handshakes(s) &&
	       (lists_replicas(s) ||
		(s->link_state == LINK_ATTACHING && s->servers[s->link_server].member));
}

/* Every majority contains a replica of the master's quorum. The wait is bounded because the
 * configured addresses need not be distinct replicas. */
int64_t newcomer_dial_at_ns(const struct session *s)
{
	const uint32_t members = servers_member_count(s);
	uint32_t reached = 0, handshakes = 0;

	if (!newcomer_saves_handshakes(s))
		return 0;
	for (uint32_t i = 0; i < s->server_count; i++) {
		const struct server *v = &s->servers[i];
		const enum contact contact = server_contact(s, v);

		handshakes += contact == CONTACT_HANDSHAKE;
		reached += contact != CONTACT_NONE && !v->foreign && !server_is_dead_end(s, v) &&
			   (members == 0 || v->member);
	}
	if (handshakes == 0 || reached < (members > 0 ? 2 : REPLICA_LIST_MIN) ||
	    reached <= (members > 0 ? members : s->given_count) / 2)
		return 0;
	return s->dialled_ns + patience_ns(s);
}

int64_t newcomer_ask_again_ns(const struct session *s)
{
	const int64_t waited_ns = s->now_ns - s->dialled_ns;

	if (!newcomer_saves_handshakes(s) || s->dialled_ns == 0)
		return 0;
	return time_earlier(waited_ns / 4, ASK_AGAIN_MAX_NS);
}

/* Returns a server that has accepted a connection and owes the answer that is needed, or NULL. */
static const struct server *awaited_server(const struct session *s)
{
	const struct server *master = &s->servers[s->link_server], *silent = NULL;
	bool has_answer = false;

	if (s->state != SESSION_CONNECTING || s->probe.confirmed)
		return NULL;
	if (s->link_state == LINK_ATTACHING && server_contact(s, master) != CONTACT_NONE)
		return master;
	for (uint32_t i = 0; i < s->server_count; i++) {
		const struct server *v = &s->servers[i];

		if (v->referral != NULL && server_contact(s, v->referral) == CONTACT_HANDSHAKE)
			return v->referral;
		has_answer |= s->trials.of[i].answered;
		if ((v->vain == 0 || v->timed_out) && server_contact(s, v) != CONTACT_NONE)
			silent = v;
	}
	return has_answer ? NULL : silent;
}

bool session_awaits_server(const struct session *s)
{
	return awaited_server(s) != NULL;
}

bool newcomer_explain(const struct session *s, char *text, size_t size_bytes)
{
	const struct server *v = awaited_server(s);

	if (v == NULL)
		return false;
	snprintf(text, size_bytes,
		 "%.100s accepted the connection, but did not respond in time: the cell may be "
		 "overloaded, so allow more time to connect; otherwise that replica is suspended, "
		 "or another program listens there",
		 v->address);
	return true;
}
