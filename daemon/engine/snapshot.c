/*
 * Catching up by snapshot, when the log that a replica misses is trimmed.
 *
 *   receiver                                       sender
 *   paxos: only a snapshot helps
 *   SnapshotRequest, any, from 0       ──────►     job: makes an image, or takes the one it has
 *   job: writes the piece              ◄──────     SnapshotChunk
 *   SnapshotRequest, id, next offset   ──────►     job: reads the piece
 *   …
 *   job: verifies, makes it ready      ◄──────     last SnapshotChunk
 *   the process restarts, and the store installs it
 *
 * The sender keeps nothing about a receiver: one image serves all that ask. Only one piece
 * is under way, so a receiver asks a distant sender for larger and larger pieces.
 */
#include "engine_internal.h"

#include <string.h>

/* Time after which a request is repeated, since it or its answer was lost: long messages are
 * dropped while there is no connection. */
#define ASK_AGAIN_NS (2 * NS_PER_S)
/* Time after which a sender without a new enough snapshot is asked again: it saves its state about
 * this often. */
#define SAVED_AGAIN_NS (1 * NS_PER_S)
/* Longest wait for a piece: then another sender may do better. A sender may have to save its state
 * first, which takes some writes. */
#define GIVE_UP_NS (4 * NS_PER_S)
#define GIVE_UP_WRITES 4
/* Without a state: time until the next peer is asked for one, and time until peers are checked
 * again. */
#define FETCH_STATE_NS (5 * NS_PER_S)
#define CHECK_AGAIN_NS (100 * NS_PER_MS)
/* Time without a peer that has a state before this is reported: longer than a start, or an
 * election. */
#define NO_STATE_REPORT_NS (10 * NS_PER_S)

/* ---- sending -------------------------------------------------------------------------------- */

static size_t piece_bytes_of(const struct codec_snapshot_request *q)
{
	if (q->size_bytes < CODEC_SNAPSHOT_CHUNK_BYTES)
		return CODEC_SNAPSHOT_CHUNK_BYTES;
	return q->size_bytes < CODEC_SNAPSHOT_CHUNK_MAX_BYTES ? q->size_bytes
							      : CODEC_SNAPSHOT_CHUNK_MAX_BYTES;
}

void snapshot_asked(struct engine *e, int64_t now_ns, struct engine_peer *p,
		    const struct codec_snapshot_request *q)
{
	/* The snapshot would wipe out the last trace of the peer's history. */
	consistency_compare_history(e, now_ns, p, &q->position);
	/* A read is under way already. The peer asks again, or asks another replica. */
	if (p->snapshot_reading || !engine_memory_is_good(e))
		return;
	p->snapshot_reading = true;
	engine_job(e, &(struct engine_job){
			      .kind = JOB_READ_SNAPSHOT,
			      .peer = p->replica,
			      .above = q->above,
			      .trimmed = paxos_durable(e->paxos)->trimmed,
			      .size_bytes = piece_bytes_of(q),
			      .snapshot = {.id = q->id, .offset = q->offset},
		      });
}

void engine_snapshot_read(struct engine *e, struct engine_time at, struct replica_id peer,
			  enum error error, const char *trouble, const struct codec_snapshot *piece)
{
	struct engine_peer *p = engine_peer(e, peer);

	(void)at;
	if (p == NULL)
		return; /* the peer left meanwhile */
	p->snapshot_reading = false;
	if (error != ERROR_OK)
		engine_note(e, ENGINE_WARNING, "no snapshot for replica %u: %s", peer.n,
			    trouble != NULL ? trouble : error_text(error));
	else if (piece->total_bytes > 0 && piece->offset == 0)
		engine_note(e, ENGINE_INFO,
			    "sending a snapshot of slot %llu (%llu bytes) to replica %u",
			    (unsigned long long)piece->slot.n,
			    (unsigned long long)piece->total_bytes, peer.n);
	engine_peer_message(e, peer, PEER_SNAPSHOT)->snapshot = *piece;
}

/* ---- fetching ------------------------------------------------------------------------------- */

/* Returns the newest slot whose snapshot would be of no use. A replica without a state needs one
 * from which its log goes on. A replica that joined may know of a change that its log does not
 * reach yet: an older state would make it forget the members of the cell. */
static struct slot needed_above(const struct engine *e)
{
	const struct paxos_history *h = &e->member_list.history;
	uint64_t changed = h->next.count > 0 ? h->next.slot.n : h->now.slot.n;
	uint64_t trimmed = paxos_durable(e->paxos)->trimmed.n;

	if (e->stateless)
		return (struct slot){trimmed > 0 ? trimmed - 1 : 0};
	return changed > paxos_chosen(e->paxos).n ? (struct slot){changed - 1}
						  : paxos_chosen(e->paxos);
}

static void ask(struct engine *e, int64_t now_ns)
{
	struct snapshot_fetch *f = &e->fetch;

	engine_peer_message(e, f->from, PEER_SNAPSHOT_REQUEST)->snapshot_request =
		(struct codec_snapshot_request){
			.id = f->about.id,
			.offset = f->size_bytes,
			.above = needed_above(e),
			.size_bytes = f->piece_bytes,
			.position = consistency_position(e),
		};
	f->asked_ns = now_ns;
	f->ask_at_ns = now_ns + ASK_AGAIN_NS + PAXOS_BULK_ROUND_TRIPS / 2 * e->round_trip_ns;
}

static int64_t give_up_at(const struct engine *e, int64_t now_ns)
{
	return now_ns + GIVE_UP_NS + PAXOS_BULK_ROUND_TRIPS * e->round_trip_ns +
	       GIVE_UP_WRITES * paxos_quorum_write_ns(e->paxos);
}

/* Doubles the pieces while the distance decides how long one takes, and halves them when the speed
 * of the line does. */
static void piece_size_adapt(struct engine *e, int64_t now_ns)
{
	struct snapshot_fetch *f = &e->fetch;
	int64_t took_ns = now_ns - f->asked_ns;

	if (took_ns < 3 * e->round_trip_ns && f->piece_bytes < CODEC_SNAPSHOT_CHUNK_MAX_BYTES)
		f->piece_bytes *= 2;
	else if (took_ns > 6 * e->round_trip_ns && f->piece_bytes > CODEC_SNAPSHOT_CHUNK_BYTES)
		f->piece_bytes /= 2;
}

static void begin(struct engine *e, int64_t now_ns, struct replica_id from)
{
	e->fetch = (struct snapshot_fetch){
		.from = from,
		.began_ns = now_ns,
		.taking = e->fetch.taking,
		.piece_bytes = CODEC_SNAPSHOT_CHUNK_BYTES,
		.give_up_ns = give_up_at(e, now_ns),
	};
	ask(e, now_ns);
}

/* Gives up a snapshot. Paxos names another sender in a few seconds, if this replica is still behind
 * then. */
static void abandon(struct engine *e, const char *why)
{
	engine_note(e, ENGINE_WARNING, "the snapshot from replica %u is abandoned: %s",
		    e->fetch.from.n, why);
	e->fetch = (struct snapshot_fetch){.taking = e->fetch.taking};
}

/* Gives up a snapshot whose sender has failed. Another sender is tried at once. */
static void abandon_sender(struct engine *e, const char *why)
{
	if (e->paxos != NULL)
		paxos_snapshot_failed(e->paxos, e->fetch.from);
	e->state_due_ns = 0;
	abandon(e, why);
}

/* Returns whether the sender is silent. The cell may need this replica for its quorum then. */
static bool sender_is_gone(struct engine *e, int64_t now_ns)
{
	const struct engine_peer *p = engine_peer(e, e->fetch.from);

	return p != NULL && engine_peer_is_absent(e, p, now_ns) &&
	       now_ns - e->fetch.began_ns > 2 * GOSSIP_EVERY_NS;
}

void snapshot_wanted(struct engine *e, int64_t now_ns, struct replica_id from)
{
	if (e->fetch.from.n != 0 || e->fetch.taking || e->restart)
		return;
	engine_note(e, ENGINE_INFO,
		    "replica %u trimmed what this replica needs: fetching a snapshot from it",
		    from.n);
	begin(e, now_ns, from);
}

/* Reports that no replica has a whole state, once each time. */
static void no_peer_has_state(struct engine *e, int64_t now_ns)
{
	static const char sentence[] =
		"no replica that answers has a whole state: start those that are down, or restore "
		"a backup";

	if (e->no_state_since_ns == 0)
		e->no_state_since_ns = now_ns;
	if (now_ns - e->no_state_since_ns < NO_STATE_REPORT_NS || strcmp(e->trouble, sentence) == 0)
		return;
	engine_note(e, ENGINE_ERROR, "%s", sentence);
	engine_trouble_set(e, WIRE_TROUBLE_NO_STATE, sentence);
}

/* Fetches a state from the next peer that has one. */
static void fetch_state(struct engine *e, int64_t now_ns)
{
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[e->state_from++ % e->peer_count];

		/* A candidate may need this replica's vote, and with it its state. */
		if (!p->connected || (p->gossip.state != WIRE_REPLICA_FOLLOWER &&
				      p->gossip.state != WIRE_REPLICA_CANDIDATE &&
				      p->gossip.state != WIRE_REPLICA_MASTER))
			continue;
		engine_note(e, ENGINE_INFO, "fetching a snapshot from replica %u", p->replica.n);
		begin(e, now_ns, p->replica);
		e->state_due_ns = now_ns + FETCH_STATE_NS;
		e->no_state_since_ns = 0;
		return;
	}
	e->state_due_ns = now_ns + CHECK_AGAIN_NS;
	no_peer_has_state(e, now_ns);
}

static bool same_snapshot(const struct codec_snapshot *a, const struct codec_snapshot *b)
{
	return a->id == b->id && a->slot.n == b->slot.n && a->revision.n == b->revision.n &&
	       a->total_bytes == b->total_bytes && a->image_checksum == b->image_checksum;
}

void snapshot_piece(struct engine *e, int64_t now_ns, struct replica_id from,
		    const struct codec_snapshot *s)
{
	struct snapshot_fetch *f = &e->fetch;

	if (!replica_equal(f->from, from) || f->taking)
		return;
	if (s->total_bytes == 0) {
		if (f->about.id != s->id)
			return; /* the answer is about an earlier snapshot */
		if (s->id != 0)
			begin(e, now_ns, from);
		else
			f->ask_at_ns = now_ns + SAVED_AGAIN_NS;
		return;
	}
	/* An answer that was requested twice comes twice. */
	if (s->offset != f->size_bytes || s->data.size == 0 ||
	    (f->about.id != 0 && !same_snapshot(&f->about, s)))
		return;
	if (s->slot.n <= needed_above(e).n || s->id == 0) {
		abandon(e, "this replica is as far by now");
		return;
	}
	piece_size_adapt(e, now_ns);
	f->about = *s;
	f->about.data = BYTES_NONE; /* belongs to the frame */
	f->taking = true;
	engine_job(e,
		   &(struct engine_job){.kind = JOB_TAKE_SNAPSHOT, .peer = from, .snapshot = *s});
}

/* Handles a complete snapshot: the next start installs it, since too much in this process rests on
 * the old state. */
static void ready(struct engine *e, const struct codec_snapshot *s)
{
	if (s->slot.n <= needed_above(e).n || paxos_role(e->paxos) == PAXOS_MASTER)
		return; /* of no use any more, as that start will see */
	engine_note(e, ENGINE_INFO, "a snapshot of slot %llu is complete: restarting to install it",
		    (unsigned long long)s->slot.n);
	e->restart = true;
}

void engine_snapshot_taken(struct engine *e, struct engine_time at,
			   const struct codec_snapshot *piece, uint64_t size_bytes, bool is_ready,
			   enum error error, const char *trouble)
{
	struct snapshot_fetch *f = &e->fetch;
	bool current = f->from.n != 0 && f->about.id == piece->id;

	f->taking = false;
	if (error == ERROR_OK && is_ready)
		ready(e, piece);
	if (!current)
		return;
	if (error != ERROR_OK) {
		abandon(e, trouble != NULL ? trouble : error_text(error));
	} else if (is_ready) {
		*f = (struct snapshot_fetch){0};
	} else {
		f->size_bytes = size_bytes;
		f->give_up_ns = give_up_at(e, at.now_ns);
		ask(e, at.now_ns);
	}
}

/* Repeats the request on a new connection: the former one went nowhere. */
void snapshot_peer_connected(struct engine *e, int64_t now_ns, struct replica_id peer)
{
	if (replica_equal(e->fetch.from, peer) && !e->fetch.taking)
		ask(e, now_ns);
}

void snapshot_peer_lost(struct engine *e, struct replica_id peer)
{
	if (peer.n != 0 && replica_equal(e->fetch.from, peer))
		abandon_sender(e, "the connection broke");
}

static int64_t state_due_ns(const struct engine *e)
{
	return e->stateless && !e->restart ? e->state_due_ns : TIME_NEVER;
}

void snapshot_tick(struct engine *e, int64_t now_ns)
{
	const struct snapshot_fetch *f = &e->fetch;

	if (f->from.n == 0 && !f->taking && now_ns >= state_due_ns(e))
		fetch_state(e, now_ns);
	if (f->from.n == 0 || f->taking)
		return;
	if (sender_is_gone(e, now_ns))
		abandon_sender(e, "the replica is silent");
	else if (now_ns >= f->give_up_ns)
		abandon_sender(e, f->about.id == 0 ? "it has none to give"
						   : "nothing came for a while");
	else if (now_ns >= f->ask_at_ns)
		ask(e, now_ns);
}

int64_t snapshot_next_tick(const struct engine *e)
{
	const struct snapshot_fetch *f = &e->fetch;

	if (f->taking)
		return TIME_NEVER;
	if (f->from.n == 0)
		return state_due_ns(e);
	return time_earlier(f->ask_at_ns, f->give_up_ns);
}
