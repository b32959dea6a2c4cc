/* cell: an empty node takes little memory, and its idle lock takes none but keeps its numbers. */
#include "cell_fixture.h"

#include "base/rng.h"

#include <malloc.h>

#define NODES 20000
#define SAVE_EVERY 100
/* For a path of 24 bytes. With a million nodes, the history, SQLite's caches and the program add
 * up to 80 bytes for each node, and the total must stay within 400. */
#define NODE_MAX_BYTES ((size_t)300)
#define MIXED_NODES 200

/* Returns 0 under a sanitizer, which has its own allocator. */
static size_t heap_bytes(void)
{
	const struct mallinfo2 info = mallinfo2();

	return info.uordblks + info.hblkhd;
}

static void save(struct cell *c)
{
	struct row row;

	while (cell_dirty_next(c, &row))
		continue;
}

/* apply() would check all nodes after each entry. */
static struct result apply_fast(struct fixture *f, struct entry e, enum error expected)
{
	cell_apply(f->cell, &e, &f->outcome);
	assert_int_equal(f->outcome.result.error, expected);
	return f->outcome.result;
}

static struct bytes path_of(int i)
{
	static char text[32];

	snprintf(text, sizeof(text), "/order-%017d", i);
	return bytes_of_text(text);
}

static uint64_t add_node(struct fixture *f, int i)
{
	const struct entry e = {.kind = ENTRY_NODE_CREATE,
				.node_create = {.path = path_of(i),
						.kind = NODE_FILE,
						.acl = {bytes_of_text("readers")}}};

	return apply_fast(f, e, ERROR_OK).instance;
}

static struct result lock_once(struct fixture *f, struct session_id s, uint64_t node)
{
	apply_fast(f, acquire_entry(s, node, 1, LOCK_EXCLUSIVE), ERROR_OK);
	return apply_fast(
		f, (struct entry){.kind = ENTRY_RELEASE, .session = s, .release = {node, {1}}},
		ERROR_OK);
}

static void lock_and_roll_back(struct fixture *f, struct session_id s, int i)
{
	const struct multi_op ops[] = {
		{.kind = MULTI_ACQUIRE, .path = path_of(i), .handle = {1}, .mode = LOCK_EXCLUSIVE},
		{.kind = MULTI_DELETE, .path = bytes_of_text("/missing")},
	};

	apply_fast(f, (struct entry){.kind = ENTRY_MULTI, .session = s, .multi = {2, ops}},
		   ERROR_NOT_FOUND);
}

static void bytes_per_node(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	size_t before = heap_bytes();
	struct cell *loaded;

	for (int i = 1; i <= NODES; i++) {
		lock_once(f, s, add_node(f, i));
		if (i % SAVE_EVERY == 0)
			save(f->cell);
	}
	for (int i = 1; i <= NODES; i++)
		lock_and_roll_back(f, s, i);
	assert_in_range((heap_bytes() - before) / NODES, 0, NODE_MAX_BYTES);
	assert_sound(f->cell);

	before = heap_bytes();
	loaded = reload(f->cell);
	assert_in_range((heap_bytes() - before) / NODES, 0, NODE_MAX_BYTES);
	assert_true(digests_equal(cell_digest(loaded), cell_digest(f->cell)));
	cell_free(loaded);
}

static void a_saved_lock_keeps_its_numbers(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	const uint64_t node = add_node(f, 0);

	for (uint64_t generation = 1; generation <= 3; generation++) {
		const struct result r = lock_once(f, s, node);

		save(f->cell);
		assert_int_equal(r.lock_generation, generation);
		assert_int_equal(node_lock(cell_node(f->cell, node)).generation, generation);
		assert_int_equal(node_lock(cell_node(f->cell, node)).period.n, r.token.n);
	}
}

static void every_lock_is_listed(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	uint64_t nodes[MIXED_NODES] = {0};
	int locks = 0;
	struct rng rng;

	rng_init(&rng, 1);
	for (int round = 0; round < 20 * MIXED_NODES; round++) {
		const int i = (int)(rng_next(&rng) % MIXED_NODES);
		int listed = 0;

		if (nodes[i] == 0) {
			nodes[i] = add_node(f, i);
		} else if (rng_next(&rng) % 8 == 0) {
			locks += lock_once(f, s, nodes[i]).lock_generation == 1;
			save(f->cell);
		} else {
			locks -= cell_node(f->cell, nodes[i])->lock != NULL;
			assert_int_equal(delete_node(f, s, nodes[i]).error, ERROR_OK);
			nodes[i] = 0;
		}
		for (const struct node *n = cell_locked_after(f->cell, 0); n != NULL;
		     n = cell_locked_after(f->cell, n->instance))
			listed++;
		assert_int_equal(listed, locks);
	}
}

/* Loading sorts the names eight bytes at a time, so they differ at every length. */
static void any_names_are_loaded(void **state)
{
	static const uint8_t letters[] = {'a', 'a', 'a', 'a', 'a', 'a', 0, 0xff};
	struct fixture *f = *state;
	uint8_t path[32] = "/a/";
	struct cell *loaded;
	struct rng rng;

	rng_init(&rng, 1);
	make_directory(f, "/a");
	make_directory(f, "/b");
	for (int i = 0; i < NODES; i++) {
		const size_t size = 4 + rng_next(&rng) % (sizeof(path) - 4);

		path[1] = i % 2 == 0 ? 'a' : 'b';
		for (size_t at = 3; at < size; at++)
			path[at] = letters[rng_next(&rng) % sizeof(letters)];
		apply_fast(f,
			   (struct entry){.kind = ENTRY_NODE_CREATE,
					  .node_create = {.path = {path, size}, .kind = NODE_FILE}},
			   ERROR_OK);
	}
	loaded = reload(f->cell);
	for (struct row row = {0}; cell_row_after(f->cell, &row, &row);) {
		if (row.kind == ROW_NODE)
			assert_ptr_equal(cell_node_at(loaded, row.node->path),
					 cell_node(loaded, row.key));
	}
	assert_int_equal(cell_node_count(loaded), cell_node_count(f->cell));
	cell_free(loaded);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(bytes_per_node),
		TEST(a_saved_lock_keeps_its_numbers),
		TEST(every_lock_is_listed),
		TEST(any_names_are_loaded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
