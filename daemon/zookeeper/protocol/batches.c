/*
 * Lets the changes of many clients leave together, so that they share a write to the log (G12).
 *
 * A client that gets the answer to a change often sends the next one at once. If each left as it
 * came, the replicas would spend their time on many small writes. So when many clients write, a
 * batch waits until it has half of them. Two batches then alternate between clients and cell.
 *
 *          a change          the batch leaves,        its last call
 *          may begin         and the call begins      is done
 *   none ───────────► BATCHED ───────────────► WRITING ───────────► EXPECTED ───► none
 *                        ▲                                             │    after the delay
 *                        └─────────────────────────────────────────────┘
 *
 * Only a change that is its client's sole request waits, so no read or ping is delayed.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

static void move(struct zookeeper_client *c, enum zk_list list)
{
	if (c->links[list].prev != NULL)
		return;
	zk_batch_leave(c);
	c->batch_ns = c->z->now_ns;
	zk_list_add(c, list);
}

void zk_batch_leave(struct zookeeper_client *c)
{
	zk_list_remove(c, ZK_BATCHED);
	zk_list_remove(c, ZK_WRITING);
	zk_list_remove(c, ZK_EXPECTED);
}

void zk_batch_join(struct zookeeper_client *c)
{
	move(c, ZK_BATCHED);
}

void zk_batch_writes(struct zookeeper_client *c)
{
	move(c, ZK_WRITING);
}

void zk_batch_answered(struct zookeeper_client *c)
{
	move(c, ZK_EXPECTED);
}

int64_t zk_batch_next_tick(const struct zookeeper *z)
{
	const struct zookeeper_client *first = zk_list_first(z, ZK_BATCHED);
	const struct zookeeper_client *expected = zk_list_first(z, ZK_EXPECTED);
	const uint32_t batched = z->list_counts[ZK_BATCHED];
	const uint32_t others = z->list_counts[ZK_WRITING] + z->list_counts[ZK_EXPECTED];

	if (first == NULL)
		return TIME_NEVER;
	if (batched >= others || batched + others < z->config.batch_writers)
		return z->now_ns;
	if (expected != NULL && expected->batch_ns < first->batch_ns)
		first = expected;
	return first->batch_ns + ZOOKEEPER_BATCH_DELAY_NS;
}

void zk_batch_run(struct zookeeper *z)
{
	struct zookeeper_client *c;

	while ((c = zk_list_first(z, ZK_EXPECTED)) != NULL &&
	       z->now_ns >= c->batch_ns + ZOOKEEPER_BATCH_DELAY_NS)
		zk_batch_leave(c);
	if (z->now_ns < zk_batch_next_tick(z))
		return;
	while ((c = zk_list_first(z, ZK_BATCHED)) != NULL) {
		zk_batch_leave(c);
		zk_turn_join(c, c->unbegun);
	}
}
