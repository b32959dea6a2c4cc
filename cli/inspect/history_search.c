/* Merges the pages of a search. */
#include "history_search.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "inspect.h"

int64_t hold_latest_unix_ms(const struct wire_hold *h)
{
	return h->end == WIRE_HOLD_RUNNING ? h->who.since_unix_ms : h->ended_unix_ms;
}

/* The copy and its texts are one allocation. */
static struct wire_hold *hold_copy(struct wire_hold h)
{
	struct bytes *const texts[] = {
		&h.path,        &h.reason,    &h.who.principal,    &h.who.host,
		&h.who.command, &h.who.owner, &h.who.awaited_path, NULL};
	struct wire_hold *copy;
	size_t size = sizeof(h);
	uint8_t *at;

	for (size_t i = 0; texts[i] != NULL; i++)
		size += texts[i]->size;
	copy = mem_alloc(size);
	at = (uint8_t *)(copy + 1);
	for (size_t i = 0; texts[i] != NULL; i++) {
		if (texts[i]->size > 0)
			memcpy(at, texts[i]->data, texts[i]->size);
		texts[i]->data = at;
		at += texts[i]->size;
	}
	h.who.within = NULL;
	h.who.within_count = 0;
	*copy = h;
	return copy;
}

static int compare(uint64_t a, uint64_t b)
{
	return a < b ? -1 : a > b;
}

static int grant_compare(const struct wire_lock_party *a, const struct wire_lock_party *b)
{
	if (a->since_unix_ms != b->since_unix_ms)
		return a->since_unix_ms < b->since_unix_ms ? -1 : 1;
	if (a->fencing_token != b->fencing_token)
		return compare(a->fencing_token, b->fencing_token);
	return a->session.n != b->session.n ? compare(a->session.n, b->session.n)
					    : compare(a->handle.n, b->handle.n);
}

static int by_grant(const void *left, const void *right)
{
	const struct wire_hold *a = *(struct wire_hold *const *)left;
	const struct wire_hold *b = *(struct wire_hold *const *)right;
	const int order = grant_compare(&a->who, &b->who);

	return order != 0 ? order : compare(b->ended_revision, a->ended_revision);
}

static uint64_t latest_revision(const struct wire_hold *h)
{
	return h->end == WIRE_HOLD_RUNNING ? h->who.fencing_token : h->ended_revision;
}

static int newest_first(const void *left, const void *right)
{
	const struct wire_hold *a = *(struct wire_hold *const *)left;
	const struct wire_hold *b = *(struct wire_hold *const *)right;

	if (hold_latest_unix_ms(a) != hold_latest_unix_ms(b))
		return hold_latest_unix_ms(a) > hold_latest_unix_ms(b) ? -1 : 1;
	if (latest_revision(a) != latest_revision(b))
		return compare(latest_revision(b), latest_revision(a));
	return grant_compare(&b->who, &a->who);
}

/* A hold that ends during the search is reported twice: as running, and as ended. */
static void duplicates_remove(struct newest_holds *n)
{
	size_t kept = 1;

	qsort(n->holds, n->count, sizeof(struct wire_hold *), by_grant);
	for (size_t i = 1; i < n->count; i++) {
		if (n->holds[i]->end == WIRE_HOLD_RUNNING &&
		    grant_compare(&n->holds[i]->who, &n->holds[kept - 1]->who) == 0)
			free(n->holds[i]);
		else
			n->holds[kept++] = n->holds[i];
	}
	n->count = kept;
}

void newest_holds_sort(struct newest_holds *n)
{
	if (n->count == 0)
		return;
	duplicates_remove(n);
	qsort(n->holds, n->count, sizeof(struct wire_hold *), newest_first);
	if (n->limit == 0 || n->count < n->limit)
		return;
	n->oldest_unix_ms = hold_latest_unix_ms(n->holds[n->limit - 1]);
	while (n->count > n->limit)
		free(n->holds[--n->count]);
}

void newest_holds_add(struct newest_holds *n, const struct wire_hold *h)
{
	if (hold_latest_unix_ms(h) < n->oldest_unix_ms)
		return;
	if (n->count == n->capacity) {
		n->capacity = 2 * n->capacity + 64;
		n->holds = mem_realloc_array(n->holds, n->capacity, sizeof(struct wire_hold *));
	}
	n->holds[n->count++] = hold_copy(*h);
	if (n->count == 2 * n->limit || (n->count == n->limit && n->oldest_unix_ms == 0))
		newest_holds_sort(n);
}

void newest_holds_release(struct newest_holds *n)
{
	for (size_t i = 0; i < n->count; i++)
		free(n->holds[i]);
	free(n->holds);
}

struct bytes cursor_keep(struct bytes cursor, uint8_t ret_bytes[WIRE_CURSOR_MAX_BYTES])
{
	CHECK(cursor.size <= WIRE_CURSOR_MAX_BYTES); /* the decoder enforces this */
	if (cursor.size > 0)
		memcpy(ret_bytes, cursor.data, cursor.size);
	return (struct bytes){ret_bytes, cursor.size};
}

struct path_access path_access_fetch(const struct cli *c, struct chubby_operator *o,
				     const char *path)
{
	const struct request r = {.kind = MESSAGE_CHECK_ACCESS,
				  .check_access.path = bytes_of_text(path)};
	struct path_access access = {0};
	struct reply reply = {0};
	struct arena arena;

	lock_arena_init(&arena);
	if (operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &reply, NULL) ==
	    ERROR_OK)
		access = (struct path_access){true, reply.check_access.role == 0};
	arena_release(&arena);
	return access;
}
