/* Maintains a waiter's ticket, and watches the line and the recipe's nodes. See line.h. */
#include "recipes/line.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

#define LINE_NAME "waiting"
/* A waiter lists the line again when its rank has shrunk by this factor. */
#define RANK_FACTOR 8

_Static_assert(LINE_EVICTED_MAX <= CHUBBY_MULTI_MAX_OPS, "an eviction must fit into one multi");

/* ---- change feeds --------------------------------------------------------------------------- */

static void feed_stop(struct line_feed *f)
{
	chubby_call_discard(f->call);
	f->call = NULL;
}

/* Takes ownership of `path`, which may be NULL. */
static void feed_set_path(struct line_feed *f, char *path)
{
	if (path == NULL || f->path == NULL || strcmp(path, f->path) != 0)
		feed_stop(f);
	free(f->path);
	f->path = path;
}

static enum chubby_code feed_follow(struct line_feed *f, struct attempt *a)
{
	if (f->path == NULL || f->call != NULL)
		return CHUBBY_OK;
	return chubby_changes_start(a->recipe->cell, f->path, f->flags, f->after, recipe_on_done,
				    a->recipe, &f->call, &a->error);
}

/* Returns the kind of the last event that has arrived, or 0. The feed of the recipe's directory
 * also reports tickets, which do not count there. */
static enum chubby_code feed_read(struct line_feed *f, struct attempt *a, int *ret_kind)
{
	struct chubby_changes changes;
	enum chubby_code code;

	*ret_kind = 0;
	if (f->call == NULL || !chubby_call_is_done(f->call))
		return CHUBBY_OK;
	code = chubby_changes_finish(f->call, &changes, &a->error);
	f->call = NULL;
	if (code != CHUBBY_OK)
		return code;
	f->after = changes.revision;
	for (size_t i = 0; i < changes.count; i++) {
		if (strncmp(changes.events[i]->name, LINE_NAME "/", strlen(LINE_NAME "/")) != 0)
			*ret_kind = (int)changes.events[i]->kind;
	}
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

enum chubby_code line_skip_changes(struct line *l)
{
	struct attempt *a = l->attempt;
	struct chubby_changes changes;
	struct chubby_call *call;
	enum chubby_code code;

	/* A request that is still unanswered shows that there is nothing to skip. */
	if (l->nodes.call != NULL && chubby_call_is_done(l->nodes.call))
		feed_stop(&l->nodes);
	code = chubby_changes_start(a->recipe->cell, l->nodes.path, 0, 0, NULL, NULL, &call,
				    &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_changes_finish(call, &changes, &a->error);
	if (code != CHUBBY_OK)
		return code;
	l->nodes.after = changes.revision;
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

/* ---- the shared lock ------------------------------------------------------------------------ */

static enum chubby_code lock_request(struct line *l)
{
	const struct chubby_acquire_options o = {.mode = CHUBBY_SHARED};
	struct attempt *a = l->attempt;
	enum chubby_code code = step_open(a, a->recipe->path, CHUBBY_READ | CHUBBY_WRITE, NULL,
					  &l->lock);

	if (code == CHUBBY_OK)
		code = chubby_set_owner(l->lock, a->recipe->owner, &a->error);
	if (code == CHUBBY_OK)
		code = chubby_set_wait_flags(l->lock, CHUBBY_PROBE, &a->error);
	if (code == CHUBBY_OK)
		code = chubby_acquire_start(l->lock, &o, recipe_on_done, a->recipe,
					    &l->lock_request, &a->error);
	return code;
}

enum chubby_code line_approach(struct line *l, struct attempt *a)
{
	const int64_t lock_delay_ms = a->lock_delay_ms, start_ns = clock_now_ns();
	enum chubby_code code;

	*l = (struct line){
		.attempt = a,
		.path = mem_format("%s/" LINE_NAME, a->recipe->path),
		.nodes = {.path = mem_strdup(a->recipe->path), .flags = CHUBBY_WATCH_BELOW},
	};
	a->lock_delay_ms = 0;
	code = step_lock(a, a->recipe->path, 0, NULL, CHUBBY_SHARED, &l->lock);
	a->lock_delay_ms = lock_delay_ms;
	l->write_ns = clock_now_ns() - start_ns;
	return code == CHUBBY_BUSY ? lock_request(l) : code;
}

enum chubby_code line_count_waiters(struct line *l, size_t *ret_count)
{
	struct chubby_stat stat;
	enum chubby_code code = step_stat(l->attempt, l->lock, &stat);

	if (code == CHUBBY_OK)
		*ret_count = (size_t)stat.lock_holders + stat.lock_waiters;
	return code;
}

/* ---- tickets -------------------------------------------------------------------------------- */

static enum chubby_code ticket_create(struct line *l)
{
	const int flags = CHUBBY_READ | CHUBBY_CREATE;
	const int64_t start_ns = clock_now_ns();
	struct chubby_handle *directory = NULL;
	struct attempt *a = l->attempt;
	enum chubby_code code;

	chubby_close_start(l->ticket);
	l->ticket = NULL;
	feed_set_path(&l->own, mem_format("%s/%020" PRIu64 "-%" PRIu64 "-%" PRIu64, l->path,
					  l->arrival, l->unique, l->evictions));
	while ((code = step_open(a, l->own.path, flags | CHUBBY_EPHEMERAL, NULL, &l->ticket)) ==
	       CHUBBY_NOT_FOUND) {
		code = step_open(a, l->path, flags | CHUBBY_DIRECTORY, NULL, &directory);
		if (code != CHUBBY_OK)
			break;
		chubby_close_start(directory);
	}
	l->write_ns = time_earlier(l->write_ns, clock_now_ns() - start_ns);
	return code;
}

static bool is_ticket(const struct chubby_dir_entry *e, uint64_t *ret_evictions)
{
	const char *rest = number_behind(e->name, "", ret_evictions);

	for (int field = 0; field < 2 && rest != NULL; field++)
		rest = number_behind(rest, "-", ret_evictions);
	return rest != NULL && rest[0] == '\0' && e->stat.ephemeral;
}

static void front_clear(struct line *l)
{
	for (size_t i = 0; i < l->rank && i < LINE_EVICTED_MAX; i++)
		free(l->front[i]);
	l->rank = 0;
	l->first_evictions = 0;
}

/* Selects the ticket whose deletion brings this waiter much closer to the front. Every waiter
 * learns when it is second, because it then supervises the first. */
static char *ticket_to_watch(const struct line *l, const char *const names[])
{
	size_t next_rank = l->rank / RANK_FACTOR;

	if (l->rank == 0)
		return NULL;
	if (next_rank == 0 && l->rank > 1)
		next_rank = 1;
	return mem_format("%s/%s", l->path, names[l->rank - 1 - next_rank]);
}

/* NOT_FOUND: this waiter's ticket is missing. */
static enum chubby_code tickets_list(struct line *l)
{
	const char *own = strrchr(l->own.path, '/') + 1, **names;
	struct chubby_dir dir;
	enum chubby_code code = line_skip_changes(l);

	if (code == CHUBBY_OK)
		code = step_list_path(l->attempt, l->path, &dir);
	if (code != CHUBBY_OK)
		return code;
	front_clear(l);
	l->length = 0;
	names = mem_alloc((dir.count + 1) * sizeof(names[0]));
	code = CHUBBY_NOT_FOUND;
	for (size_t i = 0; i < dir.count; i++) {
		const char *name = dir.entries[i].name;
		uint64_t evictions = 0;

		if (!is_ticket(&dir.entries[i], &evictions))
			continue;
		l->length++;
		if (strcmp(name, own) == 0)
			code = CHUBBY_OK;
		if (strcmp(name, own) >= 0)
			continue;
		if (l->rank == 0)
			l->first_evictions = evictions;
		if (l->rank < LINE_EVICTED_MAX)
			l->front[l->rank] = mem_format("%s/%s", l->path, name);
		names[l->rank++] = name;
	}
	feed_set_path(&l->ahead, ticket_to_watch(l, names));
	l->own.after = l->ahead.after = l->nodes.after;
	free(names);
	chubby_dir_free(&dir);
	return code;
}

static void ticket_drop(struct line *l)
{
	feed_set_path(&l->own, NULL);
	feed_set_path(&l->ahead, NULL);
	chubby_close_start(l->ticket);
	l->ticket = NULL;
	front_clear(l);
}

/* If the cell does not let a waiter use the line, the waiter acts as if it were first. That is less
 * fair, but a full cell must still drain its queues. */
static enum chubby_code refusal_absorb(struct line *l, enum chubby_code code)
{
	if (code != CHUBBY_STORAGE_FULL && code != CHUBBY_PERMISSION_DENIED &&
	    code != CHUBBY_NOT_DIRECTORY && code != CHUBBY_LOCK_HELD && code != CHUBBY_NOT_EMPTY)
		return code;
	ticket_drop(l);
	return CHUBBY_OK;
}

enum chubby_code line_update(struct line *l)
{
	enum chubby_code code = CHUBBY_OK;

	if (l->arrival == 0) {
		code = line_skip_changes(l);
		if (code != CHUBBY_OK)
			return code;
		l->arrival = l->nodes.after;
		clock_random_bytes(&l->unique, sizeof(l->unique));
		code = ticket_create(l);
	}
	while (code == CHUBBY_OK && l->ticket != NULL &&
	       (code = tickets_list(l)) == CHUBBY_NOT_FOUND) {
		l->evictions++;
		code = ticket_create(l);
	}
	return refusal_absorb(l, code);
}

void line_leave(struct line *l)
{
	/* In this order, the next waiter does not mistake this one for an evicted waiter. */
	chubby_call_discard(l->lock_request);
	chubby_close_start(l->lock);
	ticket_drop(l);
	feed_set_path(&l->nodes, NULL);
	free(l->path);
}

bool line_is_first(const struct line *l)
{
	return l->rank == 0 && l->lock_request == NULL;
}

enum chubby_code line_first_remains(struct line *l, bool *ret_remains)
{
	struct chubby_contents unused = {0};
	enum chubby_code code = l->rank == 0 ? CHUBBY_OK
					     : step_read(l->attempt, l->front[0], &unused, NULL);

	chubby_contents_free(&unused);
	*ret_remains = code == CHUBBY_OK;
	return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : refusal_absorb(l, code);
}

enum chubby_code line_count_evicted(struct line *l, size_t *ret_count)
{
	struct chubby_handle *directory = NULL;
	struct chubby_stat stat = {0};
	size_t waiters = 0;
	enum chubby_code code = line_count_waiters(l, &waiters);

	if (code == CHUBBY_OK)
		code = step_open(l->attempt, l->path, CHUBBY_READ, NULL, &directory);
	if (code == CHUBBY_OK)
		code = step_stat(l->attempt, directory, &stat);
	chubby_close_start(directory);
	*ret_count = waiters > stat.child_count ? waiters - stat.child_count : 0;
	if (code == CHUBBY_NOT_FOUND || code == CHUBBY_HANDLE_STALE)
		return CHUBBY_OK;
	return refusal_absorb(l, code);
}

enum chubby_code line_evict(struct line *l, size_t count)
{
	struct chubby_op ops[LINE_EVICTED_MAX];

	CHECK(count > 0 && count <= l->rank && count <= LINE_EVICTED_MAX);
	for (size_t i = 0; i < count; i++)
		ops[i] = (struct chubby_op){.kind = CHUBBY_OP_DELETE, .path = l->front[i]};
	return refusal_absorb(l, step_multi(l->attempt, ops, count));
}

/* ---- waiting -------------------------------------------------------------------------------- */

static enum chubby_code news_read(struct line *l, bool wants_changes, enum line_news *news)
{
	struct attempt *a = l->attempt;
	int own = 0, ahead = 0, nodes = 0;
	enum chubby_code code;

	if (l->lock_request != NULL && chubby_call_is_done(l->lock_request)) {
		code = chubby_acquire_finish(l->lock_request, &a->error);
		l->lock_request = NULL;
		*news = LINE_MOVED;
		return code == CHUBBY_LOCK_LOST ? CHUBBY_OK : code;
	}
	code = feed_read(&l->own, a, &own);
	if (code == CHUBBY_OK)
		code = feed_read(&l->ahead, a, &ahead);
	if (code == CHUBBY_OK && own == 0 && ahead == 0) {
		code = wants_changes ? feed_read(&l->nodes, a, &nodes) : CHUBBY_OK;
		*news = nodes != 0 ? LINE_CHANGED : LINE_QUIET;
		return code;
	}
	*news = LINE_MOVED;
	if (code != CHUBBY_OK)
		return refusal_absorb(l, code);
	if (own != 0 || l->rank != 1 || ahead != CHUBBY_EVENT_NODE_DELETED)
		return line_update(l);
	/* The usual handover needs no listing. */
	l->nodes.after = l->ahead.after;
	feed_set_path(&l->ahead, NULL);
	front_clear(l);
	return CHUBBY_OK;
}

enum chubby_code line_await(struct line *l, bool wants_changes, int64_t until_ns,
			    enum line_news *ret_news)
{
	struct line_feed *const feeds[] = {&l->own, &l->ahead, &l->nodes};
	struct attempt *a = l->attempt;
	enum chubby_code code = CHUBBY_OK;

	*ret_news = LINE_QUIET;
	while (code == CHUBBY_OK && *ret_news == LINE_QUIET) {
		struct chubby_call *calls[4] = {l->lock_request};
		size_t count = l->lock_request != NULL ? 1 : 0;

		for (size_t i = 0; i < (wants_changes ? 3u : 2u); i++) {
			code = feed_follow(feeds[i], a);
			if (code != CHUBBY_OK)
				return code;
			if (feeds[i]->call != NULL)
				calls[count++] = feeds[i]->call;
		}
		code = recipe_sleep(a->recipe, calls, count, time_earlier(until_ns, a->until_ns));
		if (code == CHUBBY_CANCELLED || clock_now_ns() >= a->until_ns)
			return attempt_fail(a, code != CHUBBY_OK ? code : CHUBBY_DEADLINE_EXCEEDED,
					    "the wait was cancelled, or timed out");
		code = news_read(l, wants_changes, ret_news);
		if (clock_now_ns() >= until_ns)
			break;
	}
	return code;
}
