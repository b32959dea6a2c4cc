/* Znodes and guests in the cell: ZooKeeper's rules, visits and ordinals, and the lock they show. */
#include "cell_fixture.h"

#include <stdio.h>
#include <string.h>

#define ANY ZNODE_ANY_VERSION
#define OP(k, p, ...)                                                                              \
	{                                                                                          \
		.kind = ZNODE_##k, .path = bytes_of_text(p), .version = ANY, __VA_ARGS__           \
	}
#define AT(k, p, v)                                                                                \
	{                                                                                          \
		.kind = ZNODE_##k, .path = bytes_of_text(p), .version = (v)                        \
	}
#define CHANGE(f, g, ...)                                                                          \
	change(f, g, (struct znode_op[]){__VA_ARGS__},                                             \
	       sizeof((struct znode_op[]){__VA_ARGS__}) / sizeof(struct znode_op))
#define EXPECT(wanted, result) assert_int_equal((result).error, ERROR_##wanted)

struct client {
	struct session_id guest;
	uint64_t root, visit, ordinal;
	struct bytes identities;
	uint32_t batch;
	bool long_paths;
};

static struct result make_root(struct fixture *f, const char *path)
{
	return create(f, (struct session_id){0}, path, (struct node_options){.kind = NODE_ZNODE});
}

static int setup(void **state)
{
	fixture_setup(state);
	cell_raise_format(((struct fixture *)*state)->cell, CELL_FORMAT_ZNODES);
	EXPECT(OK, make_root(*state, "/z"));
	return 0;
}

static const struct node *node(const struct fixture *f, const char *path)
{
	return cell_node_at(f->cell, bytes_of_text(path));
}

static struct result visit(struct fixture *f, struct client *g)
{
	struct entry e = {.kind = ENTRY_VISIT, .session = g->guest, .guard_epoch = now_epoch(f)};
	struct result r;

	e.visit.root = g->root;
	e.visit.password = bytes_of_text("sixteen bytes...");
	e.visit.lease_ns = CELL_GUEST_LEASE_MAX_NS;
	r = apply(f, &e);
	if (r.error == ERROR_OK)
		*g = (struct client){.guest = r.session, .root = g->root, .visit = r.revision.n};
	return r;
}

static struct client client_new(struct fixture *f)
{
	struct client g = {.root = node(f, "/z")->instance};

	EXPECT(OK, visit(f, &g));
	return g;
}

static struct result change(struct fixture *f, struct client *g, const struct znode_op *ops,
			    size_t count)
{
	const struct entry e = {
		.kind = ENTRY_CHANGE,
		.session = g->guest,
		.guard_epoch = now_epoch(f),
		.batch = g->batch,
		.change = {.root = g->root,
			   .visit = g->visit,
			   .ordinal = ++g->ordinal,
			   .identities = g->identities,
			   .count = (uint32_t)count,
			   .ops = ops,
			   .long_paths = g->long_paths},
	};

	return apply(f, &e);
}

/* Joins the lock of /l, and returns the instance of the new node. */
static uint64_t join(struct fixture *f, struct client *g, enum lock_mode mode, const char *owner)
{
	EXPECT(OK, CHANGE(f, g,
			  OP(CREATE, "/l/lock-", .numbered = true, .ephemeral = true, .mode = mode,
			     .contents = bytes_of_text(owner))));
	return f->outcome.views[0].instance;
}

static void a_root_needs_the_format_and_a_lasting_directory(void **state)
{
	struct fixture *f = *state, old = {.cell = new_cell()};
	const struct session_id s = make_session(f);

	cell_raise_format(old.cell, CELL_FORMAT_ZNODES - 1);
	EXPECT(MALFORMED, make_root(&old, "/z"));
	cell_free(old.cell);
	make_directory(f, "/d");
	EXPECT(OK, make_root(f, "/d/z"));
	EXPECT(WRONG_KIND, make_root(f, "/z/inner"));
	EXPECT(OK, create(f, s, "/e",
			  (struct node_options){.kind = NODE_DIRECTORY, .ephemeral = true}));
	EXPECT(WRONG_KIND, make_root(f, "/e/z"));
	EXPECT(WRONG_KIND,
	       create(f, s, "/y", (struct node_options){.kind = NODE_ZNODE, .ephemeral = true}));
	assert_int_equal(cell_znode_count(f->cell), 2);
}

static void other_clients_change_no_znode_but_may_delete_an_unused_root(void **state)
{
	struct fixture *f = *state;
	const struct session_id s = make_session(f);
	struct client g = client_new(f);
	struct multi_op op = {.kind = MULTI_DELETE, .path = bytes_of_text("/z/a")};
	struct entry multi = {.kind = ENTRY_MULTI, .multi = {1, &op}};
	uint64_t a;

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/a", .ephemeral = true)));
	a = node(f, "/z/a")->instance;
	EXPECT(WRONG_KIND, create(f, s, "/z/b", (struct node_options){0}));
	EXPECT(WRONG_KIND, write_node(f, a, "x", 0));
	EXPECT(WRONG_KIND, delete_node(f, s, a));
	EXPECT(WRONG_KIND, acquire(f, s, a, 1, LOCK_SHARED));
	EXPECT(WRONG_KIND, keep_entry(f, ENTRY_KEEP, s, a));
	EXPECT(WRONG_KIND, apply(f, &(struct entry){.kind = ENTRY_REVOKE, .revoke.instance = a}));
	EXPECT(WRONG_KIND,
	       apply(f, &(struct entry){.kind = ENTRY_NODE_SET_ACL, .node_set_acl.instance = a}));
	EXPECT(WRONG_KIND, apply(f, &multi));
	op = (struct multi_op){MULTI_CREATE, bytes_of_text("/z/b"), .node_kind = NODE_FILE};
	EXPECT(WRONG_KIND, apply(f, &multi));
	EXPECT(OK, create(f, s, "/z/a", (struct node_options){0}));
	assert_int_equal(node(f, "/z/a")->keeper_count, 1);
	EXPECT(SESSION_EXPIRED, acquire(f, g.guest, make_file(f, "/f"), 1, LOCK_SHARED));

	EXPECT(OK, CHANGE(f, &g, OP(DELETE, "/a")));
	EXPECT(NOT_EMPTY, delete_node(f, s, g.root));
	EXPECT(OK, CHANGE(f, &g, OP(END_GUEST, "")));
	EXPECT(OK, delete_node(f, s, g.root));
	assert_int_equal(cell_znode_count(f->cell) + cell_guest_count(f->cell), 0);
}

static void only_the_next_ordinal_of_the_latest_visit_is_applied(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f), former, elsewhere;

	EXPECT(NOT_FOUND, CHANGE(f, &g, OP(WRITE, "/a")));
	assert_int_equal(f->outcome.result.session.n, g.guest.n);
	g.ordinal--;
	EXPECT(OUTCOME_UNKNOWN, CHANGE(f, &g, OP(CREATE, "/a")));
	assert_int_equal(f->outcome.result.session.n, 0);
	g.ordinal++;
	EXPECT(UNAVAILABLE, CHANGE(f, &g, OP(CREATE, "/a")));
	g.ordinal = 1;
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/a")));

	former = g;
	EXPECT(OK, visit(f, &g));
	former.ordinal = 0;
	EXPECT(OUTCOME_UNKNOWN, CHANGE(f, &former, OP(DELETE, "/a")));
	elsewhere = g;
	elsewhere.root = make_root(f, "/y").instance;
	EXPECT(OUTCOME_UNKNOWN, CHANGE(f, &elsewhere, OP(CREATE, "/b")));
	EXPECT(SESSION_EXPIRED, visit(f, &elsewhere));
	EXPECT(OK, CHANGE(f, &g, OP(DELETE, "/a")));
	assert_true(cell_meta(f->cell)->longest_lease_ns == 0);
}

static void refusals_come_in_the_order_of_zookeeper(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	const struct bytes ann = bytes_of_text("\x1f\x04ip:1");

	EXPECT(OK,
	       CHANGE(f, &g, OP(CREATE, "/a", .rights = ann), OP(CREATE, "/e", .ephemeral = true)));
	EXPECT(NOT_FOUND, CHANGE(f, &g, OP(CREATE, "/a/b/c")));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, OP(CREATE, "/a/b")));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, OP(DELETE, "/a/missing")));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, AT(WRITE, "/a", 7)));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, AT(CHECK, "/a", 7)));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, AT(SET_RIGHTS, "/a", 7)));
	g.identities = ann;
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/a/b"), AT(WRITE, "/a", 0)));
	EXPECT(EXISTS, CHANGE(f, &g, OP(CREATE, "/a/b")));
	EXPECT(EXISTS, CHANGE(f, &g, OP(CREATE, "/")));
	EXPECT(NOT_DIRECTORY, CHANGE(f, &g, OP(CREATE, "/e/x")));
	EXPECT(GENERATION_MISMATCH, CHANGE(f, &g, AT(DELETE, "/a", 0)));
	EXPECT(NOT_EMPTY, CHANGE(f, &g, AT(DELETE, "/a", 1)));
	EXPECT(GENERATION_MISMATCH, CHANGE(f, &g, AT(SET_RIGHTS, "/a", 1)));
	EXPECT(PERMISSION_DENIED, CHANGE(f, &g, OP(SET_COUNTERS, "/a")));
	EXPECT(OK, CHANGE(f, &g, AT(SET_RIGHTS, "/a", 0)));
	assert_int_equal(f->outcome.effect_count, 0);
	assert_int_equal(f->outcome.views[0].counters.rights_writes, 1);
}

static void names_are_those_that_both_protocols_allow(void **state)
{
	static const char *const bad[] = {"", "a", "/.", "/..", "/a\n", "/\xff", "//a", "/a/"};
	struct fixture *f = *state;
	struct client g = client_new(f);
	char path[1100] = "/";

	EXPECT(OK,
	       CHANGE(f, &g, OP(CREATE, "/a"), OP(CREATE, "/a b:c%\xc3\xa9"), OP(CREATE, "/...")));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		EXPECT(INVALID_PATH, CHANGE(f, &g, OP(CREATE, bad[i])));
	EXPECT(INVALID_PATH, CHANGE(f, &g, OP(DELETE, "/")));
	memset(path + 1, 'n', ZNODE_NAME_MAX_BYTES);
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, path)));
	EXPECT(INVALID_PATH, CHANGE(f, &g, OP(CREATE, path, .numbered = true)));
	memset(path, 0, sizeof(path));
	for (size_t depth = 2; depth <= 129; depth++) {
		path[2 * depth - 4] = '/';
		path[2 * depth - 3] = 'd';
		assert_int_equal(CHANGE(f, &g, OP(CREATE, path)).error,
				 depth <= 128 ? ERROR_OK : ERROR_INVALID_PATH);
	}
}

static void only_the_whole_long_path_has_a_limit(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	char path[ZNODE_PATH_MAX_BYTES + 2] = "/";

	cell_raise_format(f->cell, CELL_FORMAT_LONG_PATHS);
	memset(path + 1, 'n', ZNODE_PATH_MAX_BYTES - 11);
	/* An entry that was written before long paths existed must replay with the same result. */
	EXPECT(INVALID_PATH, CHANGE(f, &g, OP(CREATE, path)));
	g.long_paths = true;
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, path, .numbered = true)));
	path[strlen(path)] = 'n';
	EXPECT(INVALID_PATH, CHANGE(f, &g, OP(CREATE, path, .numbered = true)));
	memset(path + 1, 'n', ZNODE_PATH_MAX_BYTES - 1);
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, path)));
	path[strlen(path)] = 'n';
	EXPECT(INVALID_PATH, CHANGE(f, &g, OP(CREATE, path)));
	cell_free(reload(f->cell));
}

/* The names have sizes around the limit, and characters that the cut would split. */
static void a_listing_continues_after_a_deleted_long_name(void **state)
{
	enum { COUNT = 60 };
	struct fixture *f = *state;
	struct client g = client_new(f);
	char path[400], shown[400] = "/z/";
	const struct node *n, *next;
	int listed = 0;

	cell_raise_format(f->cell, CELL_FORMAT_LONG_PATHS);
	g.long_paths = true;
	for (int i = 0; i < COUNT; i++) {
		snprintf(path, sizeof(path), "/%0*d\xf0\x9f\x94\x92%.*d", 231 + i % 7, 0, i, 1);
		EXPECT(OK, CHANGE(f, &g, OP(CREATE, path)));
	}
	cell_free(reload(f->cell));
	for (n = cell_child_after(f->cell, g.root, BYTES_NONE); n != NULL; n = next, listed++) {
		uint8_t text[CELL_NAME_MAX_BYTES];
		const struct bytes name = abbreviate(node_name(n), sizeof(text), text);

		assert_true(bytes_compare(bytes_of_text(shown + 3), name) < 0);
		snprintf(shown, sizeof(shown), "/z/%.*s", (int)name.size, name.data);
		assert_true((strchr(shown, 0xf0) == NULL) == (strchr(shown, 0x92) == NULL));
		assert_ptr_equal(cell_node_shown_at(f->cell, bytes_of_text(shown)), n);
		next = cell_child_after(f->cell, g.root, name);
		snprintf(path, sizeof(path), "/%.*s", (int)node_name(n).size, node_name(n).data);
		if (listed % 2 == 0)
			continue;
		EXPECT(OK, CHANGE(f, &g, OP(DELETE, path)));
		assert_null(cell_node_shown_at(f->cell, bytes_of_text(shown)));
		assert_ptr_equal(cell_child_after(f->cell, g.root, bytes_of_text(shown + 3)), next);
	}
	assert_int_equal(listed, COUNT);
}

static void counters_wrap_as_in_zookeeper(void **state)
{
	static const struct {
		uint32_t number;
		const char *path;
	} numbers[] = {{7, "/z/0000000007"},
		       {INT32_MAX, "/z/2147483647"},
		       {(uint32_t)INT32_MAX + 1, "/z/-2147483648"},
		       {UINT32_MAX - 4, "/z/-000000005"}};
	struct fixture *f = *state;
	struct client g = client_new(f);

	g.identities = bytes_of_text("\x01\x06super:");
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		EXPECT(OK,
		       CHANGE(f, &g,
			      OP(SET_COUNTERS, "/", .counters.children_made = numbers[i].number),
			      OP(CREATE, "/", .numbered = true)));
		assert_int_equal(f->outcome.views[1].number, numbers[i].number);
		assert_int_equal(f->outcome.effect_count, 1);
		assert_non_null(node(f, numbers[i].path));
	}
	EXPECT(OK,
	       CHANGE(f, &g, OP(SET_COUNTERS, "/", .counters.writes = ANY - 1), OP(WRITE, "/")));
	assert_int_equal(f->outcome.views[1].counters.writes, 0);
}

static void a_multi_writes_at_one_revision_and_shows_each_step(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	const struct bytes rights = bytes_of_text("\x1f\x0cworld:anyone");
	const struct znode_view *v;

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/a"), OP(CREATE, "/b")));
	EXPECT(OK, CHANGE(f, &g, OP(WRITE, "/a", .is_null = true), OP(CREATE, "/c"),
			  OP(CREATE, "/d", .rights = rights), OP(WRITE, "/b"), OP(WRITE, "/d"),
			  OP(DELETE, "/d"), OP(CHECK, "/")));
	v = f->outcome.views;
	assert_true(v[0].is_null);
	assert_int_equal(v[0].contents_generation, v[3].contents_generation);
	assert_int_equal(v[2].instance, v[1].instance + 1);
	assert_int_equal(v[4].contents_generation, v[2].instance);
	assert_int_equal(v[4].counters.writes, v[2].counters.writes + 1);
	assert_int_equal(v[6].children_generation, v[2].instance);
	assert_int_equal(v[6].counters.children_made, 4);
	assert_int_equal(v[6].child_count, 3);
	assert_true(bytes_equal(effect_at(f, EFFECT_NODE_CREATED, 1)->rights, rights));
	assert_true(bytes_equal(effect_at(f, EFFECT_NODE_DELETED, 0)->rights, rights));
}

/* A twin uses the same ordinal for an operation that is refused at once. */
static void a_refused_multi_leaves_nothing(void **state)
{
	struct fixture *f = *state, twin;
	struct client g = client_new(f), same;

	g.identities = bytes_of_text("\x01\x06super:");
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l", .container = true), OP(CREATE, "/a")));
	join(f, &g, LOCK_EXCLUSIVE, "");
	twin = (struct fixture){.cell = reload(f->cell)};
	same = g;
	EXPECT(NOT_FOUND,
	       CHANGE(f, &g, OP(WRITE, "/a", .contents = bytes_of_text("new")),
		      OP(CREATE, "/a/", .numbered = true, .ephemeral = true),
		      OP(SET_COUNTERS, "/a", .counters.created_unix_ms = 5),
		      OP(DELETE, "/l/lock-0000000000"), OP(DELETE, "/l"), OP(CREATE, "/l"),
		      OP(CREATE, "/l/x", .rights = g.identities), OP(CHECK, "/missing")));
	assert_int_equal(f->outcome.result.generation, 7);
	assert_int_equal(f->outcome.effect_count, 0);
	EXPECT(NOT_FOUND, CHANGE(&twin, &same, OP(CHECK, "/missing")));
	assert_true(digests_equal(cell_digest(f->cell), cell_digest(twin.cell)));
	assert_int_equal(node(f, "/z/l")->lock->holder_count, 1);
	cell_free(twin.cell);
}

static void the_lock_of_the_parent_shows_who_leads(void **state)
{
	struct fixture *f = *state;
	struct client a = client_new(f), b = client_new(f);
	struct history_query query = {.path = bytes_of_text("/z/l"),
				      .before = UINT64_MAX,
				      .ended_before = {UINT64_MAX},
				      .until_unix_ms = INT64_MAX};
	struct past_hold past[4];
	uint64_t first, second, third;
	const struct lock *l;

	EXPECT(OK, CHANGE(f, &a, OP(CREATE, "/l", .container = true)));
	first = join(f, &a, LOCK_EXCLUSIVE, "host a");
	second = join(f, &b, LOCK_SHARED, "\x01\x02");
	third = join(f, &b, LOCK_SHARED, "");
	join(f, &b, LOCK_FREE, "");
	l = node(f, "/z/l")->lock;
	assert_int_equal(l->period.n, first);
	assert_true(bytes_equal(l->holders[0].owner, bytes_of_text("host a")));
	assert_int_equal(l->waiter_count, 2);

	EXPECT(OK, end_session(f, a.guest, SESSION_END_EXPIRED));
	assert_true(holds(f, l->instance, b.guest, second) &&
		    holds(f, l->instance, b.guest, third));
	assert_int_equal(l->period.n, second);
	assert_int_equal(l->holders[0].owner.size, 0);
	EXPECT(OK, CHANGE(f, &b, OP(DELETE, "/l/lock-0000000001"), OP(DELETE, "/l/lock-0000000002"),
			  OP(DELETE, "/l/lock-0000000003"), OP(DELETE, "/l")));
	assert_int_equal(cell_history_find(f->cell, &query, 4, past), 3);
	assert_true(past[0].end == HOLD_RELEASED && past[0].token.n == second);
	assert_true(past[2].end == HOLD_SESSION_EXPIRED && past[2].token.n == first);
}

/* The status page and the history show owners, whatever the rights of their nodes are. */
static void protected_contents_are_no_owner(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	struct znode_op op = OP(CREATE, "/l/lock-", .numbered = true, .ephemeral = true,
				.mode = LOCK_SHARED, .contents = bytes_of_text("secret"));
	const struct lock *l;

	EXPECT(OK, CHANGE(f, &g, AT(CREATE, "/l", ANY)));
	op.rights = bytes_of_text("\x1f\x0bip:10.0.0.1");
	EXPECT(OK, change(f, &g, &op, 1));
	op.rights = bytes_of_text("\x01\x0c" ZNODE_ANYONE);
	EXPECT(OK, change(f, &g, &op, 1));
	l = node(f, "/z/l")->lock;
	assert_int_equal(l->holders[0].owner.size, 0);
	assert_true(bytes_equal(lock_holder_at(l, 1)->owner, op.contents));
}

static void a_container_is_reaped_only_after_its_last_child(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	uint64_t l;

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l", .container = true)));
	l = node(f, "/z/l")->instance;
	EXPECT(NOT_EMPTY, keep_entry(f, ENTRY_NODE_REAP, (struct session_id){0}, l));
	join(f, &g, LOCK_EXCLUSIVE, "");
	assert_null(cell_empty_container_after(f->cell, 0));
	EXPECT(OK, CHANGE(f, &g, OP(END_GUEST, "")));
	assert_int_equal(count_effects(f, EFFECT_NODE_REAPABLE), 0);
	assert_int_equal(cell_empty_container_after(f->cell, 0)->instance, l);
	EXPECT(OK, keep_entry(f, ENTRY_NODE_REAP, (struct session_id){0}, l));
	assert_null(node(f, "/z/l"));
	assert_int_equal(node(f, "/z")->znode->children_generation, f->outcome.result.revision.n);
}

static void a_long_end_deletes_the_newest_nodes_first(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f), next = client_new(f);
	struct znode_op *ops = mem_zalloc(1000 * sizeof(*ops));
	uint32_t batches = 0;
	uint64_t waiter;

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l")));
	join(f, &g, LOCK_EXCLUSIVE, "");
	waiter = join(f, &next, LOCK_EXCLUSIVE, "");
	for (int i = 0; i < 1000; i++)
		ops[i] = (struct znode_op)OP(CREATE, "/e", .numbered = true, .ephemeral = true);
	for (int i = 1; i <= GUEST_EPHEMERALS_MAX / 1000; i++)
		EXPECT(OK, change(f, &g, ops, 1000 - (i == 1)));
	EXPECT(RESOURCE_EXHAUSTED, change(f, &g, ops, 1));
	free(ops);

	g.batch = CELL_BATCH_MAX;
	EXPECT(OK, CHANGE(f, &g, OP(END_GUEST, "")));
	EXPECT(SESSION_EXPIRED, visit(f, &g));
	for (; cell_has_unfinished(f->cell); batches++) {
		assert_non_null(node(f, "/z/l/lock-0000000000"));
		assert_true(waits(f, node(f, "/z/l")->instance, next.guest, waiter));
		if (batches == 4) {
			struct cell *loaded = reload(f->cell);

			cell_free(f->cell);
			f->cell = loaded;
		}
		apply(f, &(struct entry){.kind = ENTRY_CONTINUE, .batch = CELL_BATCH_MAX});
		assert_true(count_effects(f, EFFECT_NODE_DELETED) <= CELL_BATCH_MAX);
	}
	assert_int_equal(batches, GUEST_EPHEMERALS_MAX / CELL_BATCH_MAX);
	assert_true(holds(f, node(f, "/z/l")->instance, next.guest, waiter));
	assert_int_equal(cell_znode_count(f->cell), 3);
}

static void a_restore_ends_guests_with_their_nodes(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l", .container = true)));
	join(f, &g, LOCK_EXCLUSIVE, "");
	join(f, &g, LOCK_EXCLUSIVE, "");
	cell_become_successor(f->cell, &(struct cell_genesis){.format = CELL_FORMAT},
			      (struct revision){0}, (struct epoch){0});
	assert_sound(f->cell);
	assert_int_equal(cell_guest_count(f->cell), 0);
	assert_int_equal(node(f, "/z/l")->child_count, 0);
	assert_int_equal(node(f, "/z/l")->znode->children_made, 2);
}

/* Loads the cell with one damaged row; no damage gives OK. */
static enum error load_damaged(const struct cell *c, int damage, struct session_id other)
{
	struct cell *loaded = cell_load_begin();
	enum error error = ERROR_OK;
	struct row at = {0};
	char *trouble = NULL;

	while (error == ERROR_OK && cell_row_after(c, &at, &at)) {
		struct node n = at.node != NULL ? *at.node : (struct node){0};
		struct session s = at.session != NULL ? *at.session : (struct session){0};
		struct guest g = s.guest != NULL ? *s.guest : (struct guest){0};
		struct cell_meta meta = *cell_meta(c);
		struct keeper keeper = {.session = other};
		struct row row = {at.kind, at.key, false, &meta, &n, at.lock, &s, at.page};

		s.guest = s.guest != NULL ? &g : NULL;
		if (damage == 1 && n.ephemeral)
			n.keepers = &keeper;
		if (damage == 2 && n.ephemeral)
			n.keeper_count = 0;
		if (damage == 3 && n.ephemeral) {
			n.kind = NODE_FILE;
			n.znode = NULL;
		}
		if (damage == 4 && n.ephemeral) /* its hold stays */
			continue;
		g.root += damage == 5;
		meta.format -= damage == 6;
		error = cell_load_row(loaded, &row);
	}
	if (error == ERROR_OK)
		error = cell_load_end(loaded, &trouble);
	free(trouble);
	cell_free(loaded);
	return error;
}

static void rows_that_contradict_each_other_are_refused(void **state)
{
	struct fixture *f = *state;
	const struct session_id other = make_session(f);
	struct client g = client_new(f);

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l")));
	join(f, &g, LOCK_EXCLUSIVE, "");
	for (int damage = 0; damage <= 6; damage++)
		assert_int_equal(load_damaged(f->cell, damage, other),
				 damage == 0 ? ERROR_OK : ERROR_STORAGE_CORRUPT);
}

static void parties_that_one_change_deletes_leave_together(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	const struct lock *l;
	uint64_t nodes[6];

	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l")));
	for (int i = 0; i < 6; i++)
		nodes[i] = join(f, &g, i < 2 ? LOCK_SHARED : LOCK_EXCLUSIVE, "");
	EXPECT(OK, CHANGE(f, &g, OP(DELETE, "/l/lock-0000000001"), OP(DELETE, "/l/lock-0000000000"),
			  OP(CREATE, "/l/other"), OP(DELETE, "/l/lock-0000000004"),
			  OP(DELETE, "/l/other"), OP(DELETE, "/l/lock-0000000002")));
	l = node(f, "/z/l")->lock;
	assert_true(l->holder_count == 1 && l->period.n == nodes[3]);
	assert_true(l->waiter_count == 1 && l->waiters[0].handle.n == nodes[5]);
	/* The third node never led. */
	assert_int_equal(l->generation, 2);
}

/* Some names have the same size and the same end. */
static void a_right_is_found_among_any_identities(void **state)
{
	static const char *const names[] = {"b:same-end", "a:same-end", "c:same-end",
					    "a:b",        "a:a",        "a:same-enD"};
	const size_t count = sizeof(names) / sizeof(names[0]);
	struct fixture *f = *state;
	struct client g = client_new(f);
	char path[] = "/0", list[128];

	for (size_t i = 0; i < count; i++, path[1]++) {
		snprintf(list, sizeof(list), "%c%c%s", ZNODE_MAY_READ, (int)strlen(names[i]),
			 names[i]);
		EXPECT(OK, CHANGE(f, &g, OP(CREATE, path, .rights = bytes_of_text(list))));
	}
	for (unsigned chosen = 0; chosen < 1u << count; chosen++) {
		int size = 0;

		for (size_t i = 0; i < count; i++) {
			if (chosen >> i & 1)
				size += snprintf(list + size, sizeof(list) - (size_t)size, "\1%c%s",
						 (int)strlen(names[i]), names[i]);
		}
		g.identities = (struct bytes){(const uint8_t *)list, (size_t)size};
		for (size_t i = 0; i < count; i++) {
			path[1] = (char)('0' + i);
			assert_int_equal(CHANGE(f, &g, OP(CHECK, path)).error,
					 chosen >> i & 1 ? ERROR_OK : ERROR_PERMISSION_DENIED);
		}
	}
}

static void a_container_exceeds_a_quota_only_from_format_9(void **state)
{
	struct fixture *f = *state;
	struct client g = client_new(f);
	const struct entry quota = {.kind = ENTRY_QUOTA,
				    .quota = {bytes_of_text("/z"), true, true, {0, 1}}};

	cell_raise_format(f->cell, 8);
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/data", .container = false)));
	EXPECT(OK, apply(f, &quota));
	EXPECT(STORAGE_FULL, CHANGE(f, &g, OP(CREATE, "/l", .container = true)));
	cell_raise_format(f->cell, 9);
	EXPECT(STORAGE_FULL, CHANGE(f, &g, OP(CREATE, "/l", .container = false)));
	EXPECT(STORAGE_FULL,
	       CHANGE(f, &g, OP(CREATE, "/l", .container = true, .contents = bytes_of_text("x"))));
	EXPECT(OK, CHANGE(f, &g, OP(CREATE, "/l", .container = true)));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_root_needs_the_format_and_a_lasting_directory),
		TEST(other_clients_change_no_znode_but_may_delete_an_unused_root),
		TEST(only_the_next_ordinal_of_the_latest_visit_is_applied),
		TEST(parties_that_one_change_deletes_leave_together),
		TEST(a_right_is_found_among_any_identities),
		TEST(refusals_come_in_the_order_of_zookeeper),
		TEST(names_are_those_that_both_protocols_allow),
		TEST(only_the_whole_long_path_has_a_limit),
		TEST(a_listing_continues_after_a_deleted_long_name),
		TEST(counters_wrap_as_in_zookeeper),
		TEST(a_multi_writes_at_one_revision_and_shows_each_step),
		TEST(a_refused_multi_leaves_nothing),
		TEST(the_lock_of_the_parent_shows_who_leads),
		TEST(protected_contents_are_no_owner),
		TEST(a_container_is_reaped_only_after_its_last_child),
		TEST(a_container_exceeds_a_quota_only_from_format_9),
		TEST(a_long_end_deletes_the_newest_nodes_first),
		TEST(a_restore_ends_guests_with_their_nodes),
		TEST(rows_that_contradict_each_other_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
