/*
 * The answers of an import's source: a tree that is not refused has only nodes that fit, each after
 * its parent. The input has a byte and a run for each answer, which gets the xid that is due.
 */
#include "fuzz.h"

#include "zookeeper/import/tree.h"
#include "zookeeper/protocol/records/records.h"

enum { ANSWER, WRONG_XID, CONNECTION_LOST, TOO_LARGE, KIND_COUNT };

static void check_nodes(struct tree *t)
{
	const struct tree_node *const *nodes = tree_nodes(t);

	CHECK(bytes_equal(nodes[0]->path, bytes_of_text("/")));
	for (size_t i = 1; i < tree_figures(t)->nodes; i++) {
		const struct tree_node *n = nodes[i];
		size_t k = 0;

		CHECK(zk_path_is_valid(n->path, false) && n->path.size <= ZNODE_PATH_MAX_BYTES);
		CHECK(!bytes_equal(n->path, bytes_of_text(TREE_SYSTEM_PATH)));
		CHECK(znode_rights_are_whole(n->rights) &&
		      n->rights.size <= ZNODE_RIGHTS_MAX_BYTES);
		CHECK(!n->is_null || n->contents.size == 0);
		while (k < i && nodes[k] != n->parent)
			k++;
		CHECK(k < i);
	}
}

/* Answers the oldest of the requests, and removes it. False: the tree refuses the answer. */
static bool answer(struct tree *t, struct buffer *requests, struct bytes body, bool is_wrong)
{
	struct zk_reader all = {.rest = buffer_view(requests)};
	struct zk_reader request = {.rest = zk_read_text(&all)};
	struct buffer frame;
	struct zk_writer w = {.to = &frame};
	bool is_taken;

	buffer_init(&frame, (size_t)1 << 17);
	zk_write_int(&w, zk_read_int(&request) + is_wrong);
	zk_write_bytes(&w, body);
	CHECK(!request.failed && !w.failed);
	memmove(requests->data, all.rest.data, all.rest.size);
	requests->size = all.rest.size;
	is_taken = tree_answer(t, buffer_view(&frame)) == NULL;
	CHECK(!is_taken || !is_wrong);
	buffer_release(&frame);
	return is_taken;
}

/* True: the pass is complete, and has refused nothing. */
static bool pass(struct tree *t, struct feed *f)
{
	struct buffer requests;
	bool goes_on = true;

	buffer_init(&requests, (size_t)1 << 17);
	while (goes_on && !tree_is_done(t) && f->left > 0) {
		uint32_t kind = feed_below(f, KIND_COUNT);

		tree_ask(t, &requests);
		if (kind == CONNECTION_LOST) {
			tree_ask_again(t);
			buffer_clear(&requests);
		} else if (kind == TOO_LARGE) {
			CHECK(tree_answer_too_large(t) && tree_is_done(t));
		} else {
			goes_on = answer(t, &requests, feed_run(f), kind == WRONG_XID);
		}
	}
	buffer_release(&requests);
	return goes_on && tree_is_done(t) && tree_figures(t)->refused == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tree *t = tree_new(bytes_of_text("/zookeeper"), bytes_of_text("/"));
	struct feed f = {data, size};

	if (pass(t, &f)) {
		check_nodes(t);
		tree_check(t);
		CHECK(!pass(t, &f) || tree_figures(t)->checked == tree_figures(t)->nodes);
	}
	tree_free(t);
	return 0;
}
