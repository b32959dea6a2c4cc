/* A Change in parts and the end of a guest are atomic, also across restarts and in a full cell. */
#include "cell_fixture.h"

#include "znode/packed_ops.h"

#include <stdlib.h>
#include <string.h>

#define OP(k, p, ...)                                                                              \
	((struct znode_op){.kind = ZNODE_##k,                                                      \
			   .path = bytes_of_text(p),                                               \
			   .version = ZNODE_ANY_VERSION,                                           \
			   __VA_ARGS__})
#define EXPECT(wanted, result) assert_int_equal((result).error, ERROR_##wanted)

static struct znode_op ops[ZNODE_LARGE_OPS_MAX + 1];
static uint8_t packed_data[ZNODE_PACKED_MAX_BYTES], contents[ZNODE_LARGE_CONTENTS_MAX_BYTES + 1];

static const struct node *node(const struct fixture *f, const char *path)
{
	return cell_node_at(f->cell, bytes_of_text(path));
}

static int setup_format_7(void **state)
{
	fixture_setup(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT_ZNODES);
	EXPECT(OK, create(*state, (struct session_id){0}, "/z",
			  (struct node_options){.kind = NODE_ZNODE}));
	return 0;
}

static int setup(void **state)
{
	setup_format_7(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT_PARTS);
	return 0;
}

static void restart(struct fixture *f)
{
	struct cell *loaded = reload(f->cell);

	assert_true(digest_equal(cell_digest(loaded), cell_digest(f->cell)));
	cell_free(f->cell);
	f->cell = loaded;
}

/* Creates a guest if `guest` is 0. */
static struct session_id visit(struct fixture *f, uint64_t guest)
{
	struct entry e = {.kind = ENTRY_VISIT, .session = {guest}, .guard_epoch = now_epoch(f)};

	e.visit.root = node(f, "/z")->instance;
	e.visit.password = bytes_of_text("sixteen bytes...");
	e.visit.lease_ns = 10 * NS_PER_S;
	EXPECT(OK, apply(f, &e));
	return f->outcome.result.session;
}

static struct result apply_next(struct fixture *f, struct session_id guest, struct entry e)
{
	const struct guest *g = cell_session(f->cell, guest)->guest;

	e.kind = ENTRY_CHANGE;
	e.session = guest;
	e.guard_epoch = now_epoch(f);
	e.batch = CELL_BATCH_MAX;
	e.ends_guests_atomically = true;
	e.change.long_paths = true;
	e.change.root = g->root;
	e.change.visit = g->visit;
	e.change.ordinal = g->ordinal + 1;
	return apply(f, &e);
}

static struct result change(struct fixture *f, struct session_id g, struct znode_op op)
{
	return apply_next(f, g, (struct entry){.change = {.count = 1, .ops = &op}});
}

static struct result part(struct fixture *f, struct session_id g, struct bytes packed,
			  size_t offset, size_t size)
{
	return apply_next(f, g,
			  (struct entry){.change.part = packed_ops_part(packed, offset, size)});
}

static struct result all_parts(struct fixture *f, struct session_id g, struct bytes packed)
{
	for (size_t at = 0; at < packed.size; at += ZNODE_PART_MAX_BYTES) {
		if (part(f, g, packed, at, ZNODE_PART_MAX_BYTES).error != ERROR_OK)
			break;
	}
	return f->outcome.result;
}

static struct bytes pack(uint32_t count)
{
	packed_ops_write(ops, count, packed_data);
	return (struct bytes){packed_data, packed_ops_bytes(ops, count)};
}

static struct bytes pack_copies(struct znode_op op, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		ops[i] = op;
	return pack(count);
}

static void nothing_changes_before_the_last_part(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);
	const struct bytes rights = bytes_of_text("\x1f\x0cworld:anyone");
	struct bytes packed;

	ops[0] = OP(CREATE, "/a", .container = true, .is_null = true, .rights = rights);
	ops[1] = OP(CREATE, "/a/", .numbered = true, .ephemeral = true);
	ops[2] = OP(WRITE, "/a/0000000000", .contents = bytes_of_text("text"));
	packed = pack(3);
	for (size_t at = 0; at < packed.size; at++) {
		assert_null(node(f, "/z/a"));
		restart(f);
		EXPECT(OK, part(f, g, packed, at, 1));
	}
	assert_int_equal(f->outcome.assembled->change.count, 3);
	assert_true(f->outcome.views[0].container && f->outcome.views[0].is_null);
	assert_int_equal(f->outcome.views[1].owner, g.n);
	assert_true(bytes_equal(node(f, "/z/a")->znode->rights, rights));
	assert_true(bytes_equal(node(f, "/z/a/0000000000")->contents, ops[2].contents));
	assert_int_equal(cell_session(f->cell, g)->guest->staged.size, 0);
}

static void only_the_next_part_continues_a_change(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);
	const struct bytes packed = pack_copies(OP(CREATE, "/a"), 1);

	for (int interruption = 0; interruption < 3; interruption++) {
		EXPECT(OK, part(f, g, packed, 0, 5));
		if (interruption == 0)
			visit(f, g.n);
		else if (interruption == 1)
			EXPECT(OK, change(f, g, OP(CHECK, "/")));
		else
			EXPECT(INVALID_ARGUMENT, part(f, g, packed, 6, 1));
		EXPECT(INVALID_ARGUMENT, part(f, g, packed, 5, 100));
	}
	EXPECT(OK, part(f, g, packed, 0, 5));
	EXPECT(OK, all_parts(f, g, packed));
	EXPECT(OK, part(f, g, packed, 0, 5));
	EXPECT(OK, change(f, g, OP(END_GUEST, "")));
}

static void malformed_and_oversized_changes_are_refused(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);
	const struct znode_op bad[] = {
		OP(END_GUEST, ""),
		OP(SET_RIGHTS, "/"),
		OP(CREATE, "/a", .mode = 3),
		OP(CREATE, "/a", .ephemeral = true, .container = true),
		OP(CREATE, "/a", .rights = bytes_of_text("x")),
		OP(CREATE, "/a", .contents = {contents, sizeof(contents)}),
	};
	struct bytes packed = pack_copies(OP(CREATE, "/a", .contents = {contents, 3}), 1);

	EXPECT(MALFORMED, all_parts(f, g, packed));
	cell_raise_format(f->cell, CELL_FORMAT_PARTS);
	EXPECT(MALFORMED, apply_next(f, g, (struct entry){.change.part = {packed, UINT32_MAX}}));
	while (--packed.size > 0)
		EXPECT(INVALID_ARGUMENT, all_parts(f, g, packed));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		EXPECT(INVALID_ARGUMENT, all_parts(f, g, pack_copies(bad[i], 1)));
	EXPECT(INVALID_ARGUMENT,
	       all_parts(f, g, pack_copies(OP(CHECK, "/"), ZNODE_LARGE_OPS_MAX + 1)));
	assert_int_equal(cell_znode_count(f->cell), 1);
}

static void a_full_cell_limits_parts_but_accepts_a_large_deletion(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0), others[] = {visit(f, 0), visit(f, 0)};
	struct bytes packed = pack_copies(
		OP(CREATE, "/a", .contents = {contents, ZNODE_LARGE_CONTENTS_MAX_BYTES}), 1);

	EXPECT(OK, all_parts(f, g, packed));
	EXPECT(OK, apply(f, &(struct entry){.kind = ENTRY_CAPACITY,
					    .capacity = {CELL_CAPACITY_MIN_BYTES, true}}));
	for (size_t at = 0; at < ZNODE_LARGE_CONTENTS_MAX_BYTES; at += ZNODE_PART_MAX_BYTES) {
		EXPECT(OK, part(f, others[0], packed, at, ZNODE_PART_MAX_BYTES));
		EXPECT(OK, part(f, others[1], packed, at, ZNODE_PART_MAX_BYTES));
	}
	restart(f);
	EXPECT(STORAGE_FULL, part(f, g, packed, 0, 1));
	EXPECT(OK, apply(f, &(struct entry){.kind = ENTRY_SESSION_END,
					    .session = others[0],
					    .session_end = {SESSION_END_EXPIRED},
					    .guard_epoch = now_epoch(f)}));
	packed = pack_copies(OP(DELETE, "/a"), 1);
	EXPECT(OK, part(f, g, packed, 0, 5));
	EXPECT(OK, part(f, g, packed, 5, 100));
	assert_null(node(f, "/z/a"));
}

static void each_entry_deletes_all_nodes_of_one_large_guest(void **state)
{
	struct fixture *f = *state;
	const struct session_id guests[] = {visit(f, 0), visit(f, 0), visit(f, 0)};
	const struct entry next = {.kind = ENTRY_CONTINUE,
				   .batch = CELL_BATCH_MAX,
				   .ends_guests_atomically = true};
	const struct znode_op join = OP(CREATE, "/lock-", .numbered = true, .ephemeral = true,
					.mode = LOCK_EXCLUSIVE);

	for (int i = 0; i < 3; i++)
		EXPECT(OK, change(f, guests[i], join));
	for (int i = 0; i < 2; i++) {
		EXPECT(OK, all_parts(f, guests[i], pack_copies(join, 2 * CELL_BATCH_MAX - 1)));
		EXPECT(OK, change(f, guests[i], OP(END_GUEST, "")));
		assert_int_equal(count_effects(f, EFFECT_NODE_DELETED), 0);
	}
	for (int i = 0; i < 2; i++) {
		restart(f);
		apply(f, &next);
		assert_int_equal(count_effects(f, EFFECT_NODE_DELETED), 2 * CELL_BATCH_MAX);
	}
	assert_int_equal(node(f, "/z")->lock->holders[0].session.n, guests[2].n);
	EXPECT(OK, change(f, guests[2], OP(END_GUEST, "")));
	assert_int_equal(cell_znode_count(f->cell), 1);
	assert_false(cell_has_unfinished(f->cell));
}

static void cached_parents_and_rights_do_not_change_results(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);

	ops[0] = OP(CREATE, "/a");
	ops[1] = ops[4] = ops[5] = OP(CREATE, "/a/b");
	ops[2] = ops[6] = OP(DELETE, "/a/b");
	ops[3] = OP(DELETE, "/a");
	EXPECT(NOT_FOUND, all_parts(f, g, pack(5)));
	assert_int_equal(f->outcome.result.generation, 4);
	ops[4] = OP(CREATE, "/a", .rights = bytes_of_text("\x04\x0cworld:anyone"));
	EXPECT(PERMISSION_DENIED, all_parts(f, g, pack(7)));
	assert_int_equal(f->outcome.result.generation, 6);
	ops[4].rights = bytes_of_text("\x01\x0cworld:anyone");
	EXPECT(PERMISSION_DENIED, all_parts(f, g, pack(7)));
	assert_int_equal(f->outcome.result.generation, 5);
}

static void the_paths_of_ephemeral_nodes_are_limited_in_total(void **state)
{
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);
	static char path[8000 - sizeof("/z0000000000") + 2];
	struct znode_op op;

	memset(path, 'n', sizeof(path) - 1);
	path[0] = '/';
	op = OP(CREATE, path, .numbered = true, .ephemeral = true);
	for (int i = 0; i < 2; i++)
		EXPECT(OK, all_parts(f, g,
				     pack_copies(op, GUEST_EPHEMERAL_PATHS_MAX_BYTES / 8000 / 2)));
	restart(f);
	EXPECT(RESOURCE_EXHAUSTED, change(f, g, OP(CREATE, "/a", .ephemeral = true)));
}

static void batched_lookups_equal_single_ones(void **state)
{
	static const char *const texts[ZNODE_LOOKUPS_MAX] = {"/b",    "/a",     "/c",   "/b/b",
							     "/b/a",  "/b/a/c", "/",    "",
							     "b",     "//",     "//b",  "/b/",
							     "/b//a", "/d",     "/a/a", "/bb"};
	const uint32_t created = 6;
	struct fixture *f = *state;
	const struct session_id g = visit(f, 0);
	const struct node *found[ZNODE_LOOKUPS_MAX];
	struct bytes paths[ZNODE_LOOKUPS_MAX];

	for (uint32_t i = 0; i < ZNODE_LOOKUPS_MAX; i++)
		paths[i] = bytes_of_text(texts[i]);
	for (uint32_t i = 0; i < created; i++)
		EXPECT(OK, change(f, g, OP(CREATE, texts[i])));
	znodes_at(node(f, "/z"), paths, ZNODE_LOOKUPS_MAX, found);
	for (uint32_t i = 0; i < ZNODE_LOOKUPS_MAX; i++) {
		assert_ptr_equal(found[i], znode_at(node(f, "/z"), paths[i]));
		assert_int_equal(found[i] != NULL, i <= created);
	}
}

static void only_native_paths_are_their_own_aliases(void **state)
{
	uint8_t text[CELL_PATH_MAX_BYTES + 1], alias[CELL_PATH_MAX_BYTES];

	(void)state;
	for (size_t name = 1; name <= CELL_NAME_MAX_BYTES + 1; name++) {
		for (size_t i = 0; i < sizeof(text); i++) {
			const struct bytes path = {text, i + 1};

			text[i] = i % (name + 1) == 0 ? '/' : 'n';
			assert_int_equal(bytes_equal(path, path_alias(path, 1, alias)),
					 i < CELL_PATH_MAX_BYTES && i / (name + 1) < 128 &&
						 (i < name || name <= CELL_NAME_MAX_BYTES));
		}
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		TEST(nothing_changes_before_the_last_part),
		TEST(only_the_next_part_continues_a_change),
		cmocka_unit_test_setup_teardown(malformed_and_oversized_changes_are_refused,
						setup_format_7, fixture_teardown),
		TEST(a_full_cell_limits_parts_but_accepts_a_large_deletion),
		TEST(cached_parents_and_rights_do_not_change_results),
		TEST(the_paths_of_ephemeral_nodes_are_limited_in_total),
		TEST(each_entry_deletes_all_nodes_of_one_large_guest),
		TEST(batched_lookups_equal_single_ones),
		TEST(only_native_paths_are_their_own_aliases),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
