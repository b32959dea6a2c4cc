/*
 * The time by which a new epoch raises the revision (cell_revision_at()).
 *
 * A revision never goes back, so one clock that is far ahead must not decide: no successor of the
 * cell could begin above its tokens. One clock that is behind should not decide either: tokens that
 * the cell has forgotten would be given again. So the time is the second latest that the clocks of
 * the replicas show. Some right clock has reached that time, unless two are wrong. Of two clocks
 * the one that is behind does decide, and a cell of one replica raises nothing.
 *
 * A peer's reading is that of its last gossip or promise, so a new master has those of a majority.
 * A reading is not moved on by the time since: it was taken after the disks were put back, and that
 * is late enough. Each replica leaves out the jumps of its clock that it distrusts (clock_trust.h).
 */
#include "engine_internal.h"

int64_t epoch_clock_unix_ms(const struct engine *e, int64_t own_unix_ms)
{
	int64_t latest_ms = own_unix_ms, second_ms = 0;

	if (cell_meta(e->cell)->format < CELL_FORMAT_CLOCK)
		return 0;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		int64_t reading_ms = e->peers[i].wall_unix_ms;

		if (reading_ms > second_ms)
			second_ms = time_earlier(reading_ms, latest_ms);
		if (reading_ms > latest_ms)
			latest_ms = reading_ms;
	}
	/* Peers that have just restarted may not know of the jump yet. */
	if (e->clock_trust.jump_ms > 0)
		second_ms = time_earlier(second_ms, own_unix_ms);
	return second_ms > 0 ? second_ms : 0;
}

void epoch_clock_start(struct engine *e, struct engine_time at, bool may_be_rolled_back)
{
	const bool is_behind = at.wall_unix_ms + WALL_CLOCK_TOLERANCE_MS <
			       cell_meta(e->cell)->wall_unix_ms;

	clock_trust_init(&e->clock_trust, at.now_ns, at.wall_unix_ms,
			 may_be_rolled_back || is_behind);
}

/* Returns whether the state's epoch is that of a live master, and not one from the stored log. */
static bool epoch_is_current(const struct engine *e, int64_t now_ns)
{
	const struct cell_meta *m = cell_meta(e->cell);

	return m->master.n != 0 && replica_equal(paxos_leader(e->paxos, now_ns), m->master) &&
	       !ballot_less(m->master_ballot, paxos_durable(e->paxos)->promised);
}

static void distrust_report(struct engine *e, int64_t former_jump_ms)
{
	const struct clock_trust *t = &e->clock_trust;

	if (t->jump_ms > 0 && former_jump_ms <= 0)
		engine_note(e, ENGINE_WARNING,
			    "the wall clock has jumped ahead by %lld s: fencing tokens ignore the "
			    "jump for %lld s; correct the clock if it is wrong",
			    (long long)((t->jump_ms + 500) / 1000),
			    (long long)((t->until_ns - t->read_ns) / NS_PER_S));
	else if (t->jump_ms <= 0 && former_jump_ms > 0)
		engine_note(e, ENGINE_INFO, "the wall clock is trusted again");
}

int64_t epoch_clock_read(struct engine *e, struct engine_time at)
{
	struct clock_trust *t = &e->clock_trust;
	const int64_t former_jump_ms = t->jump_ms;
	const int64_t unix_ms = clock_trust_read(t, at.now_ns, at.wall_unix_ms);

	t->has_seen_master = t->has_seen_master || epoch_is_current(e, at.now_ns);
	distrust_report(e, former_jump_ms);
	return unix_ms;
}

void epoch_clock_tell(struct engine *e, struct engine_time at, struct codec_gossip *g)
{
	g->wall_jump_ms = at.wall_unix_ms - epoch_clock_read(e, at);
	if (g->wall_jump_ms > 0)
		g->wall_distrust_ms = (e->clock_trust.until_ns - at.now_ns) / NS_PER_MS;
}

void epoch_clock_heard(struct engine *e, struct engine_time at, struct engine_peer *p)
{
	const struct codec_gossip *g = &p->gossip;
	int64_t former_jump_ms;

	(void)epoch_clock_read(e, at);
	p->wall_unix_ms = g->wall_unix_ms;
	if (g->wall_jump_ms <= 0 || g->wall_jump_ms >= g->wall_unix_ms || g->wall_distrust_ms <= 0)
		return;
	p->wall_unix_ms -= g->wall_jump_ms;
	former_jump_ms = e->clock_trust.jump_ms;
	clock_trust_inherit(&e->clock_trust, p->wall_unix_ms,
			    time_earlier(g->wall_distrust_ms, CLOCK_DISTRUST_NS / NS_PER_MS) *
				    NS_PER_MS);
	distrust_report(e, former_jump_ms);
}
