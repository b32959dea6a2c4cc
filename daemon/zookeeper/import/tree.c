/*
 * A node is read by getACL, which also says whether it lasts and how large it is; then by getData,
 * and by getChildren if it has children. The second pass asks for its Stat alone.
 */
#include "zookeeper/import/tree.h"

#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "wire/path.h"
#include "zookeeper/protocol/records/records.h"

/* The source keeps the answers that are under way in its heap, which may be small. */
#define AWAITED_MAX_BYTES ((size_t)4 << 20)
#define NAME_GUESSED_BYTES 32
#define REQUEST_BYTES 17 /* without its path */
#define ACL_ENTRY_LEAST_BYTES 12
#define SHOWN_MAX_BYTES 200
#define CANNOT_READ "reading it is not permitted; give a reader's --digest-file or --sasl-file"

struct step {
	struct tree_node *node;
	enum zk_opcode opcode;
	size_t answer_bytes; /* an estimate */
};

struct tree {
	struct bytes subtree;
	size_t path_max_bytes, depth_max; /* before data format 8 */
	struct arena arena;               /* has the nodes, and all that they point to */
	struct tree_node **nodes;
	size_t node_capacity;
	struct tree_figures figures;
	bool is_checking, is_stopped, allows_changes;

	struct step *waiting; /* a stack */
	size_t waiting_count, waiting_capacity;
	struct step sent[TREE_REQUESTS_MAX]; /* a ring, by the next two numbers */
	uint64_t asked, answered;
	size_t awaited_bytes;

	struct tree_refusal refusals[TREE_REFUSALS_KEPT];
};

__attribute__((format(printf, 4, 5))) static void refuse(struct tree *t, struct tree_node *n,
							 enum tree_reason reason,
							 const char *format, ...)
{
	va_list arguments;

	if (n->is_refused || (reason == TREE_CHANGED && t->allows_changes))
		return;
	n->is_refused = true;
	t->figures.changed += reason == TREE_CHANGED;
	if (t->figures.refused++ >= TREE_REFUSALS_KEPT)
		return;
	va_start(arguments, format);
	t->refusals[t->figures.refused - 1] = (struct tree_refusal){n->path, reason,
								    mem_vformat(format, arguments)};
	va_end(arguments);
}

static void refuse_size(struct tree *t, struct tree_node *n)
{
	refuse(t, n, TREE_SIZE, "with it the source needs more than %zu GiB of memory",
	       TREE_MAX_BYTES >> 30);
	t->is_stopped = true;
}

static void keep(struct tree *t, struct tree_node *n, struct bytes b, struct bytes *ret_copy)
{
	if (b.size > 0 && !arena_copy(&t->arena, b, ret_copy))
		refuse_size(t, n);
}

static void step_add(struct tree *t, struct tree_node *n, enum zk_opcode opcode,
		     size_t answer_bytes)
{
	GROW(t->waiting, t->waiting_count, t->waiting_capacity);
	t->waiting[t->waiting_count++] = (struct step){n, opcode, answer_bytes};
}

static size_t depth_of(struct bytes path)
{
	size_t depth = 0;

	for (size_t i = 0; i < path.size; i++)
		depth += path.data[i] == '/';
	return depth;
}

struct tree *tree_new(struct bytes root, struct bytes subtree)
{
	struct tree *t = mem_zalloc(sizeof(*t));
	struct tree_node *top;

	t->subtree = subtree;
	t->path_max_bytes = PATH_INNER_MAX_BYTES - root.size;
	t->depth_max = PATH_DEPTH_MAX - depth_of(root);
	arena_init(&t->arena, TREE_MAX_BYTES);
	top = arena_alloc(&t->arena, sizeof(*top));
	CHECK(top != NULL);
	top->path = bytes_of_text("/");
	top->listing_bytes = sizeof(TREE_SYSTEM_PATH) - 1;
	step_add(t, top, ZK_GET_ACL, 0);
	return t;
}

void tree_allow_changes(struct tree *t)
{
	t->allows_changes = true;
}

void tree_free(struct tree *t)
{
	if (t == NULL)
		return;
	for (size_t i = 0; i < TREE_REFUSALS_KEPT; i++)
		free(t->refusals[i].message);
	arena_release(&t->arena);
	free(t->nodes);
	free(t->waiting);
	free(t);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Numbers below 1 have other meanings. */
static int32_t xid_of(uint64_t request)
{
	return (int32_t)(request % INT32_MAX) + 1;
}

void tree_ask(struct tree *t, struct buffer *to)
{
	while (t->waiting_count > 0 && t->asked - t->answered < TREE_REQUESTS_MAX &&
	       t->awaited_bytes < AWAITED_MAX_BYTES) {
		struct step s = t->waiting[t->waiting_count - 1];
		struct zk_writer w = {.to = to};
		size_t length;

		if (to->max_size - to->size < REQUEST_BYTES + s.node->path.size)
			return;
		length = zk_write_later(&w);
		zk_write_int(&w, xid_of(t->asked));
		zk_write_int(&w, s.opcode);
		zk_write_text(&w, s.node->path);
		if (s.opcode != ZK_GET_ACL)
			zk_write_bool(&w, false); /* The read sets no watch. */
		zk_write_length(&w, length);
		CHECK(!w.failed);
		t->waiting_count--;
		t->sent[t->asked++ % TREE_REQUESTS_MAX] = s;
		t->awaited_bytes += s.answer_bytes;
	}
}

void tree_ask_again(struct tree *t)
{
	while (t->asked > t->answered) {
		struct step s = t->sent[--t->asked % TREE_REQUESTS_MAX];

		step_add(t, s.node, s.opcode, s.answer_bytes);
	}
	t->awaited_bytes = 0;
}

bool tree_is_done(const struct tree *t)
{
	return t->is_stopped || (t->waiting_count == 0 && t->asked == t->answered);
}

void tree_check(struct tree *t)
{
	CHECK(tree_is_done(t));
	t->is_checking = true;
	for (size_t i = 0; i < t->figures.nodes; i++)
		step_add(t, t->nodes[i], ZK_EXISTS, 0);
}

/* ---- what fits ------------------------------------------------------------------------------- */

static size_t name_bytes(struct bytes path)
{
	size_t size = 0;

	while (path.data[path.size - 1 - size] != '/')
		size++;
	return size;
}

static bool is_ancestor(const struct tree *t, const struct tree_node *n)
{
	return n->path.size < t->subtree.size;
}

/* Skips a node that is missing or ephemeral, unless the subtree depends on it. */
static void node_skip(struct tree *t, struct tree_node *n)
{
	if (n->path.size <= t->subtree.size)
		refuse(t, n, TREE_MISSING, "the source has no persistent node with this path");
}

static void note_large(struct tree *t, const struct tree_node *n)
{
	if (t->figures.large_path.size == 0)
		t->figures.large_path = n->path;
}

/* The change that ends the import also writes "/", and cannot be sent in parts. */
static size_t contents_max_bytes(const struct tree_node *n)
{
	return n->parent != NULL ? ZNODE_LARGE_CONTENTS_MAX_BYTES : ZNODE_CONTENTS_MAX_BYTES;
}

static bool path_fits(struct tree *t, struct tree_node *n)
{
	const size_t depth = depth_of(n->path);

	if (name_bytes(n->path) > ZNODE_NAME_MAX_BYTES || n->path.size > t->path_max_bytes ||
	    depth > t->depth_max)
		note_large(t, n);
	if (n->path.size > ZNODE_PATH_MAX_BYTES)
		refuse(t, n, TREE_PATH, "its path has %zu bytes, and the limit is %d", n->path.size,
		       ZNODE_PATH_MAX_BYTES);
	else if (depth > ZNODE_DEPTH_MAX)
		refuse(t, n, TREE_PATH, "its path has %zu names, and the limit is %d", depth,
		       ZNODE_DEPTH_MAX);
	else if (!zk_path_is_valid(n->path, false))
		refuse(t, n, TREE_NAME, "its name has a character that a gateway refuses");
	return !n->is_refused;
}

/* Names the first entry that a gateway cannot judge. `r` is at the start of the ACL. */
static void refuse_acl(struct tree *t, struct tree_node *n, struct zk_reader r)
{
	uint32_t count = zk_read_count(&r, ACL_ENTRY_LEAST_BYTES);
	struct buffer one, rights;

	buffer_init(&one, TREE_ANSWER_MAX_BYTES);
	buffer_init(&rights, ZNODE_RIGHTS_MAX_BYTES);
	for (uint32_t i = 0; i < count && !n->is_refused; i++) {
		struct zk_writer w = {.to = &one};
		int32_t bits = zk_read_int(&r);
		struct bytes scheme = zk_read_text(&r), id = zk_read_text(&r);

		buffer_clear(&one);
		buffer_clear(&rights);
		zk_write_int(&w, 1);
		zk_write_int(&w, bits);
		zk_write_text(&w, scheme);
		zk_write_text(&w, id);
		if (zk_read_acl(&(struct zk_reader){.rest = buffer_view(&one)}, BYTES_NONE,
				&rights) == ZK_OK)
			continue;
		scheme = text_shown(scheme, SHOWN_MAX_BYTES);
		id = text_shown(id, SHOWN_MAX_BYTES);
		refuse(t, n, TREE_ACL, "its ACL names %.*s:%.*s, which a gateway cannot judge",
		       (int)scheme.size, scheme.size > 0 ? (const char *)scheme.data : "",
		       (int)id.size, id.size > 0 ? (const char *)id.data : "");
	}
	refuse(t, n, TREE_ACL, "its ACL is empty, or has more than %d bytes",
	       ZNODE_RIGHTS_MAX_BYTES);
	buffer_release(&one);
	buffer_release(&rights);
}

/* ZooKeeper shows "x" for each hash to a client that may not change the ACL. */
static bool hashes_are_hidden(struct bytes rights)
{
	static const char scheme[] = "digest:";
	struct bytes who;
	uint8_t bits;

	if (znode_rights_allow(rights, BYTES_NONE, ZNODE_MAY_ADMINISTER))
		return false;
	while (znode_rights_next(&rights, &bits, &who)) {
		if (who.size > sizeof(scheme) &&
		    memcmp(who.data, scheme, sizeof(scheme) - 1) == 0 &&
		    memcmp(who.data + who.size - 2, ":x", 2) == 0)
			return true;
	}
	return false;
}

/* An ephemeral child that goes changes none of these figures. */
static bool is_unchanged(struct tree *t, struct tree_node *n, const struct znode_view *v)
{
	const char *how = NULL;

	if (is_ancestor(t, n) || t->allows_changes)
		return true;
	if (v->instance != n->created_zxid)
		how = "was made anew";
	else if (v->contents_generation != n->modified_zxid ||
		 v->counters.writes != n->counters.writes)
		how = "was written";
	else if (v->counters.rights_writes != n->counters.rights_writes)
		how = "got another ACL";
	else if (v->counters.children_made != n->counters.children_made)
		how = "got a child";
	if (how != NULL)
		refuse(t, n, TREE_CHANGED, "it %s during the copy", how);
	return how == NULL;
}

/* ---- answers --------------------------------------------------------------------------------- */

static void child_add(struct tree *t, struct tree_node *parent, struct bytes name)
{
	size_t prefix = parent->parent == NULL ? 0 : parent->path.size;
	struct tree_node *n = arena_alloc(&t->arena, sizeof(*n) + prefix + 1 + name.size);
	uint8_t *path;

	if (n == NULL) {
		refuse_size(t, parent);
		return;
	}
	path = (uint8_t *)(n + 1);
	memcpy(path, parent->path.data, prefix);
	path[prefix] = '/';
	memcpy(path + prefix + 1, name.data, name.size);
	n->path = (struct bytes){path, prefix + 1 + name.size};
	n->parent = parent;
	/* Such a name cannot fit, and its request might not either. */
	if (name.size > UINT16_MAX)
		(void)path_fits(t, n);
	else if (!bytes_equal(n->path, bytes_of_text(TREE_SYSTEM_PATH)))
		step_add(t, n, ZK_GET_ACL, 0);
}

/* Returns the name of the ancestor's child that leads to the subtree. */
static struct bytes name_toward_subtree(const struct tree *t, const struct tree_node *ancestor)
{
	const size_t start = ancestor->parent != NULL ? ancestor->path.size + 1 : 1;
	size_t end = start;

	while (end < t->subtree.size && t->subtree.data[end] != '/')
		end++;
	return (struct bytes){t->subtree.data + start, end - start};
}

static void node_lasts(struct tree *t, struct tree_node *n, const struct znode_view *v)
{
	struct tree_node *parent = n->parent;

	n->created_zxid = v->instance;
	n->modified_zxid = v->contents_generation;
	n->children_zxid = v->children_generation;
	n->counters = v->counters;
	n->order = parent != NULL && parent->order > v->instance ? parent->order : v->instance;
	GROW(t->nodes, t->figures.nodes, t->node_capacity);
	t->nodes[t->figures.nodes++] = n;
	if (v->size_bytes > contents_max_bytes(n))
		refuse(t, n, TREE_CONTENTS, "it has %u bytes of contents, and the limit is %zu",
		       v->size_bytes, contents_max_bytes(n));
	else
		step_add(t, n, ZK_GET_DATA, v->size_bytes);
	if (is_ancestor(t, n))
		child_add(t, n, name_toward_subtree(t, n));
	else if (v->child_count > 0)
		step_add(t, n, ZK_GET_CHILDREN_2,
			 v->child_count < AWAITED_MAX_BYTES
				 ? (size_t)v->child_count * NAME_GUESSED_BYTES
				 : AWAITED_MAX_BYTES);
	if (parent == NULL)
		return;
	parent->listing_bytes += name_bytes(n->path) + 1;
	if (ZNODE_VIEW_BYTES + parent->rights.size + parent->listing_bytes > ZNODE_ROOM_MAX_BYTES)
		note_large(t, parent);
}

static void take_acl(struct tree *t, struct tree_node *n, struct zk_reader *r)
{
	struct zk_reader acl = *r;
	struct buffer rights;
	struct znode_view v;
	enum zk_error e;

	buffer_init(&rights, ZNODE_RIGHTS_MAX_BYTES);
	e = zk_read_acl(r, BYTES_NONE, &rights);
	v = zk_read_stat(r);
	if (v.owner != 0 && n->parent != NULL) {
		t->figures.ephemerals++;
		node_skip(t, n);
	} else if (!r->failed && path_fits(t, n)) {
		if (e != ZK_OK)
			refuse_acl(t, n, acl);
		else if (hashes_are_hidden(buffer_view(&rights)))
			refuse(t, n, TREE_UNREADABLE,
			       "the source hides the digests in its ACL; --digest-file must have a "
			       "password with the permission ADMIN");
		keep(t, n, buffer_view(&rights), &n->rights);
		node_lasts(t, n, &v);
	}
	buffer_release(&rights);
}

static void take_contents(struct tree *t, struct tree_node *n, struct zk_reader *r)
{
	struct bytes contents = zk_read_text(r);
	struct znode_view v = zk_read_stat(r);

	if (r->failed || !is_unchanged(t, n, &v))
		return;
	if (contents.size > contents_max_bytes(n)) {
		r->failed = !t->allows_changes; /* Its Stat said less. */
		refuse(t, n, TREE_CONTENTS, "it has grown beyond %zu bytes", contents_max_bytes(n));
		return;
	}
	if (contents.size > ZNODE_CONTENTS_MAX_BYTES)
		note_large(t, n);
	n->is_null = contents.data == NULL;
	t->figures.contents_bytes += contents.size;
	keep(t, n, contents, &n->contents);
}

static void take_children(struct tree *t, struct tree_node *n, struct zk_reader *r)
{
	uint32_t count = zk_read_count(r, sizeof(int32_t));
	struct znode_view v;

	for (uint32_t i = 0; i < count && !r->failed; i++) {
		struct bytes name = zk_read_text(r);

		if (name.size == 0 || memchr(name.data, '/', name.size) != NULL)
			r->failed = true;
		else if (!t->is_stopped)
			child_add(t, n, name);
	}
	v = zk_read_stat(r);
	if (!r->failed)
		(void)is_unchanged(t, n, &v);
}

static void take_stat(struct tree *t, struct tree_node *n, struct zk_reader *r)
{
	struct znode_view v = zk_read_stat(r);

	if (r->failed)
		return;
	if (t->is_checking) {
		t->figures.checked += is_unchanged(t, n, &v);
	} else if (v.owner != 0 && n->parent != NULL) {
		t->figures.ephemerals++;
		node_skip(t, n);
	} else {
		refuse(t, n, TREE_UNREADABLE, CANNOT_READ);
	}
}

static void take_error(struct tree *t, struct step s, int32_t error)
{
	bool is_first = !t->is_checking && (s.opcode == ZK_GET_ACL || s.opcode == ZK_EXISTS);

	if (error == ZK_NO_NODE && is_first && s.node->parent != NULL)
		node_skip(t, s.node); /* The parent's counter shows if the node comes back. */
	else if (error == ZK_NO_NODE)
		refuse(t, s.node, TREE_CHANGED, "it was deleted during the copy");
	else if (error == ZK_NO_AUTH && s.opcode == ZK_GET_ACL)
		step_add(t, s.node, ZK_EXISTS, 0); /* The node may be ephemeral. */
	else if (error == ZK_NO_AUTH)
		refuse(t, s.node, TREE_UNREADABLE, CANNOT_READ);
	else
		refuse(t, s.node, TREE_UNREADABLE, "the source answers with the error %d", error);
}

const char *tree_answer(struct tree *t, struct bytes frame)
{
	struct zk_reader r = {.rest = frame};
	struct step s = t->sent[t->answered % TREE_REQUESTS_MAX];
	int32_t xid = zk_read_int(&r);
	int64_t zxid = zk_read_long(&r);
	int32_t error = zk_read_int(&r);

	if (r.failed || t->answered == t->asked || xid != xid_of(t->answered))
		return "it sent something that is no answer to the next request";
	t->answered++;
	t->awaited_bytes -= s.answer_bytes;
	if (zxid > 0 && (uint64_t)zxid > t->figures.zxid)
		t->figures.zxid = (uint64_t)zxid;
	if (error != ZK_OK)
		take_error(t, s, error);
	else if (s.opcode == ZK_GET_ACL)
		take_acl(t, s.node, &r);
	else if (s.opcode == ZK_GET_DATA)
		take_contents(t, s.node, &r);
	else if (s.opcode == ZK_GET_CHILDREN_2)
		take_children(t, s.node, &r);
	else
		take_stat(t, s.node, &r);
	return r.failed ? "it sent a malformed answer" : NULL;
}

bool tree_answer_too_large(struct tree *t)
{
	struct step s = t->sent[t->answered % TREE_REQUESTS_MAX];

	if (t->answered == t->asked)
		return false;
	refuse(t, s.node, s.opcode == ZK_GET_CHILDREN_2 ? TREE_LISTING : TREE_UNREADABLE,
	       "the source's answer about it is beyond %zu MiB", TREE_ANSWER_MAX_BYTES >> 20);
	t->is_stopped = true;
	return true;
}

/* ---- results --------------------------------------------------------------------------------- */

const struct tree_figures *tree_figures(const struct tree *t)
{
	return &t->figures;
}

/* A parent may have the order of its child, but its path is less. */
static int by_creation(const void *a, const void *b)
{
	const struct tree_node *x = *(struct tree_node *const *)a;
	const struct tree_node *y = *(struct tree_node *const *)b;

	if (x->order != y->order)
		return x->order < y->order ? -1 : 1;
	return bytes_compare(x->path, y->path);
}

const struct tree_node *const *tree_nodes(struct tree *t)
{
	CHECK(t->figures.nodes > 0);
	qsort(t->nodes, t->figures.nodes, sizeof(struct tree_node *), by_creation);
	return (const struct tree_node *const *)t->nodes;
}

const struct tree_refusal *tree_refusals(const struct tree *t, size_t *ret_count)
{
	*ret_count = t->figures.refused < TREE_REFUSALS_KEPT ? t->figures.refused
							     : TREE_REFUSALS_KEPT;
	return t->refusals;
}

const char *tree_reason_name(enum tree_reason reason)
{
	static const char *const names[] = {
		[TREE_NAME] = "name",         [TREE_PATH] = "path",
		[TREE_CONTENTS] = "contents", [TREE_ACL] = "acl",
		[TREE_LISTING] = "listing",   [TREE_UNREADABLE] = "unreadable",
		[TREE_CHANGED] = "changed",   [TREE_SIZE] = "size",
		[TREE_MISSING] = "missing",
	};

	return names[reason];
}
