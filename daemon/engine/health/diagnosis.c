#include "engine/health/diagnosis.h"

#include <stdarg.h>
#include <stdio.h>

/* A commit may take this time, and so many write times and round trips. */
#define COMMIT_NS (2 * NS_PER_S)
#define COMMIT_STEPS 3
/* Likewise an election, which also waits for leases to expire. */
#define ELECTION_NS (2 * NS_PER_S)
#define ELECTION_STEPS 12
#define ELECTION_LEASES 3
/* Slower disks do not excuse longer waits: clients have given up by then. */
#define WRITE_EXCUSED_NS (4 * NS_PER_S)
/* A slot that waits so soon after a stuck one is reported early. A client that retries a write
 * which no master can commit stops each new master a moment after its election. */
#define RELAPSE_NS (5 * NS_PER_S)
/* Time for which the report of a silent peer counts. A lost large message blocks its connection,
 * and the gossip behind it, until the connection is replaced. */
#define REPORT_COUNTS_NS (15 * NS_PER_S)
/* This many failed masters are a series. It ends when one master has worked for this time and
 * two leases, in which its followers would have missed it. */
#define SERIES_FAILURES 2u
#define STEADY_NS (1 * NS_PER_S)

static uint32_t quorum_of(const struct diagnosis_facts *f)
{
	return f->voter_count / 2 + 1;
}

static uint32_t participant_count(const struct diagnosis_facts *f)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < f->voter_count; i++)
		count += f->voters[i].participates;
	return count;
}

bool diagnosis_has_quorum(const struct diagnosis_facts *f)
{
	return participant_count(f) >= quorum_of(f);
}

static bool disk_is_slower(const struct diagnosis_voter *a, const struct diagnosis_voter *b)
{
	if (a->health.disk_hung != b->health.disk_hung)
		return a->health.disk_hung;
	return a->health.disk_ns > b->health.disk_ns;
}

/* Returns the voter whose disk completes the fastest quorum; NULL: there is no quorum. */
static const struct diagnosis_voter *deciding_disk(const struct diagnosis_facts *f)
{
	const struct diagnosis_voter *found = NULL;

	for (uint32_t i = 0; i < f->voter_count; i++) {
		const struct diagnosis_voter *v = &f->voters[i];
		uint32_t as_fast = 0;

		for (uint32_t k = 0; k < f->voter_count; k++)
			as_fast += f->voters[k].participates && !disk_is_slower(&f->voters[k], v);
		if (v->participates && as_fast >= quorum_of(f) &&
		    (found == NULL || disk_is_slower(found, v)))
			found = v;
	}
	return found;
}

/* Returns the time of one write and one round trip. A disk may be NULL. */
static int64_t step_ns(const struct diagnosis_facts *f, const struct diagnosis_voter *disk)
{
	return f->round_trip_ns +
	       (disk != NULL ? time_earlier(disk->health.disk_ns, WRITE_EXCUSED_NS) : 0);
}

int64_t diagnosis_election_ns(const struct diagnosis_facts *f)
{
	const struct diagnosis_voter *slowest = NULL;

	for (uint32_t i = 0; i < f->voter_count; i++) {
		const struct diagnosis_voter *v = &f->voters[i];

		if (v->participates && !v->health.disk_hung &&
		    (slowest == NULL || disk_is_slower(v, slowest)))
			slowest = v;
	}
	return ELECTION_NS + ELECTION_LEASES * f->lease_ns + ELECTION_STEPS * step_ns(f, slowest);
}

/* Returns the proposer with the largest slot that waits; NULL: none waits. The slot of a replica
 * that is behind does not count, since the cell has continued without it. */
static const struct diagnosis_voter *waiting_proposer(const struct diagnosis_memory *memory,
						      const struct diagnosis_facts *f)
{
	const struct diagnosis_voter *found = NULL;

	for (uint32_t i = 0; i < f->voter_count; i++) {
		const struct diagnosis_voter *v = &f->voters[i];

		if (v->health.waited_ns > 0 && v->chosen >= f->chosen &&
		    v->silent_ns < REPORT_COUNTS_NS &&
		    (found == NULL || v->health.waiting_bytes > found->health.waiting_bytes))
			found = v;
	}
	if (found == NULL && memory->stuck.replica.n != 0 && memory->stuck.chosen >= f->chosen)
		return &memory->stuck;
	return found;
}

/* ---- the cause ------------------------------------------------------------------------------ */

__attribute__((format(printf, 4, 5))) static void blame(struct diagnosis *d,
							enum wire_stall_cause cause,
							struct replica_id suspect,
							const char *format, ...)
{
	va_list arguments;

	d->cause = cause;
	d->suspect = suspect;
	va_start(arguments, format);
	(void)vsnprintf(d->message, sizeof(d->message), format, arguments);
	va_end(arguments);
}

struct replica_names {
	struct replica_id first;
	char text[MEMBERS_MAX * sizeof(", replica 4294967295")];
};

static bool is_missing(const struct diagnosis_voter *v)
{
	return !v->participates;
}

static bool hangs(const struct diagnosis_voter *v)
{
	return v->participates && v->health.disk_hung;
}

static bool is_too_far(const struct diagnosis_voter *v)
{
	return v->participates && v->health.too_far;
}

static struct replica_names names_of(const struct diagnosis_facts *f,
				     bool (*matches)(const struct diagnosis_voter *v))
{
	struct replica_names names = {0};
	size_t size = 0;

	for (uint32_t i = 0; i < f->voter_count; i++) {
		if (!matches(&f->voters[i]))
			continue;
		if (size == 0)
			names.first = f->voters[i].replica;
		size += (size_t)snprintf(names.text + size, sizeof(names.text) - size,
					 "%sreplica %u", size > 0 ? ", " : "",
					 f->voters[i].replica.n);
	}
	return names;
}

/* Returns whether small messages of a quorum have arrived during the wait. */
static bool quorum_was_heard(const struct diagnosis_facts *f, int64_t lasted_ns)
{
	const int64_t within_ns = time_earlier(lasted_ns - NS_PER_S, REPORT_COUNTS_NS);
	uint32_t heard = 0;

	for (uint32_t i = 0; i < f->voter_count; i++)
		heard += f->voters[i].participates || f->voters[i].silent_ns < within_ns;
	return heard >= quorum_of(f);
}

static void blame_proposer(struct diagnosis *d, const struct diagnosis_voter *p)
{
	if (p->health.congested)
		blame(d, WIRE_STALL_LINK_SATURATED, p->replica,
		      "the link from replica %u to replica %u appears to be saturated",
		      p->replica.n, p->health.awaited.n);
	else if (p->health.waiting_bytes >= DIAGNOSIS_LARGE_BYTES)
		blame(d, WIRE_STALL_LARGE_MESSAGES, p->replica,
		      "large messages (%llu bytes) from replica %u do not arrive at replica %u: "
		      "the MTU is wrong, or the link is saturated",
		      (unsigned long long)p->health.waiting_bytes, p->replica.n,
		      p->health.awaited.n);
	else
		blame(d, WIRE_STALL_UNKNOWN, p->replica,
		      "replica %u does not acknowledge the log entries of replica %u",
		      p->health.awaited.n, p->replica.n);
}

static void find_cause(const struct diagnosis_memory *memory, const struct diagnosis_facts *f,
		       struct diagnosis *d)
{
	const struct diagnosis_voter *disk = deciding_disk(f),
				     *proposer = waiting_proposer(memory, f);
	const struct replica_names missing = names_of(f, is_missing), far = names_of(f, is_too_far);
	const bool is_large = proposer != NULL &&
			      proposer->health.waiting_bytes >= DIAGNOSIS_LARGE_BYTES;
	const int64_t disk_ns = disk != NULL ? disk->health.disk_ns : 0;

	if (is_large && disk_ns < WRITE_EXCUSED_NS && quorum_was_heard(f, d->lasted_ns)) {
		blame_proposer(d, proposer);
		return;
	}
	/* Without a quorum there is no suspect: this replica may be the partitioned one. */
	if (disk == NULL)
		blame(d, WIRE_STALL_NO_QUORUM, (struct replica_id){0},
		      "no quorum: %u of %u voters are reachable and participate; missing: %s",
		      participant_count(f), f->voter_count, missing.text);
	else if (far.first.n != 0 && !f->has_master)
		blame(d, WIRE_STALL_DISTANCE, far.first,
		      "the distance to a quorum is too long for the master's lease at %s",
		      far.text);
	else if (memory->no_quorum_ns >= memory->waiting_since_ns &&
		 f->now_ns - memory->no_quorum_ns < diagnosis_election_ns(f))
		blame(d, WIRE_STALL_NO_QUORUM, (struct replica_id){0},
		      "there was no quorum until a moment ago");
	else if (disk_ns >= WIRE_DISK_SLOW_NS)
		blame(d, WIRE_STALL_DISK_SLOW, disk->replica,
		      "slow disk at replica %u: a write takes %lld ms", disk->replica.n,
		      (long long)(disk_ns / NS_PER_MS));
	else if (proposer != NULL)
		blame_proposer(d, proposer);
	else
		blame(d, WIRE_STALL_UNKNOWN, (struct replica_id){0},
		      "elections do not finish, although a quorum is reachable");
}

/* ---- the wait ------------------------------------------------------------------------------- */

/* Returns how long the cell has been waiting for a slot or a master. */
static int64_t wait_update(struct diagnosis_memory *memory, const struct diagnosis_facts *f,
			   const struct diagnosis_voter *proposer)
{
	if (f->chosen > memory->chosen || memory->chosen_ns == 0) {
		memory->chosen_ns = f->now_ns;
		memory->waiting_since_ns = 0;
	}
	memory->chosen = f->chosen;
	if (proposer == NULL && f->has_master) {
		memory->waiting_since_ns = 0;
		return 0;
	}
	if (memory->waiting_since_ns == 0)
		memory->waiting_since_ns =
			f->now_ns - time_earlier(proposer != NULL ? proposer->health.waited_ns : 0,
						 f->now_ns - memory->chosen_ns);
	return f->now_ns - memory->waiting_since_ns;
}

static bool is_within(int64_t age_ns, int64_t span_ns)
{
	return age_ns > 0 && age_ns <= span_ns;
}

/* Returns the master that failed last in a series of failures; NULL: there is no series. One more
 * failure resumes a series that has just ended. */
static const struct diagnosis_voter *series_update(struct diagnosis_memory *memory,
						   const struct diagnosis_facts *f, bool waits)
{
	const struct diagnosis_voter *last = NULL;
	uint32_t failures = 0;

	/* A master can fail before this replica has learned its epoch. */
	if (waits || f->epoch.n != memory->epoch.n || !replica_equal(f->leader, memory->leader))
		memory->disturbed_ns = f->now_ns;
	memory->epoch = f->epoch;
	memory->leader = f->leader;
	if (memory->steady_ns == 0 ||
	    f->now_ns - memory->disturbed_ns >= STEADY_NS + 2 * f->lease_ns)
		memory->steady_ns = f->now_ns;
	for (uint32_t i = 0; i < f->voter_count; i++) {
		const struct diagnosis_voter *v = &f->voters[i];
		const int64_t within_ns = f->now_ns - memory->steady_ns - v->silent_ns;
		const struct codec_health *h = &v->health;

		failures += is_within(h->failed_ago_ns, within_ns + RELAPSE_NS);
		failures += is_within(h->failed_before_ago_ns, within_ns + RELAPSE_NS);
		if (is_within(h->failed_ago_ns, within_ns) &&
		    (last == NULL || h->failed_ago_ns < last->health.failed_ago_ns))
			last = v;
	}
	return failures >= SERIES_FAILURES ? last : NULL;
}

/* Returns whether a slot was stuck a moment ago. A master may step down over a large slot before
 * the others count that slot as stuck. The proposer may be NULL. */
static bool is_relapse(const struct diagnosis_memory *memory, const struct diagnosis_facts *f,
		       const struct diagnosis_voter *proposer)
{
	const bool is_large = proposer != NULL &&
			      proposer->health.waiting_bytes >= DIAGNOSIS_LARGE_BYTES;

	for (uint32_t i = 0; is_large && i < f->voter_count; i++) {
		if (is_within(f->voters[i].health.failed_ago_ns,
			      RELAPSE_NS - f->voters[i].silent_ns))
			return true;
	}
	return memory->stuck_ns != 0 && f->now_ns - memory->stuck_ns < RELAPSE_NS;
}

void diagnose(struct diagnosis_memory *memory, const struct diagnosis_facts *f,
	      struct diagnosis *ret_diagnosis)
{
	const struct diagnosis_voter *disk = deciding_disk(f),
				     *proposer = waiting_proposer(memory, f);
	const bool relapses = is_relapse(memory, f, proposer);
	const int64_t waited_ns = wait_update(memory, f, proposer);
	const int64_t commit_ns = COMMIT_STEPS * step_ns(f, disk);
	const int64_t slot_ns = commit_ns + (relapses ? DIAGNOSIS_WAIT_TOLD_NS : COMMIT_NS);
	const struct diagnosis_voter *failed = series_update(memory, f, waited_ns > commit_ns);

	*ret_diagnosis = (struct diagnosis){0};
	if (disk == NULL)
		memory->no_quorum_ns = f->now_ns;
	if (disk != NULL && disk->health.disk_hung) {
		const struct replica_names hung = names_of(f, hangs);

		ret_diagnosis->lasted_ns = disk->health.disk_ns;
		blame(ret_diagnosis, WIRE_STALL_DISK_HUNG, hung.first, "hung disk at %s",
		      hung.text);
		return;
	}
	if (proposer != NULL && waited_ns >= commit_ns + COMMIT_NS) {
		memory->stuck_ns = f->now_ns;
		memory->stuck = *proposer;
	}
	if (failed != NULL && waited_ns < diagnosis_election_ns(f)) {
		ret_diagnosis->lasted_ns = f->now_ns - memory->steady_ns;
		blame_proposer(ret_diagnosis, failed);
	} else if (waited_ns >= (proposer != NULL ? slot_ns : diagnosis_election_ns(f))) {
		ret_diagnosis->lasted_ns = waited_ns;
		find_cause(memory, f, ret_diagnosis);
	}
}
