#include "replica/board/board_slots.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/formats/recipe_nodes.h"
#include "master/master.h"
#include "replica/board/board_json.h"
#include "replica/board/board_recipes.h"

#define SEARCH_STEPS (4 * BOARD_PAGE_VISITS)

/* The slots or shards that are in use. */
struct usage {
	uint32_t held, delayed;
	const struct node *nodes[BOARD_PARTS_MAX]; /* those that are held */
	const struct node
		*next_free; /* the one whose lock-delay ends first, if the master is asked */
};

static void usage_read(const struct board_source *from, const struct board_parts *parts,
		       struct usage *u)
{
	u->held = u->delayed = 0;
	u->next_free = NULL;
	for (uint32_t i = 0; i < parts->count; i++) {
		char text[BOARD_PART_PATH_BYTES];
		const struct node *n = cell_node_at(from->cell, board_part_path(parts, i, text));

		if (n == NULL || n->lock == NULL)
			continue;
		if (n->lock->holder_count > 0) {
			u->nodes[u->held++] = n;
		} else if (n->lock->delay_ns > 0) {
			u->delayed++;
			if (from->master != NULL &&
			    (u->next_free == NULL ||
			     master_lock_delay_left_ns(from->master, n) <
				     master_lock_delay_left_ns(from->master, u->next_free)))
				u->next_free = n;
		}
	}
}

/* ---- searching ------------------------------------------------------------------------------ */

struct search {
	const struct cell *cell;
	struct bytes prefix, after;
	struct awaited_semaphores *found;
	uint32_t steps;
};

static bool has_prefix(const struct search *s, const struct node *n)
{
	return n->path.size >= s->prefix.size &&
	       memcmp(n->path.data, s->prefix.data, s->prefix.size) == 0;
}

/* Returns the file with the count, if the directory is a semaphore in use that is searched for. */
static const struct node *candidate(const struct search *s, const struct node *directory)
{
	const struct board_parts parts = board_parts_of(s->cell, directory);

	return parts.is_semaphore && parts.file->lock->holder_count > 0 &&
			       has_prefix(s, parts.file) &&
			       bytes_compare(parts.file->path, s->after) > 0
		       ? parts.file
		       : NULL;
}

static void keep(struct awaited_semaphores *found, const struct node *file)
{
	if (found->count < BOARD_PAGE_VISITS)
		found->files[found->count++] = file;
	else
		found->is_complete = false;
}

static void visit_line(void *context, const struct census_line *line)
{
	const struct search *s = context;
	const struct node *file = line->is_queue ? NULL
						 : candidate(s, cell_node_at(s->cell, line->path));

	if (file != NULL)
		keep(s->found, file);
}

static void visit_directory(struct search *s, const struct node *directory)
{
	const struct node *file = candidate(s, directory), *n;
	struct bytes after = bytes_of_text(SLOT_PREFIX);
	uint32_t held = 0;

	if (file == NULL)
		return;
	/* The names of the slots sort before that of the file. */
	while ((n = cell_child_after(s->cell, directory->instance, after)) != NULL && n != file) {
		if (s->steps++ >= SEARCH_STEPS) {
			s->found->is_complete = false;
			return;
		}
		after = node_name(n);
		held += slot_of_name(after) != 0 && n->lock != NULL && n->lock->holder_count > 0;
	}
	if (file->lock->holder_count > held)
		keep(s->found, file);
}

/* A directory without grandchildren takes one step, however many locks it has. Returns false if the
 * steps did not suffice. */
static bool search_locks(struct search *s)
{
	uint8_t text[CELL_NUMBERED_PATH_BYTES + 2];
	struct bytes after = s->after;
	const struct node *n;

	while ((n = cell_used_lock_after(s->cell, after, false)) != NULL && has_prefix(s, n)) {
		const struct node *d = n->znode == NULL ? cell_node(s->cell, n->parent) : NULL;

		if (s->steps++ >= SEARCH_STEPS)
			return false;
		after = n->path;
		if (d != NULL && cell_use_below(s->cell, d).nodes <= d->child_count) {
			if (d->parent == 0)
				break;
			visit_directory(s, d);
			memcpy(text, d->path.data, d->path.size);
			text[d->path.size] = '/';
			text[d->path.size + 1] = 0xff;
			after = (struct bytes){text, d->path.size + 2};
		} else if (d != NULL && bytes_equal(node_name(n), bytes_of_text(SLOTS_NAME))) {
			visit_directory(s, d);
		}
	}
	return true;
}

static int by_path(const void *left, const void *right)
{
	const struct node *const *a = left, *const *b = right;

	return bytes_compare((*a)->path, (*b)->path);
}

void board_find_semaphores(const struct board_source *from, struct bytes prefix, struct bytes after,
			   struct awaited_semaphores *ret_found)
{
	struct search s = {from->cell, prefix, after, ret_found, 0};

	ret_found->count = 0;
	ret_found->is_complete = true;
	if (from->master != NULL &&
	    master_census(from->master, &(struct census){0}, SEARCH_STEPS, visit_line, &s) &&
	    ret_found->is_complete) {
		qsort(ret_found->files, ret_found->count, sizeof(const struct node *), by_path);
		return;
	}
	ret_found->count = 0;
	ret_found->is_complete = true;
	if (!search_locks(&s))
		ret_found->is_complete = false;
}

/* ---- one semaphore, shard group or queue ---------------------------------------------------- */

static int by_number(const void *left, const void *right)
{
	const uint64_t *a = left, *b = right;

	return (*a > *b) - (*a < *b);
}

/* Writes a page of the users that have no slot, and returns the number of all of them. */
static uint32_t infer_waiters(const struct lock *users, const struct usage *u, uint32_t first,
			      struct census_waiter ret_waiters[BOARD_PAGE_ROWS])
{
	uint64_t inside[SLOTS_MAX];
	uint32_t slots_of[SLOTS_MAX] = {0}, count = 0;

	for (uint32_t i = 0; i < u->held; i++)
		inside[i] = u->nodes[i]->lock->holders[0].session.n;
	qsort(inside, u->held, sizeof(inside[0]), by_number);
	/* A session may have several slots. A search for it always ends at the same element. */
	for (uint32_t i = 0; i < u->held; i++) {
		const uint64_t *at = bsearch(&inside[i], inside, u->held, sizeof(*at), by_number);

		CHECK(at != NULL);
		slots_of[at - inside]++;
	}
	for (uint32_t i = 0; i < users->holder_count; i++) {
		const struct lock_holder *h = lock_holder_at(users, i);
		const uint64_t *at = bsearch(&h->session.n, inside, u->held, sizeof(*at),
					     by_number);

		if (at != NULL && slots_of[at - inside] > 0) {
			slots_of[at - inside]--;
			continue;
		}
		if (count >= first && count - first < BOARD_PAGE_ROWS)
			ret_waiters[count - first] = (struct census_waiter){h->session, h->owner,
									    h->since_unix_ms};
		count++;
	}
	return count;
}

/* Closes an object after the page of its `count` waiters that begins at `first`. */
static void end_with_waiters(struct buffer *b, const struct board_source *from,
			     const struct census_waiter page[BOARD_PAGE_ROWS], uint32_t first,
			     uint32_t count)
{
	CHECK(json_add(b, ",\"waiters\":["));
	for (uint32_t i = 0; first + i < count && i < BOARD_PAGE_ROWS; i++)
		CHECK(json_add(b, i > 0 ? "," : "") &&
		      board_add_party(b, from->cell, from->master, page[i].session,
				      page[i].owner) &&
		      json_add(b, ",\"since\":%" PRId64 "}", page[i].since_unix_ms));
	CHECK(json_add(b, "]}"));
}

uint32_t board_add_slots(struct buffer *b, const struct board_source *from, const struct node *n,
			 uint32_t first)
{
	const struct cell *cell = from->cell;
	const struct board_parts parts = board_parts_of(cell, n);
	struct census_waiter waiters[BOARD_PAGE_ROWS] = {0};
	uint32_t waiting = 0;
	struct usage u;

	usage_read(from, &parts, &u);
	if (parts.is_semaphore && from->master != NULL)
		waiting = master_line_waiters(from->master, &from->at, n->path, false, first,
					      BOARD_PAGE_ROWS, waiters);
	if (parts.is_semaphore && waiting == 0)
		waiting = infer_waiters(parts.file->lock, &u, first, waiters);
	if (u.held + u.delayed + waiting == 0) {
		CHECK(json_add(b, "null"));
		return 0;
	}
	CHECK(json_add(b, "{\"kind\":\"%s\",\"holder_count\":%u,\"waiter_count\":%u,\"delayed\":%u",
		       parts.is_semaphore ? "semaphore" : "shards", u.held, waiting, u.delayed));
	if (u.next_free != NULL)
		CHECK(board_add_delay(b, from->master, u.next_free) &&
		      json_add(b, ",\"delayed_path\":") && board_add_path(b, u.next_free));
	CHECK(json_add(b, ",\"holders\":["));
	for (uint32_t i = first; i < u.held && i - first < BOARD_PAGE_ROWS; i++) {
		const struct lock_holder *h = &u.nodes[i]->lock->holders[0];

		CHECK(json_add(b, i > first ? "," : "") &&
		      board_add_party(b, cell, from->master, h->session, h->owner) &&
		      board_add_hold(b, from->master, u.nodes[i], h) && json_add(b, ",\"path\":") &&
		      board_add_path(b, u.nodes[i]) &&
		      json_add(b, ",\"token\":%" PRIu64 "}", u.nodes[i]->lock->period.n));
	}
	CHECK(json_add(b, "]"));
	end_with_waiters(b, from, waiters, first, waiting);
	return u.held > waiting ? u.held : waiting;
}

uint32_t board_add_workers(struct buffer *b, const struct board_source *from, const struct node *n,
			   uint32_t first)
{
	struct census_waiter waiters[BOARD_PAGE_ROWS] = {0};
	uint32_t waiting = 0;

	if (n != NULL && from->master != NULL)
		waiting = master_line_waiters(from->master, &from->at, n->path, true, first,
					      BOARD_PAGE_ROWS, waiters);
	if (waiting == 0) {
		CHECK(json_add(b, "null"));
		return 0;
	}
	CHECK(json_add(b, "{\"waiter_count\":%u", waiting));
	end_with_waiters(b, from, waiters, first, waiting);
	return waiting;
}
