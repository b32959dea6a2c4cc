/* The cursor of a search, and the check of what its caller may see. */
#include "master/inspect/search.h"

#define CURSOR_BYTES 9 /* the phase, then the position in big-endian order */

static bool has_same_acls(const struct node *a, const struct node *b)
{
	return bytes_equal(node_acl(a)[ACL_READ], node_acl(b)[ACL_READ]) &&
	       bytes_equal(node_acl(a)[ACL_WRITE], node_acl(b)[ACL_WRITE]);
}

static bool may_see(struct hold_search *query, const struct node *n)
{
	struct search *s = (struct search *)query;
	struct read_check check = {.principal = s->in->r->principal};
	const uint64_t before = rights_work(s->master);

	if (s->checked == NULL || !has_same_acls(s->checked, n)) {
		s->checked = n;
		s->is_allowed = may_see_lock(s->master, &check, n);
		query->work += (rights_work(s->master) - before) *
			       (SEARCH_WORK_MAX / RIGHTS_WORK_MAX);
	}
	return s->is_allowed;
}

bool search_begin(struct search *s, struct bytes cursor)
{
	if (!may_look(s->master, s->in->r->principal))
		s->query.may_see = may_see;
	if (cursor.size == 0)
		return true;
	if (cursor.size != CURSOR_BYTES || cursor.data[0] < s->phase ||
	    cursor.data[0] >= PHASE_END) {
		reply_error(s->master, s->in->call, s->in->r->kind, ERROR_INVALID_ARGUMENT,
			    "the cursor does not belong to this query");
		return false;
	}
	s->phase = (enum search_phase)cursor.data[0];
	for (size_t i = 1; i < CURSOR_BYTES; i++)
		s->position = s->position << 8 | cursor.data[i];
	return true;
}

void search_advance(struct search *s, uint64_t position)
{
	s->position = position;
	if (position == 0)
		s->phase++;
}

struct bytes search_continue(struct search *s)
{
	uint8_t cursor[CURSOR_BYTES];

	if (s->phase == PHASE_LOCKS && s->query.work < SEARCH_WORK_MAX)
		search_advance(s, cell_search_locks(s->master->cell, &s->query, s->position));
	if (s->phase == PHASE_HISTORY && s->query.work < SEARCH_WORK_MAX)
		search_advance(s, cell_search_holds(s->master->cell, &s->query, s->position));
	if (s->phase == PHASE_END)
		return BYTES_NONE;
	cursor[0] = (uint8_t)s->phase;
	for (size_t i = 1; i < CURSOR_BYTES; i++)
		cursor[i] = (uint8_t)(s->position >> 8 * (CURSOR_BYTES - 1 - i));
	return output_copy(s->master, (struct bytes){cursor, CURSOR_BYTES});
}
