/*
 * How long log writes take, here and at the other voters.
 *
 * Every timeout that waits for a disk includes a multiple of these times. An unfinished write
 * counts with its age, so a timeout keeps receding while the disk that it waits for is the cause
 * of the delay. A disk is too slow to lead only in comparison with the others: when all disks are
 * slow, a new master would not be faster.
 */
#include "paxos_internal.h"

/* A write may cost five syncs, behind another write and a checkpoint. A disk is slower than
 * another one only if the difference is larger than that. */
#define SLOWER_FACTOR 8
/* Test writes keep a disk busy for a quarter of the time, but are at most this far apart. */
#define TEST_PAUSE_FACTOR 4
#define TEST_PAUSE_MAX_NS (8 * NS_PER_S)
/* A disk that takes longer is waited for only if no quorum can do without it. */
#define HUNG_NS (12 * NS_PER_S)
/* Upper bound of a write time, so that its multiples do not overflow. */
#define WRITE_MAX_NS (3600 * NS_PER_S)

/* Returns for how long the disk has worked on the oldest unfinished write; 0 if it is idle. */
static int64_t disk_busy_ns(const struct paxos *p, int64_t now_ns)
{
	const int64_t issued_ns = write_oldest_ns(p);

	return issued_ns == TIME_NEVER ? 0 : now_ns - time_later(issued_ns, p->disk.done_ns);
}

/* The estimate rises at once and falls slowly, since throttled disks are uneven. */
void disk_measure(struct paxos *p)
{
	struct disk *d = &p->disk;

	d->last_ns = disk_busy_ns(p, p->now_ns);
	d->usual_ns = time_later(d->last_ns, d->usual_ns - d->usual_ns / 4);
	d->done_ns = p->now_ns;
}

int64_t paxos_write_ns(const struct paxos *p, int64_t now_ns)
{
	return time_earlier(time_later(p->disk.usual_ns, disk_busy_ns(p, now_ns)), WRITE_MAX_NS);
}

void disk_reported(struct peer *peer, int64_t write_ns)
{
	peer->write_ns = time_earlier(time_later(write_ns, 0), WRITE_MAX_NS);
}

void paxos_set_peer_write(struct paxos *p, struct replica_id peer, int64_t write_ns,
			  int64_t quorum_write_ns)
{
	const uint32_t member = place_find(p, peer);

	if (member == MEMBER_NONE)
		return;
	disk_reported(&p->peers[member], write_ns);
	p->peers[member].quorum_write_ns = quorum_write_ns;
}

static int64_t disk_write_ns(const struct paxos *p, uint32_t member)
{
	return member == p->self ? paxos_write_ns(p, p->now_ns) : p->peers[member].write_ns;
}

/* Returns the write time of the fastest quorum among these members; TIME_NEVER: they are none. */
static int64_t disks_fastest_ns(const struct paxos *p, uint32_t members)
{
	int64_t times_ns[MEMBERS_MAX];

	for (uint32_t i = 0; i < p->places.count; i++)
		times_ns[i] = disk_write_ns(p, i);
	return membership_quorum_within(p, members, times_ns);
}

int64_t paxos_quorum_write_ns(const struct paxos *p)
{
	const int64_t write_ns = disks_fastest_ns(p, membership_active(p) | member_bit(p->self));

	return write_ns != TIME_NEVER ? write_ns : 0;
}

/* Returns the write time of the fastest quorum that this replica, or another voter, could lead. */
static int64_t disks_best_quorum_ns(const struct paxos *p)
{
	int64_t best_ns = paxos_quorum_write_ns(p);

	for (uint32_t i = 0; i < p->places.count; i++) {
		if ((membership_active(p) & member_bit(i)) != 0 && p->peers[i].quorum_write_ns > 0)
			best_ns = time_earlier(best_ns, p->peers[i].quorum_write_ns);
	}
	return best_ns;
}

int64_t disks_slowest_ns(const struct paxos *p, uint32_t answered)
{
	const uint32_t awaited = (membership_active(p) | member_bit(p->self)) & ~answered;
	int64_t slowest_ns = disks_best_quorum_ns(p);

	for (uint32_t i = 0; i < p->places.count; i++) {
		if ((awaited & member_bit(i)) != 0 && disk_write_ns(p, i) < HUNG_NS)
			slowest_ns = time_later(slowest_ns, disk_write_ns(p, i));
	}
	return slowest_ns;
}

bool storage_stalled(const struct paxos *p)
{
	const int64_t oldest_ns = write_oldest_ns(p);

	if (oldest_ns == TIME_NEVER || p->now_ns - oldest_ns <= p->config.stall_ns)
		return false;

	const int64_t others_ns = disks_fastest_ns(p, membership_active(p));
	/* The others begin their test writes, and report them, a round trip later. A peer that has
	 * just returned has not measured its disk yet. */
	return others_ns != TIME_NEVER &&
	       time_earlier(disk_busy_ns(p, p->now_ns), p->now_ns - p->peer_returned_ns) >
		       SLOWER_FACTOR * others_ns + 2 * p->round_trip_ns +
			       4 * p->config.heartbeat_ns;
}

/* An idle follower does not write, so its write time may be out of date. That matters when the
 * master compares its own slow disk with it, and when it says that this disk is slow. */
void disk_test_if_suspect(struct paxos *p, int64_t master_write_ns)
{
	const int64_t slow_ns = p->config.stall_ns / 4;
	const int64_t pause_ns = time_earlier(TEST_PAUSE_FACTOR * p->disk.last_ns,
					      TEST_PAUSE_MAX_NS);

	if (time_later(master_write_ns, p->disk.usual_ns) > slow_ns && p->sealed == p->persisted &&
	    p->now_ns - p->written_ns >= time_later(slow_ns, pause_ns))
		(void)write_touch(p);
}
