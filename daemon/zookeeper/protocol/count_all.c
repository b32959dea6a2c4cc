/*
 * Counts all nodes below one, in many Looks, so that a large tree holds up no master. `paths` is a
 * stack of the nodes whose children are not counted yet, each followed by a NUL.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#define STACK_MAX_BYTES ((size_t)64 << 20)
#define STEP_MAX 1000

static bool children_push(struct zk_request *q, struct bytes parent, struct bytes names)
{
	struct zk_writer w = {&q->paths, false};
	struct bytes name;

	for (; zk_name_next(&names, &name); q->total++) {
		zk_write_bytes(&w, parent.size > 1 ? parent : BYTES_NONE);
		zk_write_bytes(&w, bytes_of_text("/"));
		zk_write_bytes(&w, (struct bytes){name.data, name.size + 1});
	}
	return !w.failed;
}

static bool path_push(struct zk_request *q, struct bytes path)
{
	struct zk_writer w = {&q->paths, false};

	zk_write_bytes(&w, path);
	zk_write_bool(&w, false);
	return !w.failed;
}

static struct bytes path_pop(struct zk_request *q)
{
	const size_t end = q->paths.size - 1;
	size_t start = end;

	while (start > 0 && q->paths.data[start - 1] != 0)
		start--;
	q->paths.size = start;
	return zk_request_copy(q, (struct bytes){q->paths.data + start, end - start});
}

static bool counted(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	bool fits = r->error == ERROR_OK || q->count > 1;
	size_t path_bytes = 0;
	struct zk_frame f;

	if (r->error == ERROR_OK && q->total == 0 && r->znodes.nodes[0].instance == 0)
		return zk_answer(c, q, ZK_NO_NODE);
	if (r->error == ERROR_OK && q->total == 0 &&
	    !zk_may(c, r->znodes.nodes[0].rights, ZNODE_MAY_READ))
		return zk_answer(c, q, ZK_NO_AUTH);
	for (uint32_t i = 0; fits && i < q->count; i++)
		fits = r->error == ERROR_OK
			       ? children_push(q, q->items[i].path, r->znodes.nodes[i].names)
			       : path_push(q, q->items[i].path);
	if (r->error != ERROR_OK && q->count == 1)
		zk_limit_of_read(c, q);
	else if (!fits)
		zk_limit_hit(c, "bytes of pending paths in getAllChildrenNumber", STACK_MAX_BYTES,
			     q->items[0].path);
	if (!fits)
		return zk_answer(c, q, ZK_MARSHALLING);
	if (q->paths.size == 0) {
		f = zk_answer_begin(c, q, ZK_OK);
		zk_write_int(&f.w, (int32_t)q->total);
		return zk_frame_end(c, &f);
	}
	/* The step is halved when its answer does not fit, and grows again afterwards. */
	q->step_most = r->error != ERROR_OK ? q->count / 2 : 2 * q->step_most;
	if (q->step_most > STEP_MAX)
		q->step_most = STEP_MAX;
	arena_release(&q->arena);
	zk_plan_look(q, q->step_most, counted);
	q->room_bytes = ZNODE_ROOM_MAX_BYTES;
	for (q->count = 0;
	     q->count < q->step_most && q->paths.size > 0 && path_bytes < ZK_STEP_PATHS_BYTES;
	     q->count++) {
		q->items[q->count] = (struct wire_look_item){.path = path_pop(q), .names = true};
		path_bytes += q->items[q->count].path.size;
	}
	return false;
}

enum zk_error zk_plan_count_all(struct zookeeper_client *c, struct zk_request *q,
				struct zk_reader *record)
{
	const struct bytes path = zk_read_text(record);

	if (!zk_path_admit(c, path, false))
		return ZK_NO_NODE;
	zk_plan_look(q, 1, counted);
	q->items[0] = (struct wire_look_item){.path = path, .names = true};
	q->has_steps = true;
	q->step_most = STEP_MAX;
	buffer_init(&q->paths, STACK_MAX_BYTES);
	return ZK_OK;
}
