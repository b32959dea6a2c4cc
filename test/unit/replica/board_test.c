/*
 * board: what the status page shows of a cell's locks is made in short steps, however many there
 * are, and the locks that matter come first.
 */
#include "cell_fixture.h"

#include "cases.h"

#include <jansson.h>
#include <time.h>

#include "base/rng.h"
#include "replica/board/board.h"
#include "replica/board/board_cycles.h"
#include "replica/board/board_lookup.h"
#include "replica/board/board_queues.h"
#include "replica/board/board_slots.h"

#define MANY 100000
#define NOW_UNIX_MS 100000 /* long after the times of the fixture */
#define STEP_MOST_NS (20 * NS_PER_MS)

static int64_t ticks;

/* Each look at the clock takes some time: a step has as many looks as fit into it. */
static int64_t clock_of_paper(void)
{
	return ticks += BOARD_STEP_NS / 8;
}

static uint64_t quick_file(struct fixture *f, struct session_id s, const char *path)
{
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .session = s,
			  .node_create = {.path = bytes_of_text(path), .kind = NODE_FILE}};

	cell_apply(f->cell, &e, &f->outcome);
	assert_int_equal(f->outcome.result.error, ERROR_OK);
	return f->outcome.result.instance;
}

static void quick_acquire(struct fixture *f, struct session_id s, uint64_t node, uint64_t handle)
{
	struct entry e = {.kind = ENTRY_ACQUIRE,
			  .session = s,
			  .acquire = {.instance = node,
				      .handle = {handle},
				      .mode = LOCK_EXCLUSIVE}};

	cell_apply(f->cell, &e, &f->outcome);
	assert_int_equal(f->outcome.result.error, ERROR_OK);
}

/* What this thread has computed, whoever else used the processor meanwhile. */
static int64_t computed_ns(void)
{
	struct timespec t;

	assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t), 0);
	return t.tv_sec * NS_PER_S + t.tv_nsec;
}

/* Until a board is whole; `ret_steps` may be NULL. */
static json_t *make_board(const struct fixture *f, struct board *b, uint32_t *ret_steps)
{
	struct buffer text;
	uint32_t steps = 1;
	json_t *read;

	while (!board_step(b, f->cell, NOW_UNIX_MS, clock_of_paper, &text))
		steps++;
	read = json_loadb((const char *)text.data, text.size, 0, NULL);
	assert_non_null(read);
	buffer_release(&text);
	if (ret_steps != NULL)
		*ret_steps = steps;
	return read;
}

static const char *path_at(const json_t *board, size_t i)
{
	return json_string_value(
		json_object_get(json_array_get(json_object_get(board, "locks"), i), "path"));
}

static void empty_cell(void **state)
{
	struct board *b = board_new();
	json_t *board = make_board(*state, b, NULL);

	assert_int_equal(json_array_size(json_object_get(board, "locks")), 0);
	assert_int_equal(json_array_size(json_object_get(board, "sessions")), 0);
	json_decref(board);
	board_free(b);
}

/* Searches the locks, and checks the number of rows and the end of the page. */
static void assert_page(const struct fixture *f, const char *search, size_t rows, const char *next)
{
	const struct web_question q = {.kind = WEB_LOCKS, .subject = bytes_of_text(search)};
	const int64_t began_ns = computed_ns();
	struct buffer text;
	json_t *page;

	assert_true(board_lookup(&(struct board_source){.cell = f->cell}, &q, BOARD_REVEAL_NONE,
				 &text));
	assert_in_time(computed_ns() - began_ns < STEP_MOST_NS);
	page = json_loadb((const char *)text.data, text.size, 0, NULL);
	assert_non_null(page);
	assert_int_equal(json_array_size(json_object_get(page, "rows")), rows);
	if (next == NULL)
		assert_true(json_is_null(json_object_get(page, "next")));
	else
		assert_string_equal(json_string_value(json_object_get(page, "next")), next);
	json_decref(page);
	buffer_release(&text);
}

/* The end of a page shows how many locks the search has visited. */
static void searches_are_bounded(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	char path[32];

	for (int i = 0; i < 4 * BOARD_PAGE_VISITS; i++) {
		(void)snprintf(path, sizeof(path), "/%05d", i);
		quick_acquire(f, s, quick_file(f, s, path), 1);
	}
	/* A prefix leads to its locks without a visit to the earlier or later ones. */
	assert_page(f, "/ls/local/08000", 1, NULL);
	assert_page(f, "/ls/local/0001", 10, NULL);
	assert_page(f, "/ls/local/07", BOARD_PAGE_ROWS, "/07024");
	/* Words are compared with each lock and with its holder. */
	(void)snprintf(path, sizeof(path), "/%05d", BOARD_PAGE_VISITS / 2 - 1);
	assert_page(f, "nobody", 0, path);
}

static void many_locks(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f), other = make_session(f);
	struct board *b = board_new();
	int64_t longest_ns = 0;
	uint64_t last = 0;
	uint32_t steps;
	json_t *board;

	for (int i = 0; i < MANY; i++) {
		char path[32];

		snprintf(path, sizeof(path), "/%d", i);
		last = quick_file(f, s, path);
		quick_acquire(f, s, last, 1);
	}
	quick_acquire(f, other, last, 1);
	assert_int_equal(cell_lock_totals(f->cell).held, MANY);
	assert_int_equal(cell_lock_totals(f->cell).waiters, 1);
	board = make_board(f, b, &steps);
	assert_int_equal(json_array_size(json_object_get(board, "locks")), BOARD_LOCKS_MAX);
	assert_string_equal(path_at(board, 0), "/99999"); /* somebody waits for it */
	assert_string_equal(path_at(board, 1), "/0");
	/* A step has eight pieces, and the work depends only on what is shown. */
	assert_in_range(steps, BOARD_LOCKS_MAX / 8, BOARD_LOCKS_MAX / 2);
	json_decref(board);

	/* By a real clock no step holds up the replica for long. */
	for (bool whole = false; !whole;) {
		struct buffer text;
		int64_t began_ns = computed_ns(), took_ns;

		whole = board_step(b, f->cell, NOW_UNIX_MS, computed_ns, &text);
		took_ns = computed_ns() - began_ns;
		longest_ns = took_ns > longest_ns ? took_ns : longest_ns;
		if (whole)
			buffer_release(&text);
	}
	assert_in_time(longest_ns < STEP_MOST_NS);
	board_free(b);
	assert_sound(f->cell);
}

/* Whoever waits and has a lock himself comes before the others who wait. */
static void tangled_first(void **state)
{
	struct fixture *f = *state;
	struct session_id a = make_session(f), b = make_session(f), c = make_session(f);
	uint64_t one = quick_file(f, a, "/one"), two = quick_file(f, a, "/two\"<&>\n");
	struct board *made = board_new();
	const json_t *waiter;
	json_t *board;

	quick_acquire(f, a, one, 1);
	quick_acquire(f, b, two, 1);
	quick_acquire(f, c, one, 1);
	quick_acquire(f, a, two, 1);
	board = make_board(f, made, NULL);
	assert_string_equal(path_at(board, 0), "/two\"<&>\n");
	assert_string_equal(path_at(board, 1), "/one");
	waiter = json_array_get(json_object_get(json_array_get(json_object_get(board, "locks"), 0),
						"waiters"),
				0);
	assert_int_equal(json_integer_value(json_object_get(waiter, "session")), a.n);
	assert_string_equal(json_string_value(json_array_get(json_object_get(waiter, "holds"), 0)),
			    "/one");
	json_decref(board);
	board_free(made);
}

/* The cell goes on between two steps: what is gone by then is left out. */
static void cell_changes_meanwhile(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f);
	struct board *b = board_new();
	struct buffer text;
	json_t *board;

	for (int i = 0; i < 2000; i++) {
		char path[32];

		snprintf(path, sizeof(path), "/%d", i);
		quick_acquire(f, s, quick_file(f, s, path), 1);
	}
	assert_false(board_step(b, f->cell, NOW_UNIX_MS, clock_of_paper, &text));
	end_session(f, s, SESSION_END_CLOSED);
	board = make_board(f, b, NULL);
	for (size_t i = 0; i < json_array_size(json_object_get(board, "locks")); i++) {
		const json_t *l = json_array_get(json_object_get(board, "locks"), i);

		assert_int_equal(json_array_size(json_object_get(l, "holders")), 0);
	}
	assert_int_equal(json_array_size(json_object_get(board, "sessions")), 0);
	json_decref(board);
	board_free(b);
}

static json_int_t number_at(const json_t *object, const char *name)
{
	assert_true(json_is_integer(json_object_get(object, name)));
	return json_integer_value(json_object_get(object, name));
}

/* Makes `count` sessions of which each waits for the next one. Returns the first. */
static struct session_id make_cycle(struct fixture *f, const char *name, int count)
{
	const struct session_id first = make_session(f);
	uint64_t node = 0;

	for (int i = 0; i < count; i++) {
		const struct session_id s = i == 0 ? first : make_session(f);
		char path[32];

		if (i > 0)
			quick_acquire(f, s, node, 2);
		snprintf(path, sizeof(path), "/%s%d", name, i);
		node = quick_file(f, s, path);
		quick_acquire(f, s, node, 1);
	}
	quick_acquire(f, first, node, 2);
	return first;
}

/* All cycles are counted; the first ones are written, each with its first links. */
static void many_cycles(void **state)
{
	struct fixture *f = *state;
	struct board *b = board_new();
	const json_t *cycles;
	json_t *board;

	make_cycle(f, "a", 100);
	for (int i = 0; i < 2 * BOARD_CYCLES_MAX; i++)
		make_cycle(f, (char[]){(char)('b' + i), '\0'}, 2);
	board = make_board(f, b, NULL);
	cycles = json_object_get(board, "circles");
	assert_int_equal(number_at(board, "circle_count"), 2 * BOARD_CYCLES_MAX + 1);
	assert_int_equal(json_array_size(cycles), BOARD_CYCLES_MAX);
	assert_int_equal(number_at(json_array_get(cycles, 0), "length"), 100);
	assert_true(json_is_true(json_object_get(board, "searched_all")));
	json_decref(board);
	board_free(b);
}

/* A cycle that ends after its locks were copied is not shown. */
static void cycle_ends_meanwhile(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_cycle(f, "a", 3);
	struct board *b = board_new();
	struct buffer text;
	json_t *board;

	assert_false(board_step(b, f->cell, NOW_UNIX_MS, clock_of_paper, &text));
	end_session(f, s, SESSION_END_CLOSED);
	board = make_board(f, b, NULL);
	assert_int_equal(number_at(board, "awaited_count"), 3);
	assert_int_equal(number_at(board, "circle_count"), 0);
	json_decref(board);
	board_free(b);
}

/* A large graph is searched on a thread, which may outlive its board. */
static void long_cycle(void **state)
{
	struct fixture *f = *state;
	const struct session_id first = make_cycle(f, "a", 2000);
	struct cycle_search *s = cycle_search_new(NOW_UNIX_MS);
	struct board *b = board_new();
	json_t *board = make_board(f, b, NULL);
	const json_t *cycle = json_array_get(json_object_get(board, "circles"), 0);
	struct board_cycle found;

	assert_int_equal(number_at(board, "circle_count"), 1);
	assert_int_equal(number_at(cycle, "length"), 2000);
	assert_int_equal(number_at(json_array_get(json_object_get(cycle, "links"), 0), "session"),
			 first.n);
	json_decref(board);
	board_free(b);

	for (const struct node *n = cell_used_lock_after(f->cell, BYTES_NONE, true); n != NULL;
	     n = cell_used_lock_after(f->cell, n->path, true))
		assert_true(cycle_search_add(s, f->cell, n->lock));
	while (cycle_search_step(s, f->cell, &found) == CYCLE_GOES_ON)
		;
	cycle_search_free(s);
}

/* More parties than the search has room for: the board says so. */
static void too_many_waiters(void **state)
{
	struct fixture *f = *state;
	struct session_id sessions[512];
	struct board *b = board_new();
	json_t *board;

	for (size_t i = 0; i < 512; i++)
		sessions[i] = make_session(f);
	for (uint32_t i = 0; i <= BOARD_PARTIES_MAX / 512; i++) {
		char path[32];
		uint64_t node;

		snprintf(path, sizeof(path), "/%u", i);
		node = quick_file(f, sessions[0], path);
		for (size_t j = 0; j < 512; j++)
			quick_acquire(f, sessions[j], node, 1);
	}
	board = make_board(f, b, NULL);
	assert_true(json_is_false(json_object_get(board, "searched_all")));
	assert_int_equal(number_at(board, "circle_count"), 0);
	json_decref(board);
	board_free(b);
}

/* Adds random waits to a new cell, until the cell's own search says that one closes a cycle. The
 * board must have a cycle then, and none before. Returns whether there was one. */
static bool random_graph(struct fixture *f, struct board *b, struct rng *rng)
{
	struct session_id sessions[7];
	uint64_t nodes[4];
	bool closes = false;

	for (size_t i = 0; i < 7; i++) {
		struct entry e = {.kind = ENTRY_SESSION_CREATE,
				  .session_create.lease_ns = CELL_SESSION_LEASE_MIN_NS};

		if (i > 0 && rng_below(rng, 4) == 0)
			e.session_create.within = sessions[rng_below(rng, i)];
		sessions[i] = apply(f, &e).session;
	}
	for (size_t i = 0; i < 4; i++)
		nodes[i] = make_file(f, (char[]){'/', (char)('a' + i), '\0'});
	for (uint64_t handle = 1; handle <= 14 && !closes; handle++) {
		const struct session_id s = sessions[rng_below(rng, 7)];
		const uint64_t node = nodes[rng_below(rng, 4)];
		struct entry e = acquire_entry(s, node, handle,
					       rng_below(rng, 2) == 0 ? LOCK_SHARED
								      : LOCK_EXCLUSIVE);
		struct circle cycle;
		json_t *board;

		e.acquire.probe = rng_below(rng, 8) == 0;
		closes = !e.acquire.probe && cell_circle_find(f->cell, s, node, e.acquire.mode,
							      &cycle) == ERROR_DEADLOCK;
		assert_int_equal(apply(f, &e).error, ERROR_OK);
		board = make_board(f, b, NULL);
		assert_int_equal(number_at(board, "circle_count") > 0, closes);
		json_decref(board);
	}
	return closes;
}

static void agrees_with_the_cell(void **state)
{
	struct board *b = board_new();
	uint32_t cycles = 0;
	struct rng rng;

	rng_init(&rng, 33);
	for (int i = 0; i < 2000; i++) {
		cycles += random_graph(*state, b, &rng);
		fixture_teardown(state);
		fixture_setup(state);
	}
	assert_in_range(cycles, 200, 1900);
	board_free(b);
}

/* Creates the node PREFIX + 20 digits + SUFFIX. */
static uint64_t numbered(struct fixture *f, enum node_kind kind, const char *prefix, int number,
			 const char *suffix)
{
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .session = cell_session_after(f->cell, (struct session_id){0})->id};
	char path[128];

	snprintf(path, sizeof(path), "%s%020d%s", prefix, number, suffix);
	e.node_create.path = bytes_of_text(path);
	e.node_create.kind = kind;
	cell_apply(f->cell, &e, &f->outcome);
	assert_int_equal(f->outcome.result.error, ERROR_OK);
	return f->outcome.result.instance;
}

struct queues {
	int count, searching, more;
	int waiting, running, dead; /* of the first queue */
};

/* Makes one board, and checks that the surveys keep within their limit. */
static struct queues next_queues(const struct fixture *f, struct board *b)
{
	struct queues q = {0};
	uint32_t steps;
	json_t *board = make_board(f, b, &steps), *rows;

	assert_in_range(steps, 1, 80);
	assert_int_equal(json_unpack(board, "{s:{s:o, s:b, s:b}}", "queues", "rows", &rows,
				     "searching", &q.searching, "more", &q.more),
			 0);
	q.count = (int)json_array_size(rows);
	if (q.count > 0)
		assert_int_equal(json_unpack(rows, "[{s:i, s:i, s:i}]", "waiting", &q.waiting,
					     "running", &q.running, "dead", &q.dead),
				 0);
	json_decref(board);
	return q;
}

#define BATCH "/batch-00000000000000000001"

static void long_queue_in_a_large_cell(void **state)
{
	const int many = 3 * BOARD_SURVEY_VISITS;
	struct fixture *f = *state;
	struct session_id s = make_session(f);
	struct board *b = board_new();
	struct queues q;
	int boards = 1;

	make_directory(f, "/flat");
	make_directory(f, "/z");
	make_directory(f, "/z/q");
	make_directory(f, "/z/q/dead");
	make_directory(f, "/z/q/taken");
	make_directory(f, "/z/q" BATCH);
	for (int i = 1; i <= many; i++) {
		numbered(f, NODE_FILE, "/batch-", i, "");
		numbered(f, NODE_FILE, "/flat/job-", i, "");
		numbered(f, NODE_FILE, "/z/q" BATCH "/job-", i, "");
	}
	quick_acquire(f, s, numbered(f, NODE_FILE, "/z/q" BATCH "/job-", 0, ""), 1);
	numbered(f, NODE_FILE, "/z/q" BATCH "/job-", 0, ".tries");
	numbered(f, NODE_FILE, "/z/q/taken/job-", 0, "");
	numbered(f, NODE_FILE, "/z/q/dead/job-", many + 1, "");
	/* The files of /flat cost nothing, and a partial count is never shown. */
	while ((q = next_queues(f, b)).searching) {
		assert_int_equal(q.count, 0);
		assert_in_range(++boards, 2, 7);
	}
	assert_int_equal(q.count, 1);
	assert_int_equal(q.waiting, many);
	assert_int_equal(q.running, 1);
	assert_int_equal(q.dead, 1);
	board_free(b);
}

static void too_many_queues(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f);
	struct board *b = board_new();
	uint64_t first = 0;
	struct queues q;

	for (int i = BOARD_QUEUES_MAX; i >= 0; i--) {
		numbered(f, NODE_DIRECTORY, "/q", i, "");
		first = numbered(f, NODE_DIRECTORY, "/q", i, BATCH);
	}
	q = next_queues(f, b);
	assert_true(q.count == BOARD_QUEUES_MAX && q.more);
	assert_int_equal(delete_node(f, s, first).error, ERROR_OK);
	assert_int_equal(next_queues(f, b).count, BOARD_QUEUES_MAX - 1);
	q = next_queues(f, b);
	assert_true(q.count == BOARD_QUEUES_MAX && !q.more);
	board_free(b);
}

static void queue_deleted_under_the_cursors(void **state)
{
	struct fixture *f = *state;
	struct session_id s = make_session(f);

	make_directory(f, "/z");
	make_directory(f, "/z" BATCH);
	for (int visits = 0; visits < 12; visits++) {
		struct queue_survey *survey = queue_survey_new();
		uint64_t nodes[3];
		struct buffer text;

		nodes[2] = make_directory(f, "/a");
		nodes[1] = make_directory(f, "/a" BATCH);
		nodes[0] = numbered(f, NODE_FILE, "/a" BATCH "/job-", 1, "");
		for (int i = 0; i < 30; i++) {
			for (int k = 0; i == visits && k < 3; k++)
				assert_int_equal(delete_node(f, s, nodes[k]).error, ERROR_OK);
			queue_survey_search(survey, f->cell);
			queue_survey_count(survey, f->cell);
		}
		buffer_init(&text, 1024);
		assert_true(board_add_queues(&text, f->cell, survey));
		assert_null(memmem(text.data, text.size, "\"waiting\":1", 11));
		assert_non_null(memmem(text.data, text.size, "/z\"}],\"searching\":false", 23));
		buffer_release(&text);
		queue_survey_free(survey);
	}
}

/* Per-key locks cost the search for semaphores nothing. If it gives up, the page says so. */
static void semaphore_search_is_bounded(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const struct board_source from = {.cell = f->cell};
	struct entry e = {.kind = ENTRY_NODE_CREATE,
			  .session = s,
			  .node_create = {.path = bytes_of_text("/keys"), .kind = NODE_DIRECTORY}};
	struct awaited_semaphores found;
	char path[32];

	cell_apply(f->cell, &e, &f->outcome);
	for (int in_root = 0; in_root < 2; in_root++) {
		const struct session_id holder = make_session(f);

		for (int i = 0; i <= 4 * BOARD_PAGE_VISITS; i++) {
			(void)snprintf(path, sizeof(path), "%s/%05d", in_root ? "" : "/keys", i);
			quick_acquire(f, holder, quick_file(f, holder, path), 1);
		}
		board_find_semaphores(&from, bytes_of_text("/"), BYTES_NONE, &found);
		assert_int_equal(found.count, 0);
		assert_int_equal(found.is_complete, !in_root);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(empty_cell, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(long_queue_in_a_large_cell, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(too_many_queues, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(queue_deleted_under_the_cursors, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(many_locks, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(searches_are_bounded, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(semaphore_search_is_bounded, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(tangled_first, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(cell_changes_meanwhile, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(many_cycles, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(cycle_ends_meanwhile, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(long_cycle, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(too_many_waiters, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(agrees_with_the_cell, fixture_setup,
						fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
