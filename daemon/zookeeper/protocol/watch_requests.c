/* The requests that set, find and remove watches. */
#include "zookeeper/protocol/zookeeper_internal.h"

/* ---- setWatches: a client that reconnects learns what it has missed ------------------------- */

enum list { DATA, MISSING, CHILDREN, PERSISTENT, RECURSIVE, LIST_END };

/* Reads the next path that a znode can have, of the lists before `end`. */
static bool path_next(struct zk_request *q, enum list end, struct bytes *ret_path)
{
	while (q->list < end) {
		if (q->left == 0) {
			if (++q->list == PERSISTENT && q->opcode == ZK_SET_WATCHES)
				q->list = LIST_END;
			if (q->list < LIST_END)
				q->left = zk_read_count(&q->rest, 4);
			continue;
		}
		q->left--;
		*ret_path = zk_read_text(&q->rest);
		if (zk_path_fits(*ret_path, false))
			return true;
	}
	return false;
}

static void lists_begin(struct zk_request *q, struct zk_reader record)
{
	q->rest = record;
	q->list = DATA;
	q->left = zk_read_count(&q->rest, 4);
}

static void watch_resume(struct zookeeper_client *c, const struct zk_request *q, uint32_t i,
			 const struct znode_view *v)
{
	const struct bytes path = q->items[i].path;
	const enum list list = (enum list)q->parts[i];
	const uint64_t changed = list == DATA ? v->contents_generation : v->children_generation;
	enum zk_event missed;

	if (list == MISSING && v->instance != 0) {
		missed = ZK_CREATED;
	} else if (list != MISSING && v->instance == 0) {
		missed = ZK_DELETED;
	} else if (list != MISSING && (int64_t)changed > q->since_zxid) {
		missed = list == DATA ? ZK_WRITTEN : ZK_CHILDREN_CHANGED;
	} else {
		zk_watch_set(c, path,
			     list == MISSING    ? ZK_WATCH_ABSENCE
			     : list == CHILDREN ? ZK_WATCH_CHILDREN
						: ZK_WATCH_DATA);
		return;
	}
	/* Clients authenticate before they send this request. */
	if (zk_may(c, v->rights, ZNODE_MAY_READ))
		zk_event_send(c, missed, path, -1);
}

static zk_finish watches_resume;

/* A step is so small that its answer fits, whatever rights its nodes have. */
static void step_plan(struct zk_request *q)
{
	const uint32_t most = ZNODE_ROOM_MAX_BYTES / (ZNODE_VIEW_BYTES + ZNODE_RIGHTS_MAX_BYTES);
	const uint32_t count = q->total < most ? (uint32_t)q->total : most;
	size_t path_bytes = 0;

	arena_release(&q->arena);
	zk_plan_look(q, count, watches_resume);
	q->parts = zk_request_alloc(q, count, sizeof(*q->parts));
	for (q->count = 0; q->count < count && path_bytes < ZK_STEP_PATHS_BYTES; q->count++) {
		CHECK(path_next(q, PERSISTENT, &q->items[q->count].path));
		q->parts[q->count] = (int8_t)q->list;
		path_bytes += q->items[q->count].path.size;
	}
	q->total -= q->count;
}

static bool watches_resume(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct bytes path;

	if (r->error != ERROR_OK)
		return zk_answer(c, q, ZK_MARSHALLING);
	for (uint32_t i = 0; i < q->count; i++)
		watch_resume(c, q, i, &r->znodes.nodes[i]);
	if (q->total > 0) {
		step_plan(q);
		return false;
	}
	while (path_next(q, LIST_END, &path))
		zk_watch_set(c, path,
			     q->list == PERSISTENT ? ZK_WATCH_PERSISTENT : ZK_WATCH_RECURSIVE);
	return zk_answer(c, q, ZK_OK);
}

enum zk_error zk_plan_set_watches(struct zookeeper_client *c, struct zk_request *q,
				  struct zk_reader *record)
{
	struct bytes path;

	(void)c;
	q->since_zxid = zk_read_long(record);
	lists_begin(q, *record);
	while (path_next(q, LIST_END, &path))
		q->total += q->list < PERSISTENT;
	if (q->rest.failed)
		return ZK_MARSHALLING;
	lists_begin(q, *record);
	q->has_steps = true;
	step_plan(q);
	return ZK_OK;
}

/* ---- watches that need no call: the feed is ahead of all that the client has seen ----------- */

static bool watch_add(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const struct bytes path = zk_read_text(&q->rest);
	const bool is_recursive = zk_read_int(&q->rest) == 1;
	struct zk_frame f;

	(void)r;
	if (zk_path_admit(c, path, false))
		zk_watch_set(c, path, is_recursive ? ZK_WATCH_RECURSIVE : ZK_WATCH_PERSISTENT);
	f = zk_answer_begin(c, q, ZK_OK);
	zk_write_int(&f.w, ZK_OK);
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_add_watch(struct zookeeper_client *c, struct zk_request *q,
				struct zk_reader *record)
{
	(void)c;
	q->rest = *record;
	(void)zk_read_text(record);
	return (uint32_t)zk_read_int(record) > 1 ? ZK_MARSHALLING : zk_plan_local(q, watch_add);
}

static bool watches_find(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	/* ZooKeeper's type of each kind; the type 3 means any. */
	static const int32_t types[ZK_WATCH_KIND_COUNT] = {2, 1, 4, 5};
	const struct bytes path = zk_read_text(&q->rest);
	const int32_t type = zk_read_int(&q->rest);
	bool found = false;

	(void)r;
	for (int kind = 0; kind < ZK_WATCH_KIND_COUNT; kind++) {
		if (type == 3 || type == types[kind])
			found |= zk_watch_find(c, path, (enum zk_watch_kind)kind,
					       q->opcode == ZK_REMOVE_WATCHES);
	}
	return zk_answer(c, q, found ? ZK_OK : ZK_NO_WATCHER);
}

enum zk_error zk_plan_find_watches(struct zookeeper_client *c, struct zk_request *q,
				   struct zk_reader *record)
{
	(void)c;
	q->rest = *record;
	(void)zk_read_text(record);
	(void)zk_read_int(record);
	return zk_plan_local(q, watches_find);
}
