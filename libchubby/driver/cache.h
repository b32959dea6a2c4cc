/*
 * The cache of a connection (Chubby section 2.7; chubby_cache(3)). The numbers of the rules are
 * those of test/model/cache.md.
 *
 *   copies.c         the store of copies
 *   cache_fill.c     on the library thread: which reads ask for a copy; keeping and dropping
 *   cache_read.c     on threads of the application: answers from copies
 *   cache_handles.c  handles that the application has closed, and will probably open again
 *   cache_exit.c     gives the cache leases back when the process exits
 *
 * The session core (session/cache.c) says which answers may be kept, which copies to drop, and
 * until when copies may be read. A read that finds no copy makes a call of its own, and never joins
 * another one (rule 9).
 */
#ifndef CHUBBY_CACHE_H
#define CHUBBY_CACHE_H

#include <stdatomic.h>

#include "driver/copies.h"
#include "session/session.h"

struct recent_read;

struct cache {
	size_t limit_bytes;              /* 0: there is no cache */
	_Atomic(struct copies *) copies; /* owned; NULL before the first copy */
	atomic_int_fast64_t until_ns;    /* end of the cache lease; 0: there is none */
	atomic_uint_fast64_t misses;

	/* The library thread uses these. */
	struct recent_read *recent; /* owned; by key, the oldest first */
	uint64_t drops;             /* how often the core has said to drop something */
	uint64_t reported_hits;
	bool is_out;                              /* an exit waits for it */
	struct chubby *exit_previous, *exit_next; /* among those that an exit has to end */

	/* The cell's users_mutex guards these. Only the library thread changes the first. */
	bool takes_spares;
	struct chubby_handle *spares; /* a list, the newest first; they are in the cell's handles */
	uint32_t spare_count;
};

/* A call's part. */
struct cache_wish {
	bool may_keep;  /* the call stands for a read that a copy could have answered */
	bool has_begun; /* a listing begins again with each page */
	uint64_t drops; /* of the cache, when the call began */
};

/* ---- cache_fill.c: on the library thread ----------------------------------------------------- */
/* Decides whether a call that begins asks for a copy. */
void cache_call_begins(struct chubby_call *call, int64_t now_ns);
/* Take the answer to a call, and the end of a listing whose pages have all been answered. */
void cache_call_answered(struct chubby_call *call, const struct reply *r);
void cache_listing_ended(struct chubby_call *call);
/* Carry out SESSION_CACHE_DROP and SESSION_CACHE_LEASE. */
void cache_drop(struct chubby *cell, struct bytes full_path);
void cache_lease_set(struct chubby *cell, int64_t until_ns);
/* Notifies the core if copies were read since the last time, so that it extends the cache lease. */
void cache_use_report(struct chubby *cell, int64_t now_ns);
/* Frees the cache, which no thread uses any more. */
void cache_release(struct cache *cache);

/* ---- cache_read.c: on threads of the application --------------------------------------------- */

/* A read that a copy may answer. */
struct cache_read {
	enum message_kind kind;       /* of the request that would ask the master */
	struct chubby *cell;          /* may be NULL, as the path: then there is no copy */
	const char *path;             /* as the application gave it, and not checked yet */
	struct chubby_handle *handle; /* NULL: the read is by the path */
	/* The outputs of the read; NULL: it has no such output. */
	struct chubby_contents *ret_contents;
	struct chubby_stat *ret_stat;
	struct chubby_dir *ret_dir;
	struct chubby_handle **ret_handle;
	bool is_inside; /* the thread has entered the library for it */
};

/* Answers the read from a copy, with *ret_code as its result. False: the caller asks the master,
 * and then calls cache_read_end(). */
MUST_USE bool cache_answers(struct cache_read *read, enum chubby_code *ret_code,
			    struct chubby_error *ret_error);
void cache_read_end(struct cache_read *read);
/* Returns whether a copy of the handle's node may be read now. */
bool cache_knows_node(const struct chubby_handle *h);
/* Waits until no thread reads a copy. Those that found none are inside the library by then. */
void cache_readers_await(const struct cache *cache);
/* Returns a listing in the form that its copy has; the caller frees its data. */
struct bytes cache_names_pack(const struct chubby_dir *dir);

/* ---- cache_handles.c ------------------------------------------------------------------------- */
/* Keeps a handle that the application closes. False: the caller closes it as usual. The thread is
 * inside the library. */
MUST_USE bool spare_handle_keep(struct chubby_handle *h);
/* Returns a handle that was opened by this path and belongs to this node, or NULL. */
struct chubby_handle *spare_handle_take(struct chubby *cell, const char *path, uint64_t instance);
/* The next ones are for the library thread. Lets handles be kept, since a cache lease runs. */
void spare_handles_allow(struct chubby *cell);
/* Returns when the kept handles must be closed; TIME_NEVER: none can be kept. */
int64_t spare_handles_due_ns(const struct chubby *cell);
/* Lets no more handles be kept, and returns the call that closes one of them; NULL: none is
 * left. */
struct chubby_call *spare_handle_closing(struct chubby *cell);

/* ---- cache_exit.c ---------------------------------------------------------------------------- */
/* Installs the exit handler, once. */
void cache_exit_watch(void);
/* The next two are for the library thread. Call this one after a session has handled something. */
void cache_exit_note(struct chubby *cell);
/* Returns a session whose cache must be ended now, since the process exits; NULL: none. */
struct chubby *cache_exit_next(void);
/* Call this in the child of a fork(). */
void cache_exit_forked(void);

#endif
