#include "zookeeper/import/target.h"

#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "zookeeper/protocol/records/records.h"
#include "zookeeper/protocol/zookeeper.h"

#define LOCK_PATH ZOOKEEPER_IMPORT_PATH "/lock"
#define SAVED_MAGIC 0x696d7031 /* begins the contents of the marker */
#define SAVED_MAX_BYTES (ZNODE_RIGHTS_MAX_BYTES + 128)
/* The guest of an import that was killed has ended by then. */
#define LOCK_WAIT_NS (CHANNEL_LEASE_NS + 3 * NS_PER_S)
#define LOCK_POLL_NS (100 * NS_PER_MS)
/* The paths of the nodes in one Look must fit into a request. */
#define LISTED_MAX (ZNODE_ROOM_MAX_BYTES / (ZNODE_PATH_MAX_BYTES + 16))

enum { ROOT, SYSTEM, MARKER, LOCK, SURVEYED };

/* The four nodes at one revision. Its views point into the struct itself. */
struct survey {
	struct znode_view nodes[SURVEYED];
	uint8_t rights[ZNODE_RIGHTS_MAX_BYTES], marker[SAVED_MAX_BYTES];
	bool owns_nodes;         /* the marker has contents */
	struct znode_view saved; /* these contents: the root as it was before the import */
};

/* Operations that are gathered for one change. */
struct batch {
	struct znode_op ops[ZNODE_OPS_MAX];
	uint32_t count;
	size_t size_bytes;
	enum error error; /* after the first one nothing more is sent */
};

__attribute__((format(printf, 3, 4))) static enum error fail(struct target *t, enum error e,
							     const char *format, ...)
{
	va_list arguments;

	free(t->trouble);
	va_start(arguments, format);
	t->trouble = mem_vformat(format, arguments);
	va_end(arguments);
	return e;
}

/* Passes on the result of a function of the channel. */
static enum error called(struct target *t, enum error e)
{
	if (e == ERROR_OK)
		return e;
	return fail(t, e, "%s: %s%s", t->root, channel_trouble(t->channel),
		    e == ERROR_WRONG_KIND ? "; --zookeeper-root chooses another root" : "");
}

static enum error interrupted(struct target *t)
{
	return fail(t, ERROR_CANCELLED, "the import was interrupted");
}

static struct znode_op op_of(enum znode_op_kind kind, struct bytes path)
{
	return (struct znode_op){.kind = kind, .path = path, .version = ZNODE_ANY_VERSION};
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct bytes copy_into(uint8_t *to, size_t room_bytes, struct bytes b)
{
	if (b.size == 0 || b.size > room_bytes)
		return BYTES_NONE;
	memcpy(to, b.data, b.size);
	return (struct bytes){to, b.size};
}

static enum error survey(struct target *t, struct survey *ret)
{
	const struct wire_look_item items[SURVEYED] = {
		[ROOT] = {.path = bytes_of_text("/")},
		[SYSTEM] = {.path = bytes_of_text(TREE_SYSTEM_PATH)},
		[MARKER] = {.path = bytes_of_text(ZOOKEEPER_IMPORT_PATH), .contents = true},
		[LOCK] = {.path = bytes_of_text(LOCK_PATH)},
	};
	const struct znode_view *views;
	enum error e = called(t, channel_look(t->channel, items, SURVEYED, &views));
	struct zk_reader r = {0};

	if (e != ERROR_OK)
		return e;
	memcpy(ret->nodes, views, sizeof(ret->nodes));
	ret->nodes[ROOT].rights = copy_into(ret->rights, sizeof(ret->rights), views[ROOT].rights);
	r.rest = copy_into(ret->marker, sizeof(ret->marker), views[MARKER].contents);
	ret->owns_nodes = zk_read_int(&r) == SAVED_MAGIC;
	ret->saved = zk_read_stat(&r);
	ret->saved.rights = r.rest;
	ret->owns_nodes = ret->owns_nodes && !r.failed;
	t->has_remains = views[MARKER].instance != 0;
	return ERROR_OK;
}

static enum error check_empty(struct target *t, const struct survey *s)
{
	uint32_t count = s->nodes[ROOT].child_count - (s->nodes[SYSTEM].instance != 0);

	if (count == 0 || s->owns_nodes)
		return ERROR_OK;
	return fail(t, ERROR_NOT_EMPTY,
		    "%s has %u %s beside zookeeper, and an import needs an empty root; "
		    "--zookeeper-root chooses another one",
		    t->root, count, count == 1 ? "child" : "children");
}

enum error target_inspect(struct target *t)
{
	enum error e = channel_open(t->channel, t->root, false);
	struct survey s;

	if (e != ERROR_OK)
		return e == ERROR_NOT_FOUND ? ERROR_OK : called(t, e);
	t->is_open = true;
	e = survey(t, &s);
	return e != ERROR_OK ? e : check_empty(t, &s);
}

/* ---- changes --------------------------------------------------------------------------------- */

static enum error refused(struct target *t, const struct znode_op *ops, struct outcome o)
{
	struct bytes path = ops[o.failed_op].path;

	return fail(t, ERROR_INTERNAL, "the cell refuses a change of %.*s: %s", (int)path.size,
		    (const char *)path.data, error_text(o.refusal));
}

static void batch_send(struct target *t, struct batch *b)
{
	struct outcome o;

	if (b->count > 0 && b->error == ERROR_OK) {
		b->ops[0].version = t->lock_version++;
		b->error = called(t, channel_change(t->channel, b->ops, b->count, &o));
		/* While the guest lives, only this import changes the lock. */
		if (b->error == ERROR_OK && o.refusal != ERROR_OK &&
		    !(o.is_repeated && o.failed_op == 0 &&
		      (o.refusal == ERROR_GENERATION_MISMATCH || o.refusal == ERROR_NOT_FOUND)))
			b->error = refused(t, b->ops, o);
	}
	b->count = 0;
}

static void batch_add(struct target *t, struct batch *b, struct znode_op op)
{
	if (b->count == ZNODE_OPS_MAX || b->size_bytes + znode_op_bytes(&op) > ZNODE_ROOM_MAX_BYTES)
		batch_send(t, b);
	if (b->count == 0) {
		b->ops[b->count++] = op_of(ZNODE_WRITE, bytes_of_text(LOCK_PATH));
		b->size_bytes = znode_op_bytes(&b->ops[0]);
	}
	b->ops[b->count++] = op;
	b->size_bytes += znode_op_bytes(&op);
	if (op.contents.size > ZNODE_CONTENTS_MAX_BYTES)
		batch_send(t, b);
}

static struct batch *batch_new(void)
{
	return mem_zalloc(sizeof(struct batch));
}

/* Sends the rest, and frees the batch. */
static enum error batch_end(struct target *t, struct batch *b)
{
	enum error e;

	batch_send(t, b);
	e = b->error;
	free(b);
	return e;
}

static struct znode_op op_set_counters(struct bytes path, struct znode_counters counters)
{
	struct znode_op op = op_of(ZNODE_SET_COUNTERS, path);

	op.counters = counters;
	return op;
}

/* ---- the marker and the lock ----------------------------------------------------------------- */

/* The next survey shows whether this has worked. */
static enum error lock_try(struct target *t, const struct survey *s)
{
	struct znode_counters counters = {0};
	struct znode_op ops[SURVEYED];
	uint32_t count = 0;
	struct outcome o;
	enum error e;

	if (s->nodes[SYSTEM].instance == 0)
		ops[count++] = op_of(ZNODE_CREATE, bytes_of_text(TREE_SYSTEM_PATH));
	if (s->nodes[MARKER].instance == 0)
		ops[count++] = op_of(ZNODE_CREATE, bytes_of_text(ZOOKEEPER_IMPORT_PATH));
	ops[count] = op_of(ZNODE_CREATE, bytes_of_text(LOCK_PATH));
	ops[count++].ephemeral = true;
	/* This makes the versions of two imports' locks differ. */
	clock_random_bytes(&counters.writes, sizeof(counters.writes));
	counters.writes /= 2;
	ops[count++] = op_set_counters(bytes_of_text(LOCK_PATH), counters);
	t->has_begun = true;
	e = called(t, channel_change(t->channel, ops, count, &o));
	if (e == ERROR_OK && o.refusal != ERROR_OK && o.refusal != ERROR_EXISTS &&
	    o.refusal != ERROR_NOT_FOUND)
		return refused(t, ops, o);
	return e;
}

/* Takes the lock. Unless the import `begins`, a missing marker is not made, and signals are
 * ignored. */
static enum error lock_take(struct target *t, bool begins, struct survey *ret)
{
	enum error e = called(t, channel_visit(t->channel));
	const int64_t until_ns = clock_now_ns() + LOCK_WAIT_NS;
	bool waits = false;

	while (e == ERROR_OK && (e = survey(t, ret)) == ERROR_OK) {
		const struct znode_view *lock = &ret->nodes[LOCK];

		t->lock_version = lock->counters.writes;
		if (lock->owner == channel_guest(t->channel) || (!begins && !t->has_remains))
			return ERROR_OK;
		if (lock->instance == 0) {
			/* Even a short-lived marker would disconnect the root's clients. */
			e = begins ? check_empty(t, ret) : ERROR_OK;
			if (e == ERROR_OK)
				e = lock_try(t, ret);
			continue;
		}
		t->has_begun = t->has_begun && !begins;
		if (begins && progress_signal() != 0)
			return interrupted(t);
		if (clock_now_ns() > until_ns)
			return fail(t, ERROR_BUSY,
				    "another import into %s runs; `chubby sessions` shows where",
				    t->root);
		if (!waits)
			progress_phase(t->progress,
				       "waiting for another import, which may be dead");
		waits = true;
		channel_serve(t->channel, LOCK_POLL_NS);
	}
	return e;
}

/* An operation on rights stands alone, but may be repeated. */
static enum error root_rights_set(struct target *t, const struct survey *s, struct bytes rights)
{
	struct znode_op op = op_of(ZNODE_SET_RIGHTS, bytes_of_text("/"));
	struct outcome o;
	enum error e;

	if (bytes_equal(s->nodes[ROOT].rights, rights))
		return ERROR_OK;
	op.rights = rights;
	e = called(t, channel_change(t->channel, &op, 1, &o));
	return e == ERROR_OK && o.refusal != ERROR_OK ? refused(t, &op, o) : e;
}

/* The operations that the batch has already go into the same change. */
static enum error marker_delete(struct target *t, struct batch *b)
{
	batch_add(t, b, op_of(ZNODE_DELETE, bytes_of_text(LOCK_PATH)));
	batch_add(t, b, op_of(ZNODE_DELETE, bytes_of_text(ZOOKEEPER_IMPORT_PATH)));
	return batch_end(t, b);
}

/* ---- deleting the nodes ---------------------------------------------------------------------- */

struct paths {
	struct arena arena;
	struct bytes *all; /* each parent is before its children */
	size_t count, capacity;
};

static void paths_add(struct paths *p, struct bytes parent, struct bytes names)
{
	size_t prefix = parent.size == 1 ? 0 : parent.size;

	while (names.size > 0) {
		size_t size = strnlen((const char *)names.data, names.size);
		uint8_t *path = arena_alloc(&p->arena, prefix + 1 + size);

		CHECK(path != NULL);
		memcpy(path, parent.data, prefix);
		path[prefix] = '/';
		memcpy(path + prefix + 1, names.data, size);
		GROW(p->all, p->count, p->capacity);
		p->all[p->count] = (struct bytes){path, prefix + 1 + size};
		p->count += !bytes_equal(p->all[p->count], bytes_of_text(TREE_SYSTEM_PATH));
		size += size < names.size;
		names = (struct bytes){names.data + size, names.size - size};
	}
}

static enum error paths_add_large(struct target *t, struct paths *p, struct bytes parent)
{
	struct buffer names;
	enum error e;

	buffer_init(&names, WIRE_SNAPSHOT_MAX_BYTES);
	e = channel_list(t->channel, parent, &names);
	if (e == ERROR_OK)
		paths_add(p, parent, buffer_view(&names));
	buffer_release(&names);
	return e;
}

static enum error paths_list(struct target *t, struct paths *p)
{
	struct wire_look_item items[LISTED_MAX];
	uint32_t most = LISTED_MAX;

	GROW(p->all, p->count, p->capacity);
	p->all[p->count++] = bytes_of_text("/");
	for (size_t next = 0; next < p->count;) {
		uint32_t count = p->count - next < most ? (uint32_t)(p->count - next) : most;
		const struct znode_view *views;
		enum error e;

		for (uint32_t i = 0; i < count; i++)
			items[i] = (struct wire_look_item){.path = p->all[next + i], .names = true};
		e = channel_look(t->channel, items, count, &views);
		if (e == ERROR_TOO_LARGE && count > 1) {
			most = count / 2;
			continue;
		}
		for (uint32_t i = 0; e == ERROR_OK && i < count; i++)
			paths_add(p, items[i].path, views[i].names);
		if (e == ERROR_TOO_LARGE)
			e = paths_add_large(t, p, p->all[next]);
		if (e != ERROR_OK)
			return called(t, e);
		next += count;
		most = most < LISTED_MAX / 2 ? 2 * most : LISTED_MAX;
	}
	return ERROR_OK;
}

static enum error nodes_delete(struct target *t)
{
	struct batch *b = batch_new();
	struct paths p = {0};
	enum error e;

	arena_init(&p.arena, SIZE_MAX / 2);
	b->error = paths_list(t, &p);
	for (size_t i = 1; i < p.count && b->error == ERROR_OK; i++) {
		batch_add(t, b, op_of(ZNODE_DELETE, p.all[p.count - i]));
		if (b->count == 2)
			progress_count(t->progress, i - 1, p.count - 1);
	}
	e = batch_end(t, b);
	arena_release(&p.arena);
	free(p.all);
	return e;
}

enum error target_undo(struct target *t, bool *ret_found)
{
	struct survey s;
	struct batch *b;
	enum error e = t->is_open ? lock_take(t, false, &s) : ERROR_OK;

	*ret_found = t->has_remains;
	if (e != ERROR_OK || !t->is_open || !t->has_remains)
		return e;
	if (s.owns_nodes) {
		progress_phase(t->progress, "removing the nodes of the unfinished import");
		e = nodes_delete(t);
		if (e == ERROR_OK)
			e = root_rights_set(t, &s, s.saved.rights);
	}
	b = batch_new();
	b->error = e;
	if (s.owns_nodes)
		batch_add(t, b, op_set_counters(bytes_of_text("/"), s.saved.counters));
	e = marker_delete(t, b);
	t->has_remains = e != ERROR_OK;
	return e;
}

/* ---- the import ------------------------------------------------------------------------------ */

static enum error root_save(struct target *t, const struct znode_view *root)
{
	struct znode_op op = op_of(ZNODE_WRITE, bytes_of_text(ZOOKEEPER_IMPORT_PATH));
	struct batch *b = batch_new();
	struct buffer saved;
	struct zk_writer w = {.to = &saved};
	enum error e;

	buffer_init(&saved, SAVED_MAX_BYTES);
	zk_write_int(&w, SAVED_MAGIC);
	zk_write_stat(&w, root);
	zk_write_bytes(&w, root->rights);
	CHECK(!w.failed);
	op.contents = buffer_view(&saved);
	batch_add(t, b, op);
	e = batch_end(t, b);
	buffer_release(&saved);
	return e;
}

enum error target_begin(struct target *t)
{
	enum error e = t->is_open ? ERROR_OK : called(t, channel_open(t->channel, t->root, true));
	struct survey s;

	if (e != ERROR_OK)
		return e;
	t->is_open = true;
	e = lock_take(t, true, &s);
	if (e == ERROR_OK)
		e = check_empty(t, &s);
	if (e != ERROR_OK)
		return e;
	if (!s.owns_nodes)
		return root_save(t, &s.nodes[ROOT]);
	progress_phase(t->progress, "removing the nodes of an earlier import");
	return nodes_delete(t);
}

static struct znode_op op_with_contents(enum znode_op_kind kind, const struct tree_node *n)
{
	struct znode_op op = op_of(kind, n->path);

	op.contents = n->contents;
	op.is_null = n->is_null;
	op.rights = kind == ZNODE_CREATE ? n->rights : BYTES_NONE;
	return op;
}

/* Each child raises the counter of its parent, so the counters are set in a second round. */
static enum error write_round(struct target *t, enum znode_op_kind kind,
			      const struct tree_node *const *nodes, size_t count)
{
	struct batch *b = batch_new();

	for (size_t i = 1; i < count && b->error == ERROR_OK; i++) {
		batch_add(t, b,
			  kind == ZNODE_CREATE
				  ? op_with_contents(kind, nodes[i])
				  : op_set_counters(nodes[i]->path, nodes[i]->counters));
		if (b->count == 2)
			progress_count(t->progress, i, count);
		if (b->error == ERROR_OK && progress_signal() != 0)
			b->error = interrupted(t);
	}
	return batch_end(t, b);
}

enum error target_write(struct target *t, const struct tree_node *const *nodes, size_t count)
{
	enum error e;

	progress_phase(t->progress, "writing the nodes");
	e = write_round(t, ZNODE_CREATE, nodes, count);
	if (e != ERROR_OK)
		return e;
	progress_phase(t->progress, "writing their versions");
	return write_round(t, ZNODE_SET_COUNTERS, nodes, count);
}

enum error target_finish(struct target *t, const struct tree_node *root)
{
	struct survey s;
	struct batch *b;
	enum error e = survey(t, &s);

	if (e == ERROR_OK)
		e = root_rights_set(t, &s, root->rights);
	if (e != ERROR_OK)
		return e;
	b = batch_new();
	batch_add(t, b, op_with_contents(ZNODE_WRITE, root));
	batch_add(t, b, op_set_counters(root->path, root->counters));
	t->may_be_whole = true;
	e = marker_delete(t, b);
	t->has_remains = e != ERROR_OK;
	return e;
}
