/*
 * Exactly-once. A session numbers its changing requests from 1, and tells with each of them the
 * lowest number whose answer it still misses. Results from that number on are kept. So a request
 * that comes twice, through whichever master, is answered and not applied again.
 *
 *     dropped │ lowest unanswered ... + 63 │ refused
 *
 * A number below the lowest unanswered one is refused, since its result may be dropped. So is one
 * beyond the window, since its result would not fit.
 */
#include "cell/cell_internal.h"

#include "base/check.h"

#include <string.h>

/* Returns the position of the first result with at least this number. */
static uint32_t result_position(const struct session *s, uint64_t number)
{
	uint32_t at = s->result_count;

	/* The search starts at the end: most new results have the highest number. */
	while (at > 0 && s->results[at - 1].number >= number)
		at--;
	return at;
}

enum error result_find(const struct session *s, uint64_t number, uint64_t lowest_unanswered,
		       enum entry_kind kind, const struct stored_result **ret_stored)
{
	uint32_t at = result_position(s, number);

	if (at < s->result_count && s->results[at].number == number) {
		/* The answer to another kind of request would be wrong. */
		if (s->results[at].kind != kind)
			return ERROR_INVALID_ARGUMENT;
		*ret_stored = &s->results[at];
		return ERROR_OK;
	}
	if (lowest_unanswered < s->lowest_unanswered)
		lowest_unanswered = s->lowest_unanswered;
	if (number < lowest_unanswered || number - lowest_unanswered >= CELL_RESULTS_MAX)
		return ERROR_REQUEST_OUT_OF_WINDOW;
	return ERROR_NOT_FOUND;
}

bool result_is_awaited(const struct cell *c, const struct entry *e)
{
	const struct session_entry *entry = session_find(c, e->session);
	const struct session *s = entry != NULL ? &entry->session : NULL;
	uint32_t at;

	if (s == NULL || e->after < e->lowest_unanswered || e->after < s->lowest_unanswered)
		return false;
	at = result_position(s, e->after);
	return at == s->result_count || s->results[at].number != e->after;
}

static void forget_below(struct cell *c, struct session *s, uint64_t lowest_unanswered)
{
	uint32_t gone = result_position(s, lowest_unanswered);

	for (uint32_t i = 0; i < gone; i++)
		digest_subtract(&c->digest, digest_of_result(s->id, &s->results[i]));
	s->result_count -= gone;
	if (gone > 0)
		memmove(s->results, s->results + gone, s->result_count * sizeof(s->results[0]));
}

static void make_room(struct session_entry *s)
{
	struct session *session = &s->session;
	uint32_t wanted = s->result_capacity;

	if (session->result_count == s->result_capacity)
		wanted = grown_capacity(wanted, session->result_count + 1);
	else if (session->result_count < s->result_capacity / 4)
		wanted = s->result_capacity / 2; /* a burst is over */
	if (wanted == s->result_capacity)
		return;
	s->result_capacity = wanted;
	session->results = mem_realloc_array(session->results, wanted, sizeof(session->results[0]));
}

void result_append(struct session_entry *s, const struct stored_result *stored)
{
	struct session *session = &s->session;
	uint32_t at = result_position(session, stored->number);

	make_room(s);
	memmove(session->results + at + 1, session->results + at,
		(session->result_count - at) * sizeof(session->results[0]));
	session->results[at] = *stored;
	session->result_count++;
	CHECK(session->result_count <= CELL_RESULTS_MAX);
}

void result_store(struct cell *c, struct session_entry *s, uint64_t lowest_unanswered,
		  const struct stored_result *stored)
{
	struct session *session = &s->session;

	if (lowest_unanswered > session->lowest_unanswered) {
		session->lowest_unanswered = lowest_unanswered;
		forget_below(c, session, lowest_unanswered);
	}
	CHECK(stored->number >= session->lowest_unanswered);
	result_append(s, stored);
	digest_add(&c->digest, digest_of_result(session->id, stored));
	session_touch(c, s);
}

enum error cell_stored_result(const struct cell *c, struct session_id session, uint64_t number,
			      uint64_t lowest_unanswered, enum entry_kind kind,
			      struct result *ret_result)
{
	const struct session_entry *s = session_find(c, session);
	const struct stored_result *stored;
	enum error error;

	if (s == NULL)
		return ERROR_SESSION_EXPIRED;
	error = result_find(&s->session, number, lowest_unanswered, kind, &stored);
	if (error == ERROR_OK)
		*ret_result = stored->result;
	return error;
}
