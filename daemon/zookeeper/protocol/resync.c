/*
 * Resynchronizes a client's watches after a gap in the change feed (G9; test/model/resync.c).
 *
 * The gateway puts a request of its own at the head of the client's queue, so no reply overtakes
 * the events of the gap. The request compares each watched node with the last revision before the
 * gap. A one-time watch fires if its node has changed. A persistent watch promises every single
 * change, which the current state cannot supply. Its client stays connected only if the watched
 * node or subtree is provably unchanged.
 *
 * `paths` is a stack of the outstanding checks. Each is a path, followed by a struct check_tail.
 * `total` counts the steps that are finished.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

#define STACK_MAX_BYTES ((size_t)256 << 20)
#define STEP_MAX 1024
#define STEP_PATHS_BYTES ((size_t)128 << 10)

/* A check is a kind of watch, or this one: no child of the node was created or deleted. */
enum { CHECK_ANCESTOR = ZK_WATCH_ABSENCE + 1 };

struct check_tail {
	uint32_t path_bytes;
	int32_t kind;
};

void zk_resync_fail(struct zookeeper_client *c)
{
	zk_client_end(c, ZOOKEEPER_END_NOT_READY,
		      bytes_of_text("the gateway missed events, and cannot restore its watches"));
}

/* Adds a check of the node at `path`, or of its child if `name` is not empty. */
static void check_push(struct zk_request *q, struct bytes path, struct bytes name, int kind)
{
	struct zk_writer w = {&q->paths, false};
	const size_t start = q->paths.size;
	struct check_tail tail = {.kind = kind};

	zk_write_bytes(&w, path);
	if (name.size > 0 && path.size > 1)
		zk_write_bytes(&w, bytes_of_text("/"));
	zk_write_bytes(&w, name);
	tail.path_bytes = (uint32_t)(q->paths.size - start);
	zk_write_bytes(&w, (struct bytes){(const uint8_t *)&tail, sizeof(tail)});
	if (w.failed) {
		q->paths.size = start;
		zk_resync_fail(q->client);
	}
}

/* Moves the last check into the Look, and returns the size of its path. */
static size_t check_pop(struct zk_request *q)
{
	struct check_tail tail;
	struct bytes path;

	memcpy(&tail, q->paths.data + q->paths.size - sizeof(tail), sizeof(tail));
	q->paths.size -= sizeof(tail) + tail.path_bytes;
	path = zk_request_copy(q, (struct bytes){q->paths.data + q->paths.size, tail.path_bytes});
	q->parts[q->count] = (int8_t)tail.kind;
	q->items[q->count++] = (struct wire_look_item){.path = path,
						       .names = tail.kind == ZK_WATCH_RECURSIVE};
	return path.size;
}

static void one_time_check(struct zk_request *q, struct bytes path, enum zk_watch_kind kind,
			   const struct znode_view *v)
{
	const uint64_t since = (uint64_t)q->since_zxid;
	enum zk_event missed;

	if (kind == ZK_WATCH_ABSENCE && v->instance != 0)
		missed = ZK_CREATED;
	else if (kind != ZK_WATCH_ABSENCE && (v->instance == 0 || v->instance > since))
		missed = ZK_DELETED;
	else if (kind == ZK_WATCH_DATA && v->contents_generation > since)
		missed = ZK_WRITTEN;
	else if (kind == ZK_WATCH_CHILDREN && v->children_generation > since)
		missed = ZK_CHILDREN_CHANGED;
	else
		return;
	/* An event from after the gap may have fired the watch already. */
	if (zk_watch_find(q->client, path, kind == ZK_WATCH_ABSENCE ? ZK_WATCH_DATA : kind, true) &&
	    zk_may(q->client, v->rights, ZNODE_MAY_READ))
		zk_event_send(q->client, missed, path, -1);
}

static void persistent_check(struct zk_request *q, struct bytes path, int kind,
			     const struct znode_view *v)
{
	const uint64_t since = (uint64_t)q->since_zxid;
	struct bytes names = v->names, name;

	if (v->instance == 0 && path.size > 1)
		check_push(q, zk_path_parent(path), BYTES_NONE, CHECK_ANCESTOR);
	else if (v->children_generation > since ||
		 (kind != CHECK_ANCESTOR && v->contents_generation > since))
		zk_resync_fail(q->client);
	while (zk_name_next(&names, &name))
		check_push(q, path, name, ZK_WATCH_RECURSIVE);
}

static zk_finish step_finish;

static void step_plan(struct zk_request *q)
{
	const size_t checks_most = q->paths.size / sizeof(struct check_tail);
	const uint32_t most = checks_most < q->step_most ? (uint32_t)checks_most : q->step_most;
	size_t path_bytes = 0;

	arena_release(&q->arena);
	zk_plan_look(q, most, step_finish);
	q->parts = zk_request_alloc(q, most, sizeof(*q->parts));
	for (q->count = 0; q->count < most && q->paths.size > 0 && path_bytes < STEP_PATHS_BYTES;)
		path_bytes += check_pop(q);
}

static bool step_finish(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	/* The only error that arrives here is a reply that does not fit. */
	const bool fits = r->error == ERROR_OK;

	if (!fits && q->count <= 1)
		zk_resync_fail(c);
	for (uint32_t i = 0; i < q->count && c->end == ZOOKEEPER_END_NONE; i++) {
		const int kind = (uint8_t)q->parts[i];

		if (!fits)
			check_push(q, q->items[i].path, BYTES_NONE, kind);
		else if (kind == ZK_WATCH_PERSISTENT || kind == ZK_WATCH_RECURSIVE ||
			 kind == CHECK_ANCESTOR)
			persistent_check(q, q->items[i].path, kind, &r->znodes.nodes[i]);
		else
			one_time_check(q, q->items[i].path, (enum zk_watch_kind)kind,
				       &r->znodes.nodes[i]);
	}
	if (q->paths.size == 0 || c->end != ZOOKEEPER_END_NONE) {
		c->resync = NULL;
		return true;
	}
	q->total++;
	q->step_most = fits ? 2 * q->step_most : q->count / 2;
	if (q->step_most > STEP_MAX)
		q->step_most = STEP_MAX;
	step_plan(q);
	return false;
}

static void watch_push(struct zookeeper_client *c, struct bytes path, enum zk_watch_kind kind)
{
	check_push(c->resync, path, BYTES_NONE, (int)kind);
}

/* Returns whether one outstanding Look checks all watches. Its answer is at least as new as every
 * event that arrives before it (G5), so it also covers a further gap. */
static bool checks_all_at_once(const struct zk_request *q)
{
	return q->total == 0 && q->paths.size == 0 && !q->needs_snapshot;
}

void zk_resync_begin(struct zookeeper_client *c, uint64_t since)
{
	const bool is_new = c->resync == NULL;

	if (c->watch_count == 0 || c->end != ZOOKEEPER_END_NONE)
		return;
	if (!is_new && checks_all_at_once(c->resync))
		return;
	if (is_new) {
		c->resync = zk_request_prepend(c);
		c->resync->since_zxid = (int64_t)since;
		c->resync->step_most = STEP_MAX;
		buffer_init(&c->resync->paths, STACK_MAX_BYTES);
	}
	/* After a second gap, all watches are compared with the revision before the first one. */
	buffer_clear(&c->resync->paths);
	zk_watches_visit(c, watch_push);
	if (is_new)
		step_plan(c->resync);
}
