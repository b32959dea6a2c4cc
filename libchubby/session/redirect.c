/*
 * Gives a session the current addresses of its cell, after the table of cells or DNS has changed.
 *
 * The new addresses may belong to another cell of the same name, such as one that was restored from
 * a backup. A session that holds anything must never move there. It only adds the addresses to its
 * search, in which the cell ID excludes the servers of other cells.
 */
#include "session/search.h"

#include <string.h>

bool session_is_searching(const struct session *s)
{
	return (s->seeking || s->link_state != LINK_LIVE) &&
	       (s->state == SESSION_CONNECTING || s->state == SESSION_SAFE ||
		s->state == SESSION_JEOPARDY);
}

static bool is_listed(const struct session_config *to, const struct server *v)
{
	for (uint32_t i = 0; i < to->server_count; i++) {
		if (strcmp(to->servers[i], v->address) == 0)
			return true;
	}
	return false;
}

static bool is_given(const struct session *s, const char *address)
{
	for (uint32_t i = 0; i < s->given_count; i++) {
		if (strcmp(s->servers[i].address, address) == 0)
			return true;
	}
	return false;
}

static bool id_equals(const struct cell_id *id, const uint8_t *bytes)
{
	return bytes == NULL ? !id->known
			     : id->known && memcmp(id->bytes, bytes, sizeof(id->bytes)) == 0;
}

static bool is_unchanged(const struct session *s, const struct session_config *to)
{
	bool is_same = id_equals(&s->wanted, to->cell_id) && s->config.certified == to->certified;

	for (uint32_t i = 0; i < s->given_count; i++)
		is_same = is_same && is_listed(to, &s->servers[i]);
	for (uint32_t i = 0; i < to->server_count; i++)
		is_same = is_same && is_given(s, to->servers[i]);
	return is_same;
}

/* Whether to give up a session whose lease has run out, because its cell was replaced. Otherwise a
 * session without handles, or with an unlimited grace period, would wait forever. It is kept while
 * its cell is still listed, because only this session can learn the outcome of its writes. */
static bool is_superseded(const struct session *s, const struct session_config *to)
{
	bool has_foreign = false;

	if (s->state != SESSION_JEOPARDY || s->closing)
		return false;
	if (s->config.certified != to->certified ||
	    (to->cell_id != NULL && !id_equals(&s->cell_id, to->cell_id)))
		return true;
	for (uint32_t i = 0; i < s->server_count; i++) {
		const struct server *v = &s->servers[i];

		if (!is_listed(to, v))
			continue;
		if (v->own && !v->foreign)
			return false;
		has_foreign = has_foreign || v->foreign;
	}
	return has_foreign || session_has_nothing(s);
}

static void servers_add(struct session *s, const struct session_config *to)
{
	uint32_t index;

	for (uint32_t i = 0; i < to->server_count; i++)
		(void)server_learn(s, bytes_of_text(to->servers[i]), &index);
}

static void servers_replace(struct session *s, const struct session_config *to)
{
	link_drop(s);
	find_end(s);
	s->server_count = s->given_count = s->link_server = 0;
	memset(&s->trials, 0, sizeof(s->trials));
	s->cells_trouble[0] = '\0';
	s->agreed.known = s->unauthenticated = false;
	s->refusal[0] = '\0';
	s->config.certified = to->certified;
	cell_want(s, to->cell_id);
	servers_add(s, to);
	CHECK(s->server_count >= 1);
	s->given_count = s->server_count;
}

bool session_redirect(struct session *s, int64_t now_ns, const struct session_config *to)
{
	const bool is_bound = s->id.n != 0;

	/* A tick could queue actions that refer to the servers which are about to be replaced. */
	if (s->given_count == 0)
		session_tick(s, now_ns);
	s->now_ns = now_ns;
	if (!session_is_searching(s) && s->state != SESSION_RESTING)
		return false;
	if (is_unchanged(s, to))
		return !is_bound;
	if (is_bound && !is_superseded(s, to)) {
		if (s->cell_id.known)
			servers_add(s, to);
		if (s->seeking)
			find_begin(s);
		return false;
	}
	if (is_bound && !session_has_nothing(s)) {
		session_expire(s, ERROR_SESSION_EXPIRED,
			       bytes_of_text("the lease has run out, and the cell was replaced"));
		return false;
	}
	servers_replace(s, to);
	if (is_bound)
		rest_begin(s);
	else if (s->state == SESSION_CONNECTING)
		find_begin(s);
	return true;
}
