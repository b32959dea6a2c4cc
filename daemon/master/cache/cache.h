/*
 * The master's part of the clients' caches (Chubby section 2.7; docs/cache.md). The numbers of the
 * rules are those of test/model/cache.md, where each has the trace that goes wrong without it.
 *
 * The paper lets a change wait for the whole lease of a silent session. Here a session reads its
 * copies under a short cache lease, and the change waits only for that.
 *
 * Nothing here is replicated but struct cache_terms. Times are on the host's clock unless they say
 * otherwise: the session clock may stand still while a client's lease runs out.
 */
#ifndef CHUBBY_MASTER_CACHE_H
#define CHUBBY_MASTER_CACHE_H

#include "base/table.h"
#include "master/proposals/feeds.h"
#include "master/proposals/pacing.h"
#include "master/master.h"

#define CACHE_NAME_BITS (8u * CELL_CACHED_NAMES_BYTES)

struct inbound;
struct lease;
struct cache_note;
struct cache_change;

/* A path that has readers, or changes under way, or had both a moment ago. The empty path stands
 * for the rights of clients, on which every copy depends, and for new roots of znodes. */
struct cached_path {
	struct cache_note *readers; /* a list; their copies are valid */
	uint32_t users;             /* notes and changes that point here, and its rest */
	uint32_t changes;           /* that have arrived, and are not decided */
	uint32_t deletions;         /* those of them that delete its node */
	uint32_t prunes;            /* those deletions that require the node to be unused */
	/* Invalidations of this round whose readers had a cache lease, and have not answered; and
	 * when the last of these leases ends. */
	uint32_t unacked, round;
	int64_t unacked_until_ns;
	uint32_t woken;        /* readers that were woken for these changes */
	bool is_read;          /* its changes have found readers */
	int64_t rest_until_ns; /* not cachable before; 0: it is not in the list of resting paths */
	struct cached_path *prev, *next;
	UT_hash_handle hh;
	uint32_t size;
	uint8_t text[]; /* key */
};

/* A session's part. */
struct cache_reader {
	struct cache_note *copies;  /* owned; by path, the least recently asked first */
	struct cache_note *invalid; /* owned; not acknowledged, in the order of their numbers */
	uint32_t invalid_count;
	uint32_t waiting;      /* its entries that wait to be proposed */
	uint64_t blocked_pass; /* the pass over those in which one had to wait on */
	uint64_t round;        /* of its latest entry that had to wait */
	int64_t until_ns;      /* end of its cache lease */
	int64_t renew_ns;      /* on the session clock: from then on an answer extends it */
	bool wants_lease;      /* as its last KeepAlive said */
	bool is_announced;     /* its ENTRY_SESSION_CACHES is proposed */
	bool is_unconfirmed;   /* it may still read under a lease of a former master */
	bool is_ending;        /* an operator ends it: its lease is not extended */
	bool has_ended;        /* its client has given the cache up */
	uint64_t hits, misses;
	/* Until it acknowledges this invalidation it may have copies from before a rollback;
	 * 0: it has none. */
	uint64_t doubted_number;
};

struct master_cache {
	struct cached_path *paths;   /* owned; by text */
	struct cached_path *resting; /* a list; the first one ends its rest next */
	size_t path_bytes;           /* of the texts of all paths */
	uint32_t note_count;
	uint32_t *name_notes; /* owned; for each bit, the notes that need it; NULL: none yet */
	uint64_t last_invalidation;
	uint32_t invalidated; /* copies, since the last tick */

	struct cache_change *changes; /* owned; by the number of the proposal */
	struct cache_change *waiting; /* a list of those that are not proposed, by their rounds */
	uint32_t waiting_count;       /* without those that `pacing` counts, as the next one */
	size_t waiting_bytes;
	struct pacing pacing;
	struct feeds feeds;
	int64_t pass_ns; /* when some of them may go on */
	uint64_t pass;

	bool former_unknown;     /* a rollback may have removed cache leases from the log */
	int64_t former_until_ns; /* leases of former masters may run until then; 0: they are over */
	uint32_t unconfirmed;    /* sessions that may have such leases */
	int64_t leases_until_ns; /* end of the last lease of this master */
	int64_t review_ns;       /* when the terms in the log are compared with what is needed */
	/* The sessions after this one are still to hear that the log allows leases. */
	struct session_id woken_until;
	bool wakes;
	bool is_leaving;  /* the mastership is about to be handed over */
	bool lease_asked; /* since the last review, as the next one */
	uint8_t names_asked[CELL_CACHED_NAMES_BYTES];
	bool is_proposed; /* these terms are on their way into the log: */
	int64_t proposed_lease_ns;
	uint8_t proposed_names[CELL_CACHED_NAMES_BYTES];

	uint64_t leases_given, changes_waited; /* since the start of the replica */
};

/* ---- readers.c: which session may have a copy of which path; invalidations */
/* Return whether the caller may keep the answer about a node, or about a path without one. If so,
 * it is a reader of the path from now on. */
bool cache_offer_node(struct master *m, const struct inbound *in, const struct node *n);
bool cache_offer_absence(struct master *m, const struct inbound *in, struct bytes path);
struct cached_path *cached_path_find(const struct master_cache *cache, struct bytes path);
/* Notes a change of the path, which is not cachable until cached_path_changed(). */
struct cached_path *cached_path_will_change(struct master *m, const struct moment *at,
					    struct bytes path);
/* Invalidates its copies, up to a batch between two ticks. Returns false if readers are left. */
bool cached_path_invalidate(struct master *m, const struct moment *at, struct cached_path *p);
void cached_path_changed(struct master *m, const struct moment *at, struct cached_path *p);
/* Returns until when a client may read a copy that is invalid; 0: none has one. */
int64_t cached_path_read_until(const struct cached_path *p);
void cache_acknowledged(struct master *m, struct lease *l, uint64_t number);
/* Adds the invalidations that are not acknowledged to the answer to a KeepAlive. */
void cache_invalidations_add(struct master *m, const struct lease *l, struct reply *r);
uint32_t cache_copy_count(const struct master_cache *cache, const struct lease *l);
/* Frees the notes of a session that reads no more. Returns their number. */
uint32_t cache_notes_free(struct master *m, struct lease *l);
void cache_rests_end(struct master *m, int64_t now_ns);

/* ---- leases.c: which session may read its copies, and until when */
void cache_init(struct master *m);
/* Takes what a KeepAlive says about the cache. */
void cache_keepalive_heard(struct master *m, const struct inbound *in);
/* Returns when the cache needs an answer to the session's KeepAlive, on the session clock. */
int64_t cache_answer_time(const struct master *m, const struct moment *at, const struct lease *l);
/* Adds the invalidations and the cache lease to that answer. */
void cache_answer(struct master *m, const struct moment *at, struct lease *l, struct reply *r);
/* Answers the session's KeepAlive in the next tick, if one is held. */
void cache_wake(struct master *m, struct lease *l);
/* Does so if the session has waited for the log to allow it a cache lease. */
void cache_lease_allowed(struct master *m, struct lease *l);
/* Takes an entry of this mastership that was applied, or refused by the log. */
void cache_decided(struct master *m, const struct moment *at, const struct entry *e);
void cache_begin(struct master *m, const struct moment *at);
void cache_end(struct master *m, const struct moment *at);
void cache_tick(struct master *m, const struct moment *at);
int64_t cache_next_tick(const struct master *m);

/* ---- terms.c: what the log says about all that, for the next master */
/* Return whether the log allows cache leases, or cached names in the directory of that bit. */
bool terms_allow_leases(const struct master *m);
bool terms_allow_names(const struct master *m, uint32_t bit);
/* Ask the log to allow that. */
void terms_ask_leases(struct master *m, const struct moment *at);
void terms_ask_names(struct master *m, const struct moment *at, uint32_t bit);
void terms_decided(struct master *m, const struct moment *at);
/* Wakes a batch of the sessions that have waited for the log to allow leases. */
void terms_wake_some(struct master *m);
/* Takes out of the log what no client needs any more. */
void terms_review(struct master *m, const struct moment *at);
/* Return whether a client may still read under a lease of a former master: anything, or names in
 * that directory. */
bool former_leases_run(const struct master_cache *cache);
bool former_leases_cover_names(const struct master *m, struct bytes directory);
/* Note that a session from before this mastership may have such a lease, and that it has none. */
void former_lease_expect(struct master_cache *cache, struct lease *l, const struct session *s);
void former_lease_over(struct master *m, struct lease *l);
/* Ends the wait for former leases, if their time is over or all sessions have given them up. */
void former_leases_check(struct master *m, int64_t now_ns);

#endif
