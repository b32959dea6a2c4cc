#include "zookeeper/protocol/zookeeper_internal.h"

/* Calls up to this size need no lane, because the limit on their number bounds their bytes. */
#define SMALL_BYTES ((size_t)4 << 10)
/* A read with more room than this is expected to fill it. */
#define GUESSED_MAX_BYTES ((size_t)64 << 10)
/* A flood of new sessions gets only this many of the calls. */
#define NEW_SESSIONS_MAX 128
/* The search for an identical read gives up after this many other reads. */
#define COMPARED_MAX 64

/* ---- costs ---------------------------------------------------------------------------------- */

/* The size of a reply is not known in advance. The client's own past predicts a scan, and the past
 * of other clients predicts a thundering herd. */
static size_t read_cost(const struct zookeeper_client *c, struct zk_request *q)
{
	const size_t mean_bytes = c->z->turns.mean_bytes;
	const size_t likely_bytes = c->turn.peak_bytes > mean_bytes ? c->turn.peak_bytes
								    : mean_bytes;
	const size_t ample_bytes = c->turn.large_bytes + c->turn.large_bytes / 2;

	if (c->z->config.queues_all_reads)
		return ZK_LANE_WINDOW_MIN_BYTES;
	/* With the full room, a few nodes of 50 KB would fill the window. */
	if (q->shortfalls == 1 && !q->has_steps && ample_bytes > 0 && ample_bytes < q->room_bytes)
		q->room_bytes = ample_bytes;
	if (q->shortfalls > 0 || q->room_bytes > GUESSED_MAX_BYTES || likely_bytes > q->room_bytes)
		return q->room_bytes;
	return likely_bytes + (q->has_steps ? 0 : q->frame_bytes);
}

static size_t call_cost(const struct zookeeper_client *c, struct zk_request *q)
{
	return q->way == ZK_LOOK ? read_cost(c, q) : q->room_bytes;
}

/* The last step of a resynchronization and the request behind it take one turn together. If that
 * request queued again, the next gap could always come before its answer. */
static size_t turn_cost(struct zookeeper_client *c, struct zk_request *q)
{
	struct zk_request *next = q->next;

	if (c->turn.is_prepaid && c->resync != NULL && q == c->resync->next)
		return 0;
	c->turn.is_prepaid = q == c->resync && q->paths.size == 0 && next != NULL &&
			     (next->way == ZK_LOOK ? !next->needs_snapshot : next->ordinal != 0);
	return call_cost(c, q) + (c->turn.is_prepaid ? call_cost(c, next) : 0);
}

static size_t reply_bytes(const struct reply *r)
{
	size_t bytes = 0;

	for (uint32_t i = 0; i < r->znodes.count; i++) {
		const struct znode_view *v = &r->znodes.nodes[i];

		bytes += ZNODE_VIEW_BYTES + v->rights.size + v->contents.size + v->names.size;
	}
	return bytes;
}

static void peak_note(size_t *peak_bytes, size_t bytes)
{
	*peak_bytes -= *peak_bytes / 8;
	if (bytes > *peak_bytes)
		*peak_bytes = bytes;
}

static void reply_note(struct zookeeper_client *c, const struct zk_request *q, size_t bytes)
{
	struct zk_turns *turns = &c->z->turns;
	struct zk_turn *turn = &c->turn;

	if (q->shortfalls > 0) {
		peak_note(&turn->large_bytes, bytes);
		return;
	}
	if (bytes > GUESSED_MAX_BYTES)
		bytes = GUESSED_MAX_BYTES;
	if (turn->peak_bytes <= SMALL_BYTES)
		turns->mean_bytes = (turns->mean_bytes * 15 + bytes) / 16;
	peak_note(&turn->peak_bytes, bytes);
}

void zk_turn_answered(struct zookeeper *z, struct zk_request *q, const struct reply *r)
{
	size_t moved_bytes = 0;

	if (r->error == ERROR_OK && q->way == ZK_CHANGE)
		moved_bytes = q->charge.cost_bytes;
	if (r->error == ERROR_OK && q->way == ZK_LOOK) {
		moved_bytes = reply_bytes(r);
		if (q->client != NULL)
			reply_note(q->client, q, moved_bytes);
	}
	zk_memory_unreserve(z, q);
	q->shortfalls += r->error == ERROR_TOO_LARGE;
	if (q->charge.lane != NULL)
		zk_lane_end(&q->charge, moved_bytes, z->now_ns);
}

/* ---- identical reads ------------------------------------------------------------------------ */

/* The reply to such a read does not depend on the client, since the gateway checks ACLs itself. */
static bool is_sharable(const struct zk_request *q)
{
	return q->way == ZK_LOOK && !q->has_steps && q->count > 0 && !q->items[0].ephemerals;
}

static struct zk_turn **bucket_of(struct zk_turns *turns, const struct zk_request *q)
{
	return &turns->readers[bytes_hash(q->items[0].path) % ZK_READER_BUCKETS];
}

static bool have_same_items(const struct zk_request *a, const struct zk_request *b)
{
	bool are_same = a->count == b->count;

	for (uint32_t i = 0; are_same && i < a->count; i++)
		are_same = a->items[i].contents == b->items[i].contents &&
			   a->items[i].names == b->items[i].names &&
			   bytes_equal(a->items[i].path, b->items[i].path);
	return are_same;
}

struct zookeeper_client *zk_turn_same_read(struct zookeeper *z, const struct zk_request *q)
{
	const struct zk_turn *turn;

	if (q->charge.lane == NULL || !is_sharable(q))
		return NULL;
	turn = *bucket_of(&z->turns, q);
	for (uint32_t i = 0; turn != NULL && i < COMPARED_MAX; i++, turn = turn->next) {
		struct zookeeper_client *c = turn->place.finish.owner;
		const struct zk_request *other = c->unbegun;

		/* A read that is known to be large gains nothing from a call with less room. */
		if (is_sharable(other) && other->shortfalls <= q->shortfalls &&
		    have_same_items(q, other))
			return c;
	}
	return NULL;
}

/* ---- queues --------------------------------------------------------------------------------- */

/* While large reads wait for memory, a client that has read all its output does not queue behind
 * them for a small answer. */
static enum zk_lane_kind lane_of(const struct zookeeper_client *c, const struct zk_request *q)
{
	if (q->way != ZK_LOOK)
		return ZK_LANE_WRITES;
	if (q->room_bytes <= GUESSED_MAX_BYTES && c->output_bytes == 0 &&
	    !zk_memory_admits_read(c->z))
		return ZK_LANE_MODEST_READS;
	return ZK_LANE_READS;
}

static bool lane_has_memory(const struct zookeeper *z, uint32_t kind)
{
	if (kind == ZK_LANE_MODEST_READS)
		return zk_memory_admits_modest_read(z);
	return kind != ZK_LANE_READS || zk_memory_admits_read(z);
}

void zk_turn_join(struct zookeeper_client *c, struct zk_request *q)
{
	struct zk_turns *turns = &c->z->turns;
	struct zk_turn *turn = &c->turn;
	const size_t cost_bytes = turn_cost(c, q);

	if (q->way == ZK_VISIT && q->begins_session) {
		zk_lane_join(&turns->lanes[ZK_LANE_SESSIONS], &turn->place,
			     ZK_LANE_WINDOW_MIN_BYTES / NEW_SESSIONS_MAX, c);
	} else if (cost_bytes <= SMALL_BYTES) {
		zk_list_add(c, ZK_IN_LINE);
	} else {
		zk_lane_join(&turns->lanes[lane_of(c, q)], &turn->place, cost_bytes, c);
		if (is_sharable(q)) {
			turn->bucket = bucket_of(turns, q);
			DL_APPEND(*turn->bucket, turn);
		}
	}
}

bool zk_turn_is_waiting(const struct zookeeper_client *c)
{
	return c->links[ZK_IN_LINE].prev != NULL || zk_lane_is_waiting(&c->turn.place);
}

void zk_turn_leave(struct zookeeper_client *c)
{
	struct zk_turn *turn = &c->turn;

	zk_list_remove(c, ZK_IN_LINE);
	if (zk_lane_is_waiting(&turn->place))
		zk_lane_leave(&turn->place);
	if (turn->bucket != NULL)
		DL_DELETE(*turn->bucket, turn);
	turn->bucket = NULL;
}

static void turn_pass(struct zk_turns *turns)
{
	turns->next = (turns->next + 1) % (ZK_LANE_COUNT + 1);
}

struct zookeeper_client *zk_turn_first(struct zookeeper *z)
{
	struct zk_turns *turns = &z->turns;

	for (uint32_t i = 0; i <= ZK_LANE_COUNT; i++, turn_pass(turns)) {
		struct zookeeper_client *c = turns->next == ZK_LANE_COUNT
						     ? zk_list_first(z, ZK_IN_LINE)
						     : zk_lane_first(&turns->lanes[turns->next]);

		if (c != NULL && lane_has_memory(z, turns->next))
			return c;
	}
	return NULL;
}

void zk_turn_take(struct zookeeper_client *c, struct zk_request *q)
{
	const bool is_in_lane = zk_lane_is_waiting(&c->turn.place);

	zk_turn_leave(c);
	turn_pass(&c->z->turns);
	if (is_in_lane)
		q->charge = zk_lane_begin(&c->turn.place, c->z->now_ns);
	if (is_in_lane && q->way == ZK_LOOK)
		zk_memory_reserve(c->z, q);
}

void zk_turns_release(struct zk_turns *turns)
{
	for (uint32_t i = 0; i < ZK_LANE_COUNT; i++)
		timers_release(&turns->lanes[i].waiting);
}
