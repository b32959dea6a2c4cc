/* The requests that read at one revision. The gateway checks the right to read itself. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

/* The room of a first attempt. Most answers fit, so many reads can be under way (G10). */
#define USUAL_ROOM_BYTES ((size_t)32 << 10)
#define ITEM_ROOM_BYTES 160
#define NO_SUCH_PATH 0 /* in place of a part's opcode */

bool zk_path_fits(struct bytes path, bool numbered)
{
	return path.size <= ZNODE_PATH_MAX_BYTES && zk_path_is_valid(path, numbered);
}

bool zk_may(const struct zookeeper_client *c, struct bytes rights, unsigned wanted)
{
	return znode_rights_allow(rights, buffer_view(&c->identities), wanted);
}

void zk_plan_look(struct zk_request *q, uint32_t count, zk_finish *finish)
{
	q->way = ZK_LOOK;
	q->finish = finish;
	q->count = count;
	q->needs_snapshot = false;
	q->items = zk_request_alloc(q, count, sizeof(*q->items));
	q->room_bytes = USUAL_ROOM_BYTES + (size_t)count * ITEM_ROOM_BYTES;
}

bool zk_name_next(struct bytes *names, struct bytes *ret_name)
{
	const uint8_t *end = names->size > 0 ? memchr(names->data, 0, names->size) : NULL;

	if (end == NULL)
		return false;
	*ret_name = (struct bytes){names->data, (size_t)(end - names->data)};
	*names = (struct bytes){end + 1, names->size - ret_name->size - 1};
	return true;
}

/* Writes the list of those names that begin with the prefix. */
static void names_write(struct zk_writer *w, struct bytes names, struct bytes prefix)
{
	const size_t place = zk_write_later(w);
	struct bytes name;
	int32_t count = 0;

	while (zk_name_next(&names, &name)) {
		if (name.size < prefix.size ||
		    !bytes_equal((struct bytes){name.data, prefix.size}, prefix))
			continue;
		zk_write_text(w, name);
		count++;
	}
	zk_write_at(w, place, count);
}

/* ---- one node ------------------------------------------------------------------------------- */

static struct wire_look_item item_of(int32_t opcode, struct bytes path)
{
	return (struct wire_look_item){
		.path = path,
		.contents = opcode == ZK_GET_DATA,
		.names = opcode == ZK_GET_CHILDREN || opcode == ZK_GET_CHILDREN_2,
	};
}

static enum zk_error refusal_of(const struct zookeeper_client *c, int32_t opcode,
				const struct znode_view *v)
{
	const unsigned wanted = ZNODE_MAY_READ | (opcode == ZK_GET_ACL ? ZNODE_MAY_ADMINISTER : 0);

	if (v->instance == 0 || opcode == NO_SUCH_PATH)
		return ZK_NO_NODE;
	return zk_may(c, v->rights, wanted) ? ZK_OK : ZK_NO_AUTH;
}

static void node_write(const struct zookeeper_client *c, struct zk_writer *w, int32_t opcode,
		       const struct znode_view *v)
{
	if (opcode == ZK_GET_DATA && v->is_null)
		zk_write_int(w, -1);
	else if (opcode == ZK_GET_DATA)
		zk_write_text(w, v->contents);
	else if (opcode == ZK_GET_ACL)
		zk_write_acl(w, v->rights, !zk_may(c, v->rights, ZNODE_MAY_ADMINISTER));
	else if (opcode != ZK_EXISTS)
		names_write(w, v->names, BYTES_NONE);
	if (opcode != ZK_GET_CHILDREN)
		zk_write_stat(w, v);
}

void zk_read_watch(struct zookeeper_client *c, const struct zk_request *q,
		   const struct znode_view *v)
{
	const enum zk_error error = refusal_of(c, q->opcode, v);

	if (q->watches && (error == ZK_OK || (error == ZK_NO_NODE && q->opcode == ZK_EXISTS)))
		zk_watch_set(c, q->items[0].path,
			     error == ZK_NO_NODE ? ZK_WATCH_ABSENCE
			     : q->items[0].names ? ZK_WATCH_CHILDREN
						 : ZK_WATCH_DATA);
}

static bool node_tell(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const struct znode_view *v = &r->znodes.nodes[0];
	const enum zk_error error = refusal_of(c, q->opcode, v);
	struct zk_frame f;

	if (q->watches && !zk_snapshot_is_paging(c->reader))
		zk_read_watch(c, q, v);
	f = zk_answer_begin(c, q, error);
	if (error == ZK_OK)
		node_write(c, &f.w, q->opcode, v);
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_read(struct zookeeper_client *c, struct zk_request *q,
			   struct zk_reader *record)
{
	const struct bytes path = zk_read_text(record);

	q->watches = q->opcode != ZK_GET_ACL && zk_read_bool(record);
	if (!zk_path_admit(c, path, false))
		return ZK_NO_NODE;
	zk_plan_look(q, 1, node_tell);
	q->items[0] = item_of(q->opcode, path);
	q->needs_snapshot = c->z->config.pages_all_reads;
	return ZK_OK;
}

/* ---- several nodes, each of which fails by itself ------------------------------------------- */

static bool nodes_tell(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, ZK_OK);

	for (uint32_t i = 0; i < q->count; i++) {
		const enum zk_error error = refusal_of(c, q->parts[i], &r->znodes.nodes[i]);

		zk_write_part(&f.w, q->parts[i], error);
		if (error == ZK_OK)
			node_write(c, &f.w, q->parts[i], &r->znodes.nodes[i]);
	}
	zk_write_parts_end(&f.w);
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_multi_read(struct zookeeper_client *c, struct zk_request *q,
				 struct zk_reader *record)
{
	struct zk_reader again = *record;
	uint32_t count = 0;
	int32_t opcode;

	for (; zk_read_part(record, &opcode); count++) {
		if (opcode != ZK_GET_DATA && opcode != ZK_GET_CHILDREN)
			return ZK_MARSHALLING;
		(void)zk_read_text(record);
		(void)zk_read_bool(record);
	}
	if (count > WIRE_SNAPSHOT_ITEMS_MAX && zk_read_part(&again, &opcode))
		zk_limit_hit(c, "operations in a read-only multi", WIRE_SNAPSHOT_ITEMS_MAX,
			     zk_read_text(&again));
	if (record->failed || count > WIRE_SNAPSHOT_ITEMS_MAX)
		return ZK_BAD_ARGUMENTS;
	zk_plan_look(q, count, nodes_tell);
	q->parts = zk_request_alloc(q, count, sizeof(*q->parts));
	for (uint32_t i = 0; zk_read_part(&again, &opcode); i++) {
		const struct bytes path = zk_read_text(&again);
		const bool fits = zk_path_admit(c, path, false);

		(void)zk_read_bool(&again); /* ZooKeeper sets no watch here */
		q->parts[i] = (int8_t)(fits ? opcode : NO_SUCH_PATH);
		q->items[i] = item_of(q->parts[i], fits ? path : bytes_of_text("/"));
	}
	q->needs_snapshot = zk_items_fitting(q->items, count) < count ||
			    (c->z->config.pages_all_reads && count > 0);
	return ZK_OK;
}

/* ---- sync, and the client's ephemeral nodes ------------------------------------------------- */

static bool synced(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, ZK_OK);

	(void)r;
	zk_write_text(&f.w, zk_read_text(&q->rest));
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_sync(struct zookeeper_client *c, struct zk_request *q,
			   struct zk_reader *record)
{
	(void)c;
	q->rest = *record;
	(void)zk_read_text(record);
	zk_plan_look(q, 0, synced);
	return ZK_OK;
}

static bool ephemerals_tell(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, ZK_OK);

	names_write(&f.w, r->znodes.nodes[0].names, zk_read_text(&q->rest));
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_ephemerals(struct zookeeper_client *c, struct zk_request *q,
				 struct zk_reader *record)
{
	(void)c;
	q->rest = *record;
	(void)zk_read_text(record);
	zk_plan_look(q, 1, ephemerals_tell);
	q->items[0] = (struct wire_look_item){.path = bytes_of_text("/"), .ephemerals = true};
	return ZK_OK;
}
