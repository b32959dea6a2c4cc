/*
 * cell: rows come from a disk or a peer and are believed nothing. A row that contradicts itself is
 * refused as it comes; rows that do not fit together are refused at the end, with a sentence that
 * says which. One thing is spoilt at a time, in a cell that has something of everything.
 */
#include "cell_fixture.h"

#define FEW 4

/* What a row points to, in memory that the test may spoil. */
struct copy {
	struct row row;
	uint64_t file; /* the instance of /d/f */
	struct cell_meta meta;
	struct node node;
	struct bytes acl[CELL_ACL_NAMES];
	struct lock lock;
	struct session session;
	struct history_page page;
	struct keeper keepers[FEW];
	struct lock_holder holders[FEW];
	struct lock_waiter waiters[FEW];
	struct stored_result results[FEW];
};

#define COPY_ARRAY(to, from, count)                                                                \
	do {                                                                                       \
		assert_true((count) <= FEW);                                                       \
		if ((count) > 0)                                                                   \
			memcpy((to), (from), (count) * sizeof((to)[0]));                           \
		(from) = (to);                                                                     \
	} while (0)

static void copy_row(struct copy *x, const struct row *row)
{
	x->row = *row;
	switch (row->kind) {
	case ROW_META:
		x->meta = *row->meta;
		x->row.meta = &x->meta;
		break;
	case ROW_NODE:
		x->node = *row->node;
		x->row.node = &x->node;
		COPY_ARRAY(x->acl, x->node.acl, CELL_ACL_NAMES);
		COPY_ARRAY(x->keepers, x->node.keepers, x->node.keeper_count);
		break;
	case ROW_LOCK:
		x->lock = *row->lock;
		x->row.lock = &x->lock;
		COPY_ARRAY(x->holders, x->lock.holders, x->lock.holder_count);
		COPY_ARRAY(x->waiters, x->lock.waiters, x->lock.waiter_count);
		break;
	case ROW_SESSION:
		x->session = *row->session;
		x->row.session = &x->session;
		COPY_ARRAY(x->results, x->session.results, x->session.result_count);
		break;
	case ROW_PAGE:
		x->page = *row->page;
		x->row.page = &x->page;
		break;
	}
}

/* Two sessions; /d/f held and awaited twice; /s held by both; /e ephemeral and kept by both. */
static void populate(struct fixture *f)
{
	struct session_id s = make_session(f), t = make_session(f);
	uint64_t file, shared, kept;
	struct entry e = {.kind = ENTRY_NODE_WRITE,
			  .session = t,
			  .number = 5,
			  .lowest_unanswered = 5,
			  .node_write = {.instance = 99}};

	make_directory(f, "/d");
	file = make_file(f, "/d/f");
	make_file(f, "/d/g");
	shared = make_file(f, "/s");
	kept = create(f, s, "/e", (struct node_options){.ephemeral = true}).instance;
	keep_entry(f, ENTRY_KEEP, t, kept);
	acquire(f, s, file, 1, LOCK_EXCLUSIVE);
	acquire(f, t, file, 1, LOCK_EXCLUSIVE);
	acquire(f, t, file, 2, LOCK_SHARED);
	acquire(f, s, shared, 1, LOCK_SHARED);
	acquire(f, t, shared, 1, LOCK_SHARED);
	write_node(f, file, "contents", 0);
	apply(f, &e);
	e.number = 6;
	apply(f, &e);
}

/* How a row is spoilt: what is said at the end, "" when it is refused as it comes. */
struct damage {
	const char *name;
	const char *path; /* of the node, or the lock's; NULL: a session, or the cell itself */
	enum row_kind kind;
	void (*spoil)(struct copy *x);
	const char *says;
};

static struct bytes long_text(size_t size)
{
	static uint8_t text[CELL_CONTENTS_MAX_BYTES + 1];

	assert_true(size <= sizeof(text));
	memset(text, 'a', sizeof(text));
	return (struct bytes){text, size};
}

#define SPOIL(name, statement)                                                                     \
	static void name(struct copy *x)                                                           \
	{                                                                                          \
		statement;                                                                         \
	}

SPOIL(meta_absent, x->row.meta = NULL)
SPOIL(meta_at_none, x->meta.revision.n = 0)
SPOIL(meta_beyond, x->meta.revision.n = REVISION_MAX + 1)
SPOIL(meta_digest, x->meta.revision.n = 2)

SPOIL(node_absent, x->row.node = NULL)
SPOIL(node_no_instance, x->node.instance = 0)
SPOIL(node_bad_path, x->node.path = bytes_of_text("d"))
SPOIL(node_long_acl, x->acl[1] = long_text(CELL_NAME_MAX_BYTES + 1))
SPOIL(node_no_kind, x->node.kind = (enum node_kind)9)
SPOIL(node_is_file, x->node.kind = NODE_FILE; x->node.checksum = bytes_hash(BYTES_NONE))
SPOIL(node_has_contents, x->node.contents = bytes_of_text("x"))
SPOIL(node_large, x->node.contents = long_text(CELL_CONTENTS_MAX_BYTES + 1))
SPOIL(node_checksum, x->node.checksum ^= 1)
SPOIL(node_no_parent, x->node.parent = 0)
SPOIL(node_permanent, x->node.ephemeral = false)
SPOIL(node_ephemeral, x->node.ephemeral = true)
SPOIL(node_keepers, x->keepers[1] = x->keepers[0])
SPOIL(node_kept_by_none, x->keepers[1].session.n = 1u << 30)
SPOIL(node_is_root, x->node.path = bytes_of_text("/"); x->node.parent = 0)
SPOIL(node_orphan, x->node.parent = 1u << 30)
SPOIL(node_below_file, x->node.parent = x->file)
SPOIL(node_elsewhere, x->node.path = bytes_of_text("/q/f"))
SPOIL(node_deeper, x->node.path = bytes_of_text("/d/q/f"))
SPOIL(node_same_name, x->node.path = bytes_of_text("/d/f"))

SPOIL(lock_absent, x->row.lock = NULL)
SPOIL(lock_no_instance, x->lock.instance = 0)
SPOIL(lock_no_mode, x->lock.mode = (enum lock_mode)9)
SPOIL(lock_no_delay_mode, x->lock.delay_after = (enum lock_mode)9)
SPOIL(lock_long_queue, x->lock.waiter_count = CELL_WAITERS_MAX + 1)
SPOIL(waiter_no_mode, x->waiters[0].mode = LOCK_FREE)
SPOIL(waiter_order, x->waiters[1].ticket = x->waiters[0].ticket)
SPOIL(holder_order, x->holders[1].grant.revision.n = 1)
SPOIL(holder_same_grant, x->holders[1].grant = x->holders[0].grant)
SPOIL(lock_of_none, x->lock.instance = 1u << 30)
SPOIL(holder_no_session, x->holders[0].session.n = 1u << 30)
SPOIL(holder_twice, x->holders[1].session = x->holders[0].session)
SPOIL(waiter_no_session, x->waiters[0].session.n = 1u << 30)
SPOIL(waiter_twice, x->waiters[1].handle = x->waiters[0].handle)
SPOIL(lock_free_and_held, x->lock.mode = LOCK_FREE)

SPOIL(session_absent, x->row.session = NULL)
SPOIL(session_no_id, x->session.id.n = 0)
SPOIL(session_ended, x->session.ended = true)
SPOIL(session_results, x->session.result_count = CELL_RESULTS_MAX + 1)
SPOIL(session_principal, x->session.principal = long_text(CELL_TEXT_MAX_BYTES + 1))
SPOIL(session_host, x->session.host = long_text(CELL_TEXT_MAX_BYTES + 1))
SPOIL(session_command, x->session.command = long_text(CELL_TEXT_MAX_BYTES + 1))
SPOIL(result_below, x->results[0].number = 4)
SPOIL(result_beyond, x->results[1].number = 5 + CELL_RESULTS_MAX)
SPOIL(result_order, x->results[1].number = 5)
SPOIL(session_long_lease, x->session.lease_ns = INT64_MAX)

#define DAMAGE(path, kind, spoil, says)                                                            \
	{                                                                                          \
#spoil, path, kind, spoil, says                                                    \
	}
#define META(spoil, says) DAMAGE(NULL, ROW_META, spoil, says)
#define NODE(path, spoil, says) DAMAGE(path, ROW_NODE, spoil, says)
#define LOCK(path, spoil, says) DAMAGE(path, ROW_LOCK, spoil, says)
#define SESSION(spoil, says) DAMAGE(NULL, ROW_SESSION, spoil, says)
#define REFUSED ""

static const struct damage damages[] = {
	META(meta_absent, REFUSED),
	META(meta_at_none, REFUSED),
	META(meta_beyond, REFUSED),
	META(meta_digest, "a node is of the future"),
	NODE("/d/f", node_absent, REFUSED),
	NODE("/d/f", node_no_instance, REFUSED),
	NODE("/d/f", node_bad_path, REFUSED),
	NODE("/d/f", node_long_acl, REFUSED),
	NODE("/d/f", node_no_kind, REFUSED),
	NODE("/d", node_has_contents, REFUSED),
	NODE("/d/f", node_large, REFUSED),
	NODE("/d/f", node_checksum, REFUSED),
	NODE("/d/f", node_no_parent, REFUSED),
	NODE("/", node_orphan, REFUSED),
	NODE("/e", node_permanent, REFUSED),
	NODE("/e", node_keepers, REFUSED),
	NODE("/e", node_kept_by_none, "is kept by a session that does not exist"),
	NODE("/", node_is_file, "is a root that is no permanent directory"),
	NODE("/", node_ephemeral, "is a root that is no permanent directory"),
	NODE("/d", node_is_root, "is a second root"),
	NODE("/d/f", node_orphan, "has no parent directory"),
	NODE("/d/g", node_below_file, "has no parent directory"),
	NODE("/d/f", node_elsewhere, "has a path that is not its parent's"),
	NODE("/d/f", node_deeper, "has a path that is not its parent's"),
	NODE("/d/g", node_same_name, "has the name of another node"),
	LOCK("/d/f", lock_absent, REFUSED),
	LOCK("/d/f", lock_no_instance, REFUSED),
	LOCK("/d/f", lock_no_mode, REFUSED),
	LOCK("/d/f", lock_no_delay_mode, REFUSED),
	LOCK("/d/f", lock_long_queue, REFUSED),
	LOCK("/d/f", waiter_no_mode, REFUSED),
	LOCK("/d/f", waiter_order, REFUSED),
	LOCK("/s", holder_order, REFUSED),
	LOCK("/s", holder_same_grant, REFUSED),
	LOCK("/d/f", lock_of_none, "belongs to no node"),
	LOCK("/s", holder_no_session, "is held by no session, or twice by one handle"),
	LOCK("/s", holder_twice, "is held by no session, or twice by one handle"),
	LOCK("/d/f", waiter_no_session, "is awaited by no session, or twice by one handle"),
	LOCK("/d/f", waiter_twice, "is awaited by no session, or twice by one handle"),
	LOCK("/s", lock_free_and_held, "C1: a lock is held by nobody, or free and held"),
	SESSION(session_absent, REFUSED),
	SESSION(session_no_id, REFUSED),
	SESSION(session_ended, REFUSED),
	SESSION(session_results, REFUSED),
	SESSION(session_principal, REFUSED),
	SESSION(session_host, REFUSED),
	SESSION(session_command, REFUSED),
	SESSION(result_below, REFUSED),
	SESSION(result_beyond, REFUSED),
	SESSION(result_order, REFUSED),
	SESSION(session_long_lease, "a session's lease is longer than the cell's longest"),
};

static bool is_meant(const struct cell *c, const struct damage *d, const struct row *row)
{
	if (row->kind != d->kind)
		return false;
	if (d->path != NULL)
		return row->key == cell_node_at(c, bytes_of_text(d->path))->instance;
	return row->kind == ROW_META || row->session->result_count == 2;
}

static void load_with(const struct cell *c, const struct damage *d)
{
	struct cell *copy = cell_load_begin();
	struct row row = {0};
	char *trouble = NULL;
	enum error error = ERROR_OK;
	bool spoilt = false;

	while (error == ERROR_OK && cell_row_after(c, &row, &row)) {
		struct copy x;

		copy_row(&x, &row);
		x.file = cell_node_at(c, bytes_of_text("/d/f"))->instance;
		if (is_meant(c, d, &row)) {
			spoilt = true;
			d->spoil(&x);
		}
		error = cell_load_row(copy, &x.row);
	}
	if (error == ERROR_OK)
		error = cell_load_end(copy, &trouble);
	if (!spoilt || error != ERROR_STORAGE_CORRUPT)
		fail_msg("%s was not noticed", d->name);
	if ((trouble == NULL) != (d->says[0] == '\0') ||
	    (trouble != NULL && strstr(trouble, d->says) == NULL))
		fail_msg("%s: \"%s\" instead of \"%s\"", d->name, trouble, d->says);
	free(trouble);
	cell_free(copy);
}

static void one_damage_at_a_time(void **state)
{
	struct fixture *f = *state;
	struct cell *copy;

	populate(f);
	copy = reload(f->cell);
	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	cell_free(copy);
	for (size_t i = 0; i < sizeof(damages) / sizeof(damages[0]); i++)
		load_with(f->cell, &damages[i]);
}

/* Rows that are missing: the cell's own, the root's, or all. */
static void something_is_missing(void **state)
{
	static const char *const says[] = {"the row of the cell itself is missing",
					   "the root directory is missing"};
	struct fixture *f = *state;

	for (unsigned missing = 0; missing < 2; missing++) {
		struct cell *copy = cell_load_begin();
		struct row row = {0};
		char *trouble = NULL;

		while (cell_row_after(f->cell, &row, &row)) {
			if (row.kind != (missing == 0 ? ROW_META : ROW_NODE))
				assert_int_equal(cell_load_row(copy, &row), ERROR_OK);
		}
		assert_int_equal(cell_load_end(copy, &trouble), ERROR_STORAGE_CORRUPT);
		assert_string_equal(trouble, says[missing]);
		free(trouble);
		cell_free(copy);
	}
}

/* A cell that is not loaded yet has its own row and no other. */
static void nothing_loaded_nothing_listed(void **state)
{
	struct cell *c = cell_load_begin();
	struct row row = {0};

	(void)state;
	assert_true(cell_row_after(c, &row, &row));
	assert_int_equal(row.kind, ROW_META);
	assert_false(cell_row_after(c, &row, &row));
	cell_free(c);
	cell_free(NULL);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(one_damage_at_a_time),
		TEST(something_is_missing),
		TEST(nothing_loaded_nothing_listed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
