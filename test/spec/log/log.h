/*
 * The replicated log: Multi-Paxos with a master's lease (docs/design.md, 3). This file is Promela.
 *
 * Each action is a condition, can_NAME, and an effect, NAME. Its comment names the function in
 * daemon/paxos that implements it. search.pml tries every order of the actions, and trace.pml
 * checks that a run of the real code takes only steps that the conditions allow.
 *
 * Messages are not variables. Once a request has been sent, any replica may act on it at any later
 * time, repeatedly or never, which covers loss, duplication, delay and reordering. An answer is
 * added to a set at the candidate or master, which may count any subset of the answers.
 *
 * Here, a grant is a follower's promise to support only one master for some time.
 *
 * Times are remaining times, and count down in true time. A grant of length L binds a follower for
 * at least L / (1 + drift), and the master counts on no more than that: lease_end() in
 * libchubby/base/time.c.
 *
 * The arguments are a replica r, a ballot b, a slot s, a value v, a time t and a set of replicas q.
 * Ballots and slots begin at 1. A ballot or value of 0 means "none".
 *
 * Each MISTAKE is false, unless a check plants that mistake.
 *
 * A driver defines REPLICAS (3 or 5), MAJORITY, CANDIDATES, BALLOTS and SLOTS; LAST_SLOT, above
 * which nothing has been proposed; the types BALLOT, SLOT, VALUE and TIME; and the qualifier STATE.
 */
#include "../common/spec.h"

/* What a replica stores. */
typedef Storage {
	BALLOT promised;
	BALLOT vote[SLOTS + 1]; /* the last ballot in which it has accepted the slot's value */
	SLOT learned;           /* the watermark: it knows the chosen values up to this slot */
}

typedef Replica {
	Storage written; /* in memory, and on its way to the disk */
	Storage durable; /* what a restart finds */
	TIME bound;      /* for so long, it supports only the owner of its promise */
	BALLOT granted;  /* the ballot that it has granted this time to; 0 after a restart */

	/* As a candidate */
	BALLOT stands;
	byte promising, promisers; /* those that have promised, and those that have answered */
	Storage report[REPLICAS];  /* the votes and the watermark in each promise */

	/* As a master */
	BALLOT leads;
	BALLOT reported[SLOTS + 1];                   /* the highest vote in the counted promises */
	SLOT recovered;                               /* earlier masters chose no later slot */
	byte accepting[SLOTS + 1], voters[SLOTS + 1]; /* like `promising` and `promisers` */
	TIME covered[REPLICAS];                       /* how long it may count on a follower */
}

/* The requests that a ballot's owner has sent: PREPARE, then HEARTBEAT and ACCEPT. */
typedef Ballot {
	bool prepared, elected;
	VALUE proposed[SLOTS + 1];
}

STATE Replica replica[REPLICAS];
STATE Ballot ballot[BALLOTS + 1];
STATE VALUE chosen[SLOTS + 1]; /* the first value that any master has declared chosen */
hidden int i, j;

#define R replica[r]
#define B ballot[b]
#define owner(b) (((b) - 1) % CANDIDATES)
#define OWNER replica[owner(b)]

#define only(r) (1 << (r))
#define has(q, r) (((q) & only(r)) != 0)
#define is_subset(q, all) (((q) & ~(all)) == 0)
/* The number of replicas x for which f(a, x) holds. */
#if REPLICAS == 3
#define count(f, a) (f(a, 0) + f(a, 1) + f(a, 2))
#else
#define count(f, a) (f(a, 0) + f(a, 1) + f(a, 2) + f(a, 3) + f(a, 4))
#endif
#define is_quorum(q) (count(has, q) >= MAJORITY - MISTAKE(quorum_too_small))

/* ---- elections ------------------------------------------------------------------------------ */

inline forget_report(m, x) {
	replica[m].promising = replica[m].promising & ~only(x);
	replica[m].report[x].learned = 0;
	for (j : 1 .. LAST_SLOT) { replica[m].report[x].vote[j] = 0 }
}

inline end_candidacy(r) {
	for (i : 0 .. REPLICAS - 1) { forget_report(r, i) }
	R.stands = 0; R.promisers = 0
}

/* acceptor_promise(): the promise reports the watermark, and the votes above it. A master steps
 * down first. lease_bar_ns() lets only the owner of the last promise raise it during a lease. */
#define may_raise(r, b) (b > R.written.promised && R.leads == 0 && \
	(R.bound == 0 || owner(b) == owner(R.written.promised)))
#define can_promise(r, b) (B.prepared && r != owner(b) && may_raise(r, b))
inline promise(r, b) {
	end_candidacy(r);
	R.written.promised = b;
	if :: r == owner(b) -> R.stands = b :: else fi;
	if
	:: OWNER.stands == b ->
		OWNER.promising = OWNER.promising | only(r);
		OWNER.report[r].learned = R.written.learned;
		for (j : R.written.learned + 1 .. LAST_SLOT) {
			OWNER.report[r].vote[j] = R.written.vote[j]
		}
	:: else
	fi
}

/* election_prepare(): a candidate promises its own ballot. */
#define can_stand(r, b) (r == owner(b) && may_raise(r, b))
inline stand(r, b) { promise(r, b) }

/* acceptor_send_promise(): output_release_held() sends the answer once the promise is durable. */
#define can_answer_promise(r, b) (b <= R.durable.promised || \
	(MISTAKE(promise_before_sync) && b <= R.written.promised))
inline answer_promise(r, b) {
	if
	:: OWNER.stands == b && has(OWNER.promising, r) ->
		OWNER.promisers = OWNER.promisers | only(r)
	:: else
	fi
}

/* election_resend(): a ballot is durable before it is sent, so that it is never used twice. */
#define can_prepare(r, b) (r == owner(b) && b <= R.durable.promised)
inline prepare(r, b) { B.prepared = true; answer_promise(r, b) }

/* election_win(): the candidate counts the promises of q, and has caught up with each of them. */
#define is_ahead(q, x) (has(q, x) && R.report[x].learned > R.written.learned)
#define can_elect(r, b, q) (R.stands == b && has(q, r) && is_subset(q, R.promisers) && \
	is_quorum(q) && (count(is_ahead, q) == 0 || MISTAKE(watermarks_ignored)))
inline elect(r, b, q) {
	R.leads = b; B.elected = true; R.recovered = R.written.learned;
	for (j : R.written.learned + 1 .. LAST_SLOT) {
		for (i : 0 .. REPLICAS - 1) {
			if
			:: has(q, i) && R.report[i].vote[j] > R.reported[j] &&
			   !MISTAKE(votes_ignored) &&
			   !(R.report[i].vote[j] < R.reported[j - 1] &&
			     MISTAKE(older_votes_ignored)) ->
				R.reported[j] = R.report[i].vote[j];
				if
				:: R.recovered > R.written.learned && MISTAKE(read_after_first_slot)
				:: else -> R.recovered = j
				fi
			:: else
			fi
		}
	}
	end_candidacy(r)
}

/* leave_mastership(), or a crash: a master may give up its ballot and its lease at any time. */
#define can_step_down(r) (R.leads != 0)
inline step_down(r) {
	R.leads = 0; R.recovered = 0;
	for (i : 0 .. REPLICAS - 1) { R.covered[i] = 0 }
	for (j : 1 .. LAST_SLOT) { R.reported[j] = 0; R.accepting[j] = 0; R.voters[j] = 0 }
}

/* ---- replication ---------------------------------------------------------------------------- */

#define is_open(b, s) (OWNER.leads == b && s > OWNER.written.learned)

/* acceptor_on_accept(): for a slot that it has learned, a replica answers without a new vote. */
#define can_accept(r, b, s, v) (v != 0 && v == B.proposed[s] && (b == R.written.promised || \
	(MISTAKE(promise_ignored) && b < R.written.promised)))
inline accept(r, b, s) {
	if :: s > R.written.learned -> R.written.vote[s] = b :: else fi;
	if :: is_open(b, s) -> OWNER.accepting[s] = OWNER.accepting[s] | only(r) :: else fi
}

/* acceptor_answer(), and proposer_own_durable() for the master's own vote. */
#define is_stored(storage, b, s) (b <= storage.vote[s] || s <= storage.learned)
#define can_answer_accept(r, b, s) ((!is_open(b, s) || has(OWNER.accepting[s], r)) && \
	(is_stored(R.durable, b, s) || (MISTAKE(accept_before_sync) && is_stored(R.written, b, s))))
inline answer_accept(r, b, s) {
	if :: is_open(b, s) -> OWNER.voters[s] = OWNER.voters[s] | only(r) :: else fi
}

/* proposer_propose(): a new value, where no promise has reported a vote. */
#define is_unused(r, b, s) (r == owner(b) && is_open(b, s) && B.proposed[s] == 0)
#define can_propose(r, b, s) (is_unused(r, b, s) && R.reported[s] == 0)
inline propose(r, b, s, v) { B.proposed[s] = v; R.reported[s] = 0; accept(r, b, s) }

/* proposer_recover_one(): the value of ballot c, which is the highest reported vote. The code may
 * also know of a higher one, from an incomplete promise. */
#define can_recover(r, b, s, v, c) (is_unused(r, b, s) && R.reported[s] <= c && c < b && \
	v != 0 && v == ballot[c].proposed[s])
inline recover(r, b, s, v) { propose(r, b, s, v) }

/* recall_accept(): a replica whose last write may be torn copies votes from its peers. */
#define can_recall(r, b, s, v) (v != 0 && v == B.proposed[s] && s > R.written.learned && \
	R.written.vote[s] < b && b <= R.written.promised)
inline recall(r, b, s) { R.written.vote[s] = b }

/* learner_choose_covered() and learner_take(): a replica learns the next chosen value. How it
 * finds that value is not specified, so only the trace check tests those functions. */
#define can_learn(r, s, v) (s == R.written.learned + 1 && v != 0 && v == chosen[s])
inline learn(r, s) { R.written.learned = s; R.reported[s] = 0; R.accepting[s] = 0; R.voters[s] = 0 }

/* proposer_advance(): the master counts the answers of q. */
#define can_choose(r, b, s, v, q) (R.leads == b && s == R.written.learned + 1 && \
	v == B.proposed[s] && is_subset(q, R.voters[s]) && is_quorum(q))
inline choose(r, s, v) {
	/* Two masters never choose different values for one slot. */
	invariant(agreement, chosen[s] == 0 || chosen[s] == v);
	chosen[s] = v;
	learn(r, s)
}

/* ---- the master's lease --------------------------------------------------------------------- */

/* lease_grant(): for each HEARTBEAT or ACCEPT, even if its sender has stepped down since. */
#define can_grant(r, b) (B.elected && r != owner(b) && b == R.written.promised)
inline grant(r, b, t) { R.granted = b; R.bound = larger(R.bound, t) }

/* acceptor_answer(): lease_acknowledged() then counts on the follower for at most this long. */
#define can_answer_grant(r, b) (b <= R.durable.promised)
inline answer_grant(r, b) {
	if :: OWNER.leads == b && R.granted == b -> OWNER.covered[r] = R.bound :: else fi
}

/* acceptor_on_release(): in a handover, lead_release() frees the followers after stepping down. */
#define can_release(r, b) ((R.bound == 0 || R.granted == b) && \
	(OWNER.leads != b || MISTAKE(release_while_serving)))
inline release(r) { R.bound = 0; R.granted = 0 }

/* lease_computed() and engine_serves() in daemon/engine. The master itself is one of the majority.
 * The code also waits for its epoch entry, which follows the recovered slots. */
#define covers(m, x) (replica[m].covered[x] > 0)
#define has_lease(m) (replica[m].leads != 0 && 1 + count(covers, m) >= MAJORITY)
#define serves_from(m, s) \
	((has_lease(m) || (MISTAKE(read_without_lease) && replica[m].leads != 0)) && \
	(s >= replica[m].recovered || MISTAKE(read_before_recovery)))

/* reply_now() in daemon/engine: an answer from the state after slot s. It has no effect. */
#define can_read(r, s) (s <= R.written.learned && serves_from(r, s))

/* The time t passes, except on the clock of the replica `stopped`. */
inline tick(t, stopped) {
	for (i : 0 .. REPLICAS - 1) {
		if
		:: i != stopped ->
			replica[i].bound = larger(replica[i].bound - t, 0);
			if :: replica[i].bound == 0 -> replica[i].granted = 0 :: else fi;
			for (j : 0 .. REPLICAS - 1) {
				replica[i].covered[j] = larger(replica[i].covered[j] - t, 0)
			}
		:: else
		fi
	}
}

/* ---- disks and restarts --------------------------------------------------------------------- */

/* paxos_persisted(): writes become durable. The code syncs them in order. The specification
 * requires only that a vote is not durable before its promise. */
#define can_sync_promise(r, b) (R.durable.promised < b && b <= R.written.promised)
inline sync_promise(r, b) { R.durable.promised = b }

#define can_sync_vote(r, b, s) (R.durable.vote[s] < b && b <= R.written.vote[s] && \
	b <= R.durable.promised && B.proposed[s] != 0)
inline sync_vote(r, b, s) { R.durable.vote[s] = b }

#define can_sync_learned(r, s) (R.durable.learned < s && s <= R.written.learned)
inline sync_learned(r, s) {
	for (j : R.durable.learned + 1 .. s) { R.written.vote[j] = 0; R.durable.vote[j] = 0 }
	R.durable.learned = s
}

/* paxos_new() after a snapshot of the state up to slot s was installed. */
#define can_install(r, s) (R.leads == 0 && s > R.written.learned && chosen[s] != 0)
inline install(r, s) { R.written.learned = s; sync_learned(r, s) }

/* paxos_new(): a restart loses what was not durable, and the answers that had not been sent. The
 * replica then waits for the time t, which restart_wait_follow() keeps above all of its grants. */
#define outlasts(t, m) (replica[m].covered[r] > t)
#define can_restart(r, t) (R.leads == 0 && (count(outlasts, t) == 0 || MISTAKE(no_restart_wait)))
inline restart(r, t) {
	end_candidacy(r);
	R.written.promised = R.durable.promised; R.written.learned = R.durable.learned;
	for (j : 1 .. LAST_SLOT) { R.written.vote[j] = R.durable.vote[j] }
	R.bound = t; R.granted = 0;
	for (i : 0 .. REPLICAS - 1) {
		if
		:: replica[i].stands > R.durable.promised && !has(replica[i].promisers, r) ->
			forget_report(i, r)
		:: else
		fi;
		for (j : 1 .. LAST_SLOT) {
			replica[i].accepting[j] = replica[i].accepting[j] &
				(replica[i].voters[j] | ~only(r))
		}
	}
}

/* ---- invariants, besides agreement in choose() ---------------------------------------------- */

inline invariants() {
	for (i : 0 .. REPLICAS - 1) {
		/* No two replicas have a master's lease at the same moment. */
		for (j : i + 1 .. REPLICAS - 1) {
			invariant(one_master, !(has_lease(i) && has_lease(j)))
		}
		/* A master that may answer reads has learned every chosen value. */
		j = replica[i].written.learned;
		invariant(fresh_reads, !serves_from(i, j) || j == SLOTS || chosen[j + 1] == 0)
	}
}
