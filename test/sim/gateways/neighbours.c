/*
 * Checks that no client is disconnected because of another.
 *
 * In the profile `neighbours`, the first clients are bystanders. They run the ordinary program,
 * and neither they nor their gateways have faults. Bulk writers and a bulk reader work beside them
 * at all gateways, the last of which may stall or die. A bystander may lose its connection only
 * around a change of the master.
 *
 * In `neighbours` and `guests`, the same holds for every other client, as long as no fault hits
 * that client, its connection or its gateway. Both rules are checked only with --bounds.
 *
 * In every profile, a gap in the feed may disconnect only a client with a recursive watch whose
 * subtree has changed.
 */
#include "gateways/internal.h"

#include <stdio.h>
#include <string.h>

#define BYSTANDERS 2 /* each has the gateway of its own index */
#define BULK_WRITERS 2
#define BULK_READERS 1
#define BULK_NODES 64
#define BULK_BYTES 20000 /* of the first node */
#define BURST_PPM 150000
#define BURST_MAX 12
#define REQUEST_ROUND_TRIPS 8 /* two Renews, and two parts that each wait for an earlier slot */

bool zk_is_bystander(const struct world *w, uint32_t index)
{
	return w->options->profile->neighbours && index < BYSTANDERS;
}

/* ---- bulk clients --------------------------------------------------------------------------- */

static struct zk_node *bulk_node(struct world *w, uint32_t index)
{
	char path[APP_PATH_BYTES];

	snprintf(path, sizeof(path), "/bulk%u", index);
	return zk_past_node(&w->gateways->past, bytes_of_text(path));
}

static void header_put(struct buffer *frame, int32_t opcode)
{
	jute_put_int(frame, opcode);
	jute_put_bool(frame, opcode == -1);
	jute_put_int(frame, -1);
}

/* Creates or writes all bulk nodes in one multi. */
static void bulk_write(struct world *w, struct zk_client *c, bool is_large)
{
	struct zk_request r = {.opcode = ZK_MULTI, .node = bulk_node(w, 0)};
	const bool creates = r.node->count == 1;
	uint8_t *contents = mem_zalloc(BULK_BYTES);
	struct buffer frame;

	r.write = zk_write_new(w, c, BULK_NODES, creates);
	memcpy(contents, &r.write, sizeof(r.write));
	zk_client_frame(c, &r, &frame);
	for (uint32_t i = 0; i < BULK_NODES; i++) {
		const size_t size = i == 0 && is_large ? BULK_BYTES : sizeof(r.write);

		header_put(&frame, creates ? ZK_CREATE : ZK_SET_DATA);
		jute_put_text(&frame, bulk_node(w, i)->path);
		jute_put_bytes(&frame, (struct bytes){contents, size});
		if (creates) {
			jute_put_int(&frame, 1);
			jute_put_int(&frame, ZNODE_MAY_ALL);
			jute_put_text(&frame, "world");
			jute_put_text(&frame, "anyone");
		}
		jute_put_int(&frame, creates ? 0 : -1); /* no flags, or any version */
	}
	header_put(&frame, -1);
	zk_client_send(w, c, &r, &frame);
	free(contents);
}

static void bulk_read(struct world *w, struct zk_client *c)
{
	struct zk_request r = {.opcode = ZK_GET_DATA,
			       .node = bulk_node(w, 0),
			       .watches = !c->is_follower};
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	jute_put_text(&frame, r.node->path);
	jute_put_bool(&frame, r.watches);
	zk_client_send(w, c, &r, &frame);
}

/* Pings overtake delayed requests, so a client may stay connected without being served. A gateway
 * that counts every read as large sends one read at a time, for all of its clients in turn, or
 * needs a round trip for each name of a listing. There, the time that a request spends behind
 * earlier reads of its own client does not count. */
static void progress_check(struct world *w, const struct zk_client *c)
{
	const int64_t since_ns = time_later(c->queued_read_ns, w->gateways->masterless_ns);

	if (c->pending_count > 0 &&
	    w->now_ns > time_later(c->pending[0].sent_ns, since_ns) + c->timeout_ns)
		sim_fail_bound(w, "the bystander z%u waits for an answer longer than its timeout",
			       c->index);
}

void zk_neighbour_act(struct world *w, struct zk_client *c)
{
	if (zk_is_bystander(w, c->index))
		progress_check(w, c);
	if (!w->options->profile->neighbours || c->index < BYSTANDERS ||
	    c->index >= BYSTANDERS + BULK_WRITERS + BULK_READERS ||
	    !rng_chance(zk_rng(w), BURST_PPM))
		return;
	while (c->pending_count < BURST_MAX) {
		if (c->index < BYSTANDERS + BULK_WRITERS)
			bulk_write(w, c, c->pending_count == BURST_MAX - 1);
		else
			bulk_read(w, c);
	}
}

/* ---- the invariant -------------------------------------------------------------------------- */

static bool follows_a_change(struct world *w, const struct zk_client *c)
{
	struct zk_past *past = &w->gateways->past;

	if (!c->is_follower)
		return false;
	for (uint32_t i = past->count; i-- > 0;) {
		const struct zk_past_change *change = &past->changes[i];

		if (strncmp(change->node->path, ZK_FOLLOWED, strlen(ZK_FOLLOWED)) == 0)
			return change->node->states[change->state].revision > c->last_zxid;
	}
	/* The gateway cannot tell whether an absent node came and went. */
	return true;
}

void zk_check_dropped(struct world *w, struct zk_connection *k)
{
	if (k->client == NULL || !k->client->is_connected ||
	    zookeeper_state(k->gateway->gateway->layer) == ZOOKEEPER_ENDED)
		return;
	k->missed_change = k->gap_revision != 0 && follows_a_change(w, k->client);
	if (!k->missed_change)
		sim_fail(w, "z%u is disconnected for changes that it does not follow",
			 k->client->index);
}

/* Returns whether a fault of this client, its connection or its gateway explains a disconnect. */
static bool has_own_fault(const struct world *w, const struct zk_client *c)
{
	const struct zk_connection *k = c->connection;

	if (zk_is_bystander(w, c->index))
		return false;
	/* A delayed Visit from one of its earlier connections takes the session away. */
	return c->guest->closes || c->guest->visits > k->visits_before + 1 || k->loses_close ||
	       k->is_orphaned || w->now_ns <= k->peer->troubled_ns + c->timeout_ns;
}

/* A client that pings later than Java's may time out before a distant cell can answer. */
static bool has_asked_too_late(const struct world *w, const struct zk_client *c)
{
	const int64_t needed_ns = 2 * w->distance.longest_ns * REQUEST_ROUND_TRIPS;

	return c->connection->gateway != NULL && c->pending_count > 0 &&
	       w->now_ns - c->pending[0].sent_ns < time_earlier(needed_ns, c->timeout_ns / 4);
}

void zk_check_bystander(struct world *w, const struct zk_client *c)
{
	if (w->options->profile->masterless_max_ns == 0 || !c->is_connected)
		return;
	if (!has_own_fault(w, c) && !has_asked_too_late(w, c) && !c->connection->missed_change &&
	    w->now_ns > w->gateways->masterless_ns + c->timeout_ns)
		sim_fail_bound(w, "the bystander z%u loses its connection while the master stays",
			       c->index);
}
