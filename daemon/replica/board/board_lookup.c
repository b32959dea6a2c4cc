#include "replica/board/board_lookup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/units.h"
#include "master/master.h"
#include "replica/board/board_json.h"
#include "replica/board/board_recipes.h"
#include "replica/board/board_slots.h"

/* No row is begun from this size on. The maximum has room for the longest row. */
#define TEXT_ENOUGH_BYTES ((size_t)48 << 10)
#define TEXT_MAX_BYTES ((size_t)2 << 20)
#define PARTIES_LISTED 3       /* holders, and as many waiters, in the row of a list */
#define RECIPE_VISITS_MAX 8192 /* for the summaries of one page */
#define COUNTED_PER_VISIT 8    /* holds and waits that take as long to count as one visit */
#define NEARLY_FULL_PERCENT 80

/* One page of a list while it is written. */
struct listing {
	const struct board_source *from;
	const struct cell *cell;
	enum board_reveal reveal;
	struct buffer *text;
	struct bytes prefix; /* of paths inside the cell; at least "/" */
	struct bytes words;  /* in lower case; empty: every row matches */
	uint8_t words_text[WEB_ARGUMENT_MAX_BYTES];
	uint32_t rows, visits, recipe_visits;
	const struct node *recipe; /* the last one that got a row */
};

static bool is_full(const struct listing *l)
{
	return l->rows == BOARD_PAGE_ROWS || l->text->size >= TEXT_ENOUGH_BYTES ||
	       l->recipe_visits >= RECIPE_VISITS_MAX;
}

static void begin_row(struct listing *l)
{
	CHECK(json_add(l->text, l->rows++ > 0 ? "," : ""));
}

/* Ends the rows and the answer. `next` is empty at the end of the list. */
static void end_page(struct listing *l, struct bytes next)
{
	CHECK(json_add(l->text, "],\"next\":") &&
	      (next.size > 0 ? json_text(l->text, next) : json_add(l->text, "null")) &&
	      json_add(l->text, "}\n"));
}

static void end_numbered_page(struct listing *l, bool continues, uint64_t next)
{
	char digits[CELL_NUMBER_DIGITS + 1];

	(void)snprintf(digits, sizeof(digits), "%" PRIu64, next);
	end_page(l, continues ? bytes_of_text(digits) : BYTES_NONE);
}

/* ---- searching ------------------------------------------------------------------------------ */

static bool starts_with(struct bytes text, struct bytes prefix)
{
	return text.size >= prefix.size &&
	       bytes_equal((struct bytes){text.data, prefix.size}, prefix);
}

/* Only ASCII letters change. */
static struct bytes lower_case(struct bytes text, uint8_t ret_text[WEB_ARGUMENT_MAX_BYTES])
{
	const size_t size = text.size < WEB_ARGUMENT_MAX_BYTES ? text.size : WEB_ARGUMENT_MAX_BYTES;

	for (size_t i = 0; i < size; i++) {
		const uint8_t c = text.data[i];

		ret_text[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
	}
	return (struct bytes){ret_text, size};
}

static bool has_words(const struct listing *l, struct bytes text)
{
	uint8_t room[WEB_ARGUMENT_MAX_BYTES];

	if (l->words.size == 0)
		return true;
	text = lower_case(text, room);
	return memmem(text.data, text.size, l->words.data, l->words.size) != NULL;
}

/* Reads a search that begins with a slash as a prefix, and any other as words. False: no path of
 * this cell has that prefix. */
static bool read_search(struct listing *l, struct bytes search)
{
	const struct bytes names[] = {cell_meta(l->cell)->name, bytes_of_text("local")};
	bool is_above = false;

	if (search.size == 0 || search.data[0] != '/') {
		l->words = lower_case(search, l->words_text);
		return true;
	}
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		char text[CELL_NAME_MAX_BYTES + sizeof("/ls//")];
		struct bytes root;

		(void)snprintf(text, sizeof(text), "/ls/%.*s/", (int)names[i].size,
			       (const char *)names[i].data);
		root = bytes_of_text(text);
		is_above |= starts_with(root, search);
		if (starts_with(search, root)) {
			l->prefix = (struct bytes){search.data + root.size - 1,
						   search.size - root.size + 1};
			return true;
		}
	}
	return is_above;
}

/* An empty text is zero. */
static bool read_number(struct bytes text, uint64_t *ret_number)
{
	*ret_number = 0;
	return text.size == 0 || number_scan(text, UINT64_MAX, ret_number) == text.size;
}

/* Searches only what the page shows, so a search cannot reveal the hidden part of a command. */
static bool session_matches(const struct listing *l, const struct session *s)
{
	char pid[16];

	if (s == NULL)
		return false;
	(void)snprintf(pid, sizeof(pid), "%u", s->pid);
	return has_words(l, s->host) || has_words(l, command_for_display(s->command)) ||
	       has_words(l, s->principal) || bytes_equal(l->words, bytes_of_text(pid));
}

static bool party_matches(struct listing *l, struct session_id session, struct bytes owner)
{
	l->visits++;
	return has_words(l, owner) || session_matches(l, cell_session(l->cell, session));
}

static bool lock_matches(struct listing *l, const struct lock *lock, struct bytes path)
{
	bool found = has_words(l, path);

	for (uint32_t i = 0; !found && i < lock->holder_count && i < BOARD_HOLDERS_SHOWN; i++)
		found = party_matches(l, lock_holder_at(lock, i)->session,
				      lock_holder_at(lock, i)->owner);
	for (uint32_t i = 0; !found && i < lock->waiter_count && i < BOARD_WAITERS_SHOWN; i++)
		found = party_matches(l, lock_waiter_at(lock, i)->session,
				      lock_waiter_at(lock, i)->owner);
	return found;
}

/* ---- locks ---------------------------------------------------------------------------------- */

/* Returns a position in the index just before the prefix. Paths are UTF-8, which has no 0xff. */
static struct bytes before_prefix(struct bytes prefix, uint8_t ret_text[WEB_ARGUMENT_MAX_BYTES + 1])
{
	memcpy(ret_text, prefix.data, prefix.size);
	ret_text[prefix.size - 1]--;
	ret_text[prefix.size] = 0xff;
	return (struct bytes){ret_text, prefix.size + 1};
}

/* The locks of a recipe share one row, unless the prefix selects among them. False: the lock needs
 * a row, and the page is full. */
static bool list_lock(struct listing *l, const struct node *n)
{
	const struct node *recipe = board_recipe_of(l->cell, n);

	if (recipe != NULL && recipe == l->recipe)
		return true;
	if (is_full(l))
		return false;
	begin_row(l);
	if (recipe == NULL || recipe->path.size < l->prefix.size) {
		CHECK(board_add_lock_part(l->text, l->cell, l->from->master, n, 0, PARTIES_LISTED));
		return true;
	}
	CHECK(board_add_recipe(l->text, l->cell, l->from->master, recipe));
	l->recipe = recipe;
	l->recipe_visits += board_recipe_visits(l->cell, recipe);
	return true;
}

/* The waiters of semaphores are not in the cell's index, so this merges the two sorted lists. */
static const struct node *next_lock(const struct listing *l, struct bytes after, bool awaited,
				    const struct awaited_semaphores *semaphores, uint32_t *taken)
{
	const struct node *n = cell_used_lock_after(l->cell, after, awaited);

	if (*taken < semaphores->count &&
	    (n == NULL || bytes_compare(semaphores->files[*taken]->path, n->path) <= 0))
		return semaphores->files[(*taken)++];
	return n;
}

static void list_locks(struct listing *l, struct bytes after, bool awaited)
{
	uint8_t position[WEB_ARGUMENT_MAX_BYTES + 1], text[CELL_PATH_MAX_BYTES];
	struct awaited_semaphores semaphores = {.is_complete = true};
	uint32_t taken = 0;
	const struct node *n;

	if (bytes_compare(after, l->prefix) < 0)
		after = before_prefix(l->prefix, position);
	if (awaited)
		board_find_semaphores(l->from, l->prefix, after, &semaphores);
	CHECK(json_add(l->text, "{\"all_semaphores\":%s,\"rows\":[",
		       semaphores.is_complete ? "true" : "false"));
	while ((n = next_lock(l, after, awaited, &semaphores, &taken)) != NULL) {
		const struct bytes path = path_alias(n->path, n->instance, text);

		if (!starts_with(path, l->prefix)) {
			n = NULL;
			break;
		}
		if (l->visits++ >= BOARD_PAGE_VISITS ||
		    (lock_matches(l, n->lock, path) && !list_lock(l, n)))
			break;
		memcpy(position, path.data, path.size);
		after = (struct bytes){position, path.size};
	}
	end_page(l, n != NULL ? after : BYTES_NONE);
}

/* Writes one lock with a page of its holders and waiters. Returns NULL, or what is wrong. */
static const char *show_lock(struct listing *l, struct bytes full_path, uint64_t first)
{
	struct bytes path = BYTES_NONE;
	const char *trouble = board_inner_path(l->cell, full_path, &path);
	const struct node *n = trouble == NULL ? cell_node_shown_at(l->cell, path) : NULL;
	const struct lock *lock = n != NULL ? n->lock : NULL;
	const uint64_t next = first + BOARD_PAGE_ROWS;
	uint32_t slot_rows, worker_rows;

	if (trouble != NULL)
		return trouble;
	if (first > CELL_WAITERS_MAX)
		return "the argument \"after\" is beyond the longest possible queue";
	CHECK(json_add(l->text, "{\"slots\":"));
	slot_rows = board_add_slots(l->text, l->from, n, (uint32_t)first);
	CHECK(json_add(l->text, ",\"workers\":"));
	worker_rows = board_add_workers(l->text, l->from, n, (uint32_t)first);
	if (n != NULL && board_may_reveal(l->reveal, n))
		CHECK(json_add(l->text, ",\"has_contents\":%s,\"has_children\":%s",
			       n->contents.size > 0 ? "true" : "false",
			       n->child_count > 0 ? "true" : "false"));
	if (l->from->master != NULL)
		CHECK(json_add(l->text, ",\"master_age_ms\":%" PRId64,
			       master_age_ms(l->from->master, &l->from->at)));
	CHECK(json_add(l->text, ",\"rows\":["));
	if (lock != NULL && lock_is_in_use(lock))
		CHECK(board_add_lock_part(l->text, l->cell, l->from->master, n, (uint32_t)first,
					  BOARD_PAGE_ROWS));
	end_numbered_page(l,
			  next < slot_rows || next < worker_rows ||
				  (lock != NULL &&
				   (next < lock->holder_count || next < lock->waiter_count)),
			  next);
	return NULL;
}

/* ---- sessions ------------------------------------------------------------------------------- */

/* Counts as ListSessions does, and returns the number of holds and waits that it has visited. */
static uint32_t add_session(struct listing *l, const struct session *s)
{
	struct master *master = l->from->master;
	const uint32_t in_lines = master != NULL ? master_line_waits_of(master, s->id) : 0;
	struct session_lock at = {0};
	uint32_t awaited = 0, visited = in_lines;

	if (cell_lock_totals(l->cell).waiters > 0)
		at = session_lock_from(l->cell, s->id, 0, (struct handle_id){0});
	for (; at.node != NULL; at = session_lock_next(&at), visited++)
		awaited += !at.holds;
	CHECK(board_add_session_row(l->text, l->cell, master, s) &&
	      json_add(l->text, ",\"held_count\":%u,\"awaited_count\":%u}", s->lock_count - awaited,
		       awaited + in_lines));
	return visited;
}

static void list_sessions(struct listing *l, uint64_t after)
{
	const struct session *s = NULL;
	uint64_t id;

	CHECK(json_add(l->text, "{\"rows\":["));
	if (read_number(l->words, &id) && id != 0)
		s = cell_session(l->cell, (struct session_id){id});
	if (s != NULL) {
		add_session(l, s);
		end_page(l, BYTES_NONE);
		return;
	}
	while ((s = cell_session_after(l->cell, (struct session_id){after})) != NULL &&
	       l->visits++ < BOARD_PAGE_VISITS) {
		if (session_matches(l, s)) {
			if (is_full(l))
				break;
			begin_row(l);
			l->visits += add_session(l, s) / COUNTED_PER_VISIT;
		}
		after = s->id.n;
	}
	end_numbered_page(l, s != NULL, after);
}

/* Returns the session's first lock with an instance above `after`, or 0. */
static uint64_t session_lock_after(const struct session *s, uint64_t after)
{
	uint32_t low = 0, high = s->lock_count;

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (s->locks[middle] <= after)
			low = middle + 1;
		else
			high = middle;
	}
	return low < s->lock_count ? s->locks[low] : 0;
}

/* Writes one session with a page of the locks that it holds or awaits. */
static void show_session(struct listing *l, struct session_id id, uint64_t after)
{
	const struct session *s = cell_session(l->cell, id);
	uint64_t instance = 0;

	CHECK(json_add(l->text, "{\"session\":%s", s != NULL ? "" : "null"));
	if (s != NULL)
		add_session(l, s);
	CHECK(json_add(l->text, ",\"rows\":["));
	while (s != NULL && (instance = session_lock_after(s, after)) != 0 && !is_full(l) &&
	       l->visits++ < BOARD_PAGE_VISITS) {
		const struct node *n = cell_node(l->cell, instance);

		if (n != NULL && n->lock != NULL) {
			begin_row(l);
			CHECK(board_add_lock_part(l->text, l->cell, l->from->master, n, 0,
						  PARTIES_LISTED));
		}
		after = instance;
	}
	end_numbered_page(l, instance != 0, after);
}

/* ---- space ---------------------------------------------------------------------------------- */

static bool is_nearly_full(uint64_t used, uint64_t limit)
{
	return limit > 0 && used * 100 >= limit * NEARLY_FULL_PERCENT;
}

/* Visits every quota if necessary, which is cheap: a cell has at most CELL_QUOTAS_MAX. */
static void list_quotas(struct listing *l, struct bytes after, bool nearly_full)
{
	const struct space_meta *m = &cell_meta(l->cell)->space;
	const struct cell_space space = cell_space(l->cell);
	uint32_t i;

	CHECK(json_add(l->text,
		       "{\"node_bytes\":%" PRIu64 ",\"session_bytes\":%" PRIu64
		       ",\"history_bytes\":%" PRIu64 ",\"reserve_bytes\":%" PRIu64 ",\"rows\":[",
		       space.node_bytes, space.session_bytes, space.history_bytes,
		       space.reserve_bytes));
	for (i = 0; i < m->quota_count; i++) {
		const struct directory_quota *q = &m->quotas[i];
		struct space_use use;

		if (bytes_compare(q->path, after) <= 0 || !starts_with(q->path, l->prefix) ||
		    !has_words(l, q->path))
			continue;
		use = cell_use_below(l->cell, cell_node_at(l->cell, q->path));
		if (nearly_full && !is_nearly_full(use.bytes, q->limit.bytes) &&
		    !is_nearly_full(use.nodes, q->limit.nodes))
			continue;
		if (is_full(l))
			break;
		begin_row(l);
		CHECK(json_add(l->text, "{\"path\":") && json_text(l->text, q->path) &&
		      json_add(l->text,
			       ",\"bytes\":%" PRIu64 ",\"nodes\":%" PRIu64
			       ",\"limit_bytes\":%" PRIu64 ",\"limit_nodes\":%" PRIu64 "}",
			       use.bytes, use.nodes, q->limit.bytes, q->limit.nodes));
		after = q->path;
	}
	end_page(l, i < m->quota_count ? after : BYTES_NONE);
}

/* ---- questions ------------------------------------------------------------------------------ */

/* Returns NULL, or what is wrong with the question. In that case nothing has been written. */
static const char *answer(struct listing *l, const struct web_question *q)
{
	uint64_t after, id;

	if (q->kind == WEB_LOCKS || q->kind == WEB_SPACE) {
		if (!read_search(l, q->subject))
			return "a path prefix must begin with /ls/local/ or with this cell's name";
		if (q->kind == WEB_LOCKS)
			list_locks(l, q->after, q->filtered);
		else
			list_quotas(l, q->after, q->filtered);
		return NULL;
	}
	if (!read_number(q->after, &after))
		return "the argument \"after\" must be a number";
	if (q->kind == WEB_LOCK)
		return show_lock(l, q->subject, after);
	if (q->kind == WEB_SESSIONS) {
		l->words = lower_case(q->subject, l->words_text);
		list_sessions(l, after);
		return NULL;
	}
	if (!read_number(q->subject, &id))
		return "the argument \"id\" must be a session ID";
	show_session(l, (struct session_id){id}, after);
	return NULL;
}

bool board_lookup(const struct board_source *from, const struct web_question *q,
		  enum board_reveal reveal, struct buffer *ret_text)
{
	struct listing l = {.from = from,
			    .cell = from->cell,
			    .reveal = reveal,
			    .text = ret_text,
			    .prefix = bytes_of_text("/")};
	const char *trouble;

	if (q->kind == WEB_HISTORY)
		return board_history(from->cell, q->subject, reveal, ret_text);
	buffer_init(ret_text, TEXT_MAX_BYTES);
	trouble = answer(&l, q);
	if (trouble != NULL)
		CHECK(board_add_refusal(ret_text, trouble));
	return trouble == NULL;
}
