/*
 * cell: cell_invariants() says which invariant does not hold. Each is broken once, by hand, in a
 * cell that is whole before and after; a check that cannot fail would show here.
 */
#include "cell_fixture.h"

#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"

#define FUTURE (UINT64_C(1) << 40)

/*
 * Sessions 1 and 2. /d/f: held exclusively by 1, awaited by 2 with two handles. /d/s: held shared
 * by both, awaited by 2. /e: ephemeral, kept by both. Each is unlike the others in what may break.
 */
struct scene {
	struct fixture *f;
	struct cell *c;
	struct session_entry *one, *two;
	struct node_entry *root, *d, *file, *shared, *kept;
	struct lock *held, *common;
};

static void keep_result(struct fixture *f, struct session_id s, uint64_t number)
{
	struct entry e = {.kind = ENTRY_NODE_WRITE,
			  .session = s,
			  .number = number,
			  .lowest_unanswered = 2,
			  .node_write = {.instance = 99, .contents = bytes_of_text("x")}};

	apply(f, &e);
}

static struct scene scene_make(struct fixture *f)
{
	struct session_id s = make_session(f), t = make_session(f);
	uint64_t d = make_directory(f, "/d"), file = make_file(f, "/d/f");
	uint64_t shared = make_file(f, "/s"), kept;
	struct node_options ephemeral = {.ephemeral = true};

	acquire(f, s, file, 1, LOCK_EXCLUSIVE);
	acquire(f, t, file, 1, LOCK_EXCLUSIVE);
	acquire(f, t, file, 2, LOCK_SHARED);
	acquire(f, s, shared, 3, LOCK_SHARED);
	acquire(f, t, shared, 4, LOCK_SHARED);
	acquire(f, t, shared, 5, LOCK_EXCLUSIVE);
	kept = create(f, s, "/e", ephemeral).instance;
	keep_entry(f, ENTRY_KEEP, t, kept);
	keep_result(f, t, 2);
	keep_result(f, t, 3);
	return (struct scene){
		.f = f,
		.c = f->cell,
		.one = session_find(f->cell, s),
		.two = session_find(f->cell, t),
		.root = f->cell->index->root,
		.d = node_find(f->cell, d),
		.file = node_find(f->cell, file),
		.shared = node_find(f->cell, shared),
		.kept = node_find(f->cell, kept),
		.held = &lock_find(f->cell, file)->lock,
		.common = &lock_find(f->cell, shared)->lock,
	};
}

static void says(const struct cell *c, const char *expected)
{
	const char *said = cell_invariants(c);

	if (said == NULL)
		fail_msg("nobody noticed: %s", expected);
	assert_string_equal(said, expected);
}

/* With the value in that place, the sentence is said; without it, none is. */
#define BREAKS(place, value, sentence)                                                             \
	do {                                                                                       \
		__typeof__(place) whole = (place);                                                 \
		(place) = (value);                                                                 \
		says(x.c, sentence);                                                               \
		(place) = whole;                                                                   \
		assert_null(cell_invariants(x.c));                                                 \
	} while (0)

#define BREAKS_TOGETHER(place1, value1, place2, value2, sentence)                                  \
	do {                                                                                       \
		__typeof__(place1) also_whole = (place1);                                          \
		(place1) = (value1);                                                               \
		assert_non_null(cell_invariants(x.c));                                             \
		{                                                                                  \
			__typeof__(place2) whole = (place2);                                       \
			(place2) = (value2);                                                       \
			says(x.c, sentence);                                                       \
			(place2) = whole;                                                          \
		}                                                                                  \
		(place1) = also_whole;                                                             \
		assert_null(cell_invariants(x.c));                                                 \
	} while (0)

static struct lock_user *user_of(const struct scene *x, const struct session_entry *s,
				 const struct node_entry *n, uint64_t handle)
{
	struct lock_user *user = lock_user_find(x->c, s->session.id, n->node.instance,
						(struct handle_id){handle});

	assert_non_null(user);
	return user;
}

static void holders(void **state)
{
	static const char *const not_in_index =
		"a holder is not in the index of lock users, or as another one";
	static const char *const range = "a holder's lock-delay is out of range";
	static const char *const grant =
		"C5: a grant is older than its hold period, or of the future";
	struct scene x = scene_make(*state);
	struct lock_holder *h = &x.held->holders[0];
	struct lock_user *user = user_of(&x, x.one, x.file, 1);

	BREAKS(h->session.n, FUTURE, "C2: a holder's session does not live");
	BREAKS(h->handle.n, 77, not_in_index);
	BREAKS(user->holds, false, not_in_index);
	BREAKS(user->grant.index, 9, not_in_index);
	BREAKS(x.held->period.n, h->grant.revision.n + 1, grant);
	BREAKS_TOGETHER(user->grant.revision.n, FUTURE, h->grant.revision.n, FUTURE, grant);
	BREAKS(h->lock_delay_ns, -1, range);
	BREAKS(h->lock_delay_ns, CELL_LOCK_DELAY_MAX_NS + 1, range);
	BREAKS(x.held->period.n, 1, "C5: a token is older than the node");
}

static void waiters(void **state)
{
	static const char *const not_in_index =
		"a waiter is not in the index of lock users, or as another one";
	struct scene x = scene_make(*state);
	struct lock_waiter *w = x.held->waiters;
	struct lock_user *first = user_of(&x, x.two, x.file, 1);
	struct lock_user *second = user_of(&x, x.two, x.file, 2);

	BREAKS(w[0].session.n, FUTURE, "C2: a waiter's session does not live");
	BREAKS(w[0].handle.n, 77, not_in_index);
	BREAKS(first->holds, true, not_in_index);
	BREAKS(first->ticket.n, 1, not_in_index);
	BREAKS_TOGETHER(second->ticket.n, 1, w[1].ticket.n, 1,
			"C3: waiters do not stand in order of their tickets");
	BREAKS_TOGETHER(second->ticket.n, FUTURE, w[1].ticket.n, FUTURE,
			"C3: a ticket of the future");
	BREAKS(x.common->waiters[0].mode, LOCK_SHARED,
	       "C3: somebody waits for a lock that it could have");
}

static void locks(void **state)
{
	static const char *const nobody = "C1: a lock is held by nobody, or free and held";
	static const char *const delay = "a lock-delay contradicts itself";
	static const char *const barred = "a lock is held by somebody whom its lock-delay bars";
	struct scene x = scene_make(*state);
	struct lock_entry stray = {.lock = {.instance = FUTURE}};

	BREAKS(x.held->mode, LOCK_FREE, nobody);
	BREAKS(x.held->holder_count, 0, nobody);
	BREAKS(x.common->mode, LOCK_EXCLUSIVE, "C1: an exclusive lock has several holders");
	BREAKS(x.held->waiter_count, CELL_WAITERS_MAX + 1, "a queue is longer than its maximum");
	BREAKS(x.held->delay_ns, -1, delay);
	BREAKS(x.held->delay_ns, CELL_LOCK_DELAY_MAX_NS + 1, delay);
	BREAKS(x.held->delay_ns, 1, delay);
	BREAKS_TOGETHER(x.held->delay_ns, 1, x.held->delay_began.n, 1, delay);

	x.common->delay_ns = x.held->delay_ns = 1;
	x.common->delay_began.n = x.held->delay_began.n = 1;
	x.common->delay_after = x.held->delay_after = LOCK_SHARED;
	says(x.c, barred);
	x.held->delay_ns = 0;
	x.held->delay_began.n = 0;
	x.held->delay_after = LOCK_FREE;
	x.common->delay_after = LOCK_EXCLUSIVE;
	says(x.c, barred);
	x.common->delay_ns = 0;
	x.common->delay_began.n = 0;
	x.common->delay_after = LOCK_FREE;
	assert_null(cell_invariants(x.c));

	RB_INSERT(lock_tree, &x.c->index->locks, &stray);
	says(x.c, "a lock belongs to no node");
	RB_REMOVE(lock_tree, &x.c->index->locks, &stray);
	assert_null(cell_invariants(x.c));
}

static void keepers(void **state)
{
	struct scene x = scene_make(*state);
	struct keeper *keepers = x.kept->node.keepers;
	struct keeper first = keepers[0], second = keepers[1];

	BREAKS(keepers[0].session.n, FUTURE, "C2: a keeper's session does not live");
	BREAKS(keepers[0].handle.n, 77, "a keeper is not in the index");
	BREAKS_TOGETHER(keepers[1], first, keepers[0], second, "keepers do not stand in order");
	BREAKS(x.kept->node.ephemeral, false, "a permanent node has keepers");
}

static void nodes(void **state)
{
	static const char *const future = "a node is of the future";
	static const char *const lock = "a node and its lock disagree";
	struct scene x = scene_make(*state);
	struct node *n = &x.file->node;

	BREAKS(x.d->node.parent, x.file->node.instance, "C4: a child has another parent");
	BREAKS(x.d->node.path, bytes_of_text("/z"),
	       "children do not stand in order of their names");
	BREAKS(x.root->node.child_count, 9, "a directory miscounts its children");
	BREAKS(x.d->node.kind, NODE_FILE, "C4: a file has children");
	BREAKS(x.root->node.parent, x.d->node.instance, "C4: a node but the root has no parent");
	BREAKS(n->path, bytes_of_text("/q/f"), "C4: a node is not found by its path");
	BREAKS(n->contents_generation, FUTURE, future);
	BREAKS(n->acl_generation, FUTURE, future);
	BREAKS(x.c->meta.revision.n, n->instance - 1, future);
	BREAKS(n->lock, NULL, lock);
	BREAKS(x.d->node.lock, x.held, lock);
	BREAKS(x.file->reapable, true,
	       "an ephemeral node is wrongly listed, or not, as to be reaped");
}

static void sessions(void **state)
{
	static const char *const future = "a session is of the future, or ended without a reason";
	static const char *const lock_users =
		"a session's locks are not those in the index of lock users";
	struct scene x = scene_make(*state);
	struct session *s = &x.two->session;

	BREAKS(s->result_count, CELL_RESULTS_MAX + 1, "C7: a session keeps too many results");
	BREAKS(s->lowest_unanswered, 3, "C7: a session keeps a result below its line");
	BREAKS(s->results[1].number, 2, "C7: results do not stand in order");
	BREAKS(s->ended, true, future);
	BREAKS(s->lease_ns, x.c->meta.longest_lease_ns + 1,
	       "a session's lease is longer than the cell's longest");
	BREAKS(s->locks[0], 77, lock_users);
	/* The next lock user is another session's, or there is none. */
	BREAKS(x.one->session.lock_count, x.one->session.lock_count + 1, lock_users);
	BREAKS(s->lock_count, s->lock_count + 1, lock_users);
	s = &session_find(x.c, make_session(x.f))->session;
	BREAKS(s->id.n, FUTURE, future);
}

/* What stands in an index and belongs to no object, or the other way round. */
static void counts(void **state)
{
	static const char *const lock_users = "the index of lock users does not match the locks";
	static const char *const counts = "the cell miscounts its nodes or sessions";
	struct scene x = scene_make(*state);
	struct session *s = &x.two->session;
	struct lock_user user = {.session = {FUTURE}};
	struct keep keep = {.session = {FUTURE}};
	struct reapable reapable = {.instance = FUTURE};
	struct node_entry *child = node_entry_new(FUTURE, bytes_of_text("/d/z"), NODE_FILE);

	BREAKS(x.c->node_count, 1, counts);
	BREAKS(x.c->session_count, 1, counts);
	BREAKS(s->lock_count, s->lock_count - 1, lock_users);
	BREAKS(x.c->digest.low, ~x.c->digest.low, "C6: the digest is not that of the rows");
	BREAKS(x.c->digest.high, ~x.c->digest.high, "C6: the digest is not that of the rows");

	RB_INSERT(lock_user_tree, &x.c->index->lock_users, &user);
	says(x.c, lock_users);
	RB_REMOVE(lock_user_tree, &x.c->index->lock_users, &user);
	RB_INSERT(keep_tree, &x.c->index->keeps, &keep);
	says(x.c, "the index of keeps does not match the keepers");
	RB_REMOVE(keep_tree, &x.c->index->keeps, &keep);
	RB_INSERT(reapable_tree, &x.c->index->reapables, &reapable);
	says(x.c, "the list of reapable nodes does not match the nodes");
	RB_REMOVE(reapable_tree, &x.c->index->reapables, &reapable);

	child->node.parent = x.d->node.instance;
	node_link(x.c, x.d, child);
	says(x.c, "C4: a node is nobody's child, or a child is no node");
	node_unlink(x.c, x.d, child);
	assert_null(cell_invariants(x.c));
	node_entry_free(x.c, child);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(holders), TEST(waiters),  TEST(locks),  TEST(keepers),
		TEST(nodes),   TEST(sessions), TEST(counts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
