/*
 * Detects clients that have seen a history that the cell has lost, because all its disks were
 * rolled back. test/model/rollback.c checks the rule.
 *
 * Epochs and slots repeat after a rollback, and revisions skip ahead, so none of them shows it. But
 * the new history begins with an election, and the state keeps a unique mark of each election
 * (struct lineage_mark). Every answer carries a bookmark: the applied slot and the newest mark. A
 * client presents its latest bookmark when it attaches, and the cell must have that mark there.
 *
 *   lost history   mark A .... 40 ... 47 ... mark B ... 60
 *   this history   mark A .... 40  mark C ................. 75
 *
 * Here (40, A) is accepted, and (47, A) and (60, B) are not. Such a client is told that its session
 * has expired, which voids its cache, locks, handles, watches and request numbers together. The
 * master does not end the session: its lease runs out. In a cell that does not raise its revisions,
 * the number may even belong to another client by now.
 *
 * Clients that send no bookmark are judged by their epoch and their locks, which prove less.
 */
#include "master/master_internal.h"

void master_set_bookmark(struct master *m, struct wire_bookmark bookmark)
{
	m->bookmark = bookmark;
}

struct client_past client_past_of(const struct request *keepalive)
{
	return (struct client_past){
		.bookmark = keepalive->keep_alive.bookmark,
		.epoch = keepalive->epoch,
		.is_attaching = keepalive->cell_id.size > 0,
		.has_used_cache = keepalive->keep_alive.cache_hits > 0 ||
				  keepalive->keep_alive.acked_invalidation_count > 0,
	};
}

/* Without its lease this master may have been replaced, and clients may rightly be ahead of it. */
static bool is_current(const struct master *m, const struct moment *at)
{
	return m->serving && at->now_ns < at->lease_until_ns;
}

static bool bookmark_is_lost(const struct master *m, const struct client_past *past)
{
	const struct wire_bookmark *b = &past->bookmark;
	struct lineage_mark own;

	if (b->slot.n == 0)
		return false;
	if (b->slot.n > m->bookmark.slot.n)
		return true;
	own = lineage_mark_at(cell_meta(m->cell)->lineage, b->slot);
	if (own.slot.n != 0)
		return own.checksum != b->mark;
	/* The bookmark is older than all marks. A client that was away for so long cannot be
	 * trusted. Others have been served by masters of an older version meanwhile. */
	return past->epoch.n != 0 && past->epoch.n + LINEAGE_MARKS_MAX / 2 < m->epoch.n;
}

static bool holds_lost_grant(const struct master *m, const struct request *r)
{
	for (uint32_t i = 0; i < r->keep_alive.held_count; i++) {
		const uint64_t revision = r->keep_alive.held[i].revision;

		if (revision > cell_meta(m->cell)->revision.n ||
		    changes_skipped(&m->changes, revision))
			return true;
	}
	return false;
}

/* Returns whether the client names this epoch although this master has never answered its session.
 * It has the number from the lost history, or from FindMaster. libchubby, which is the library with
 * a cache, does not take it from there. */
static bool knows_epoch_early(const struct master *m, const struct lease *l,
			      const struct client_past *past)
{
	return l != NULL && !l->created_here && !l->has_returned && past->is_attaching &&
	       past->bookmark.slot.n == 0 && past->epoch.n == m->epoch.n;
}

bool rollback_admits(struct master *m, const struct inbound *in)
{
	const struct client_past past = in->past != NULL ? *in->past : client_past_of(in->r);
	const bool is_early = knows_epoch_early(m, in->lease, &past);
	/* Programs without a library may take the epoch from a follower's answer to FindMaster,
	 * which can be too high by one: see master_epoch(). */
	const uint64_t latest_epoch = m->epoch.n + (in->stream.n == 0 || !past.is_attaching);

	if (past.epoch.n <= latest_epoch && !bookmark_is_lost(m, &past) &&
	    !(is_early && past.has_used_cache) &&
	    !(past.is_attaching && holds_lost_grant(m, in->r))) {
		if (is_early)
			in->lease->cache.doubted_number = ++m->cache.last_invalidation;
		return true;
	}
	if (is_current(m, in->at))
		reply_error(m, in->call, in->r->kind, ERROR_SESSION_EXPIRED,
			    "the cell was rolled back, and has lost changes that this session saw");
	else
		reply_error(m, in->call, in->r->kind, ERROR_NOT_MASTER, NULL);
	return false;
}

/* Clients ignore a master of a lower epoch than they know, and would not learn of the rollback. So
 * the master answers with the client's own epoch, and then refuses its KeepAlive. */
struct reply rollback_invite(const struct master *m, const struct moment *at, struct epoch lost,
			     const struct reply *answer)
{
	struct reply invitation = *answer;

	if (is_current(m, at) && lost.n > invitation.epoch.n)
		invitation.epoch = lost;
	return invitation;
}
