/*
 * States that several rows need, with the longest paths and texts. They are built beside the log.
 * Texts that these functions return are never freed.
 */
#ifndef CHUBBY_TEST_LIMITS_SCENES_H
#define CHUBBY_TEST_LIMITS_SCENES_H

#include "host.h"

/* Entries of one slot at most. So many requests are sent where their number does not matter. */
#define SLOT_ENTRIES 128u

/* Returns the size for this run of a size at the limit; 1 at least. */
uint32_t sized(const struct host *h, uint32_t limit);
/* Returns so many bytes of text, up to the largest contents. */
struct bytes filler(size_t size);
/* Returns "/ls/local" and the path. */
struct bytes full_path(struct bytes inner);
struct bytes path_of(const struct host *h, uint64_t instance);

/* ---- sessions */
struct session_id new_session(struct host *h);
/* Returns the innermost of as many sessions as may be within each other. */
struct session_id new_nested_session(struct host *h);
struct session_id *new_sessions(struct host *h, uint32_t count);
/* Returns a handle for every use, which the master rebuilds when it first sees it. Only the last 65
 * of them stay valid. */
struct bytes handle_for(const struct host *h, struct session_id s, uint64_t instance,
			uint64_t number);
/* Gives the session a cache lease. Call host_settle() before it is used. */
void ask_for_cache(struct host *h, struct session_id s);
/* Lets the session keep a copy of the node, or of its absence. */
void read_into_cache(struct host *h, struct session_id s, struct bytes path);
/* Lets that many handles of the session watch the node, on that stream. */
void watch_by_handles(struct host *h, struct session_id s, uint64_t stream, uint64_t instance,
		      uint32_t count);

/* ---- nodes */
enum path_form {
	PATH_LONG, /* long names, which make comparisons slow */
	PATH_DEEP, /* the most names, which make walks slow */
};
/* Returns a path of that form that is not used yet, and makes its directories. It has room for the
 * digits of a numbered node. */
struct bytes new_path(struct host *h, enum path_form form);
uint64_t new_file(struct host *h, enum path_form form);
/* The handle 1 of the session keeps it. */
uint64_t new_ephemeral(struct host *h, struct session_id s);
/* Add keepers, or holders and waiters, which are handles of new sessions. Return
 * the session of the one in the middle, whose handle has the number 1. */
struct session_id add_keepers(struct host *h, uint64_t instance, uint32_t count);
struct session_id add_parties(struct host *h, uint64_t instance, uint32_t count,
			      enum lock_mode mode);
/* Lets a handle hold the lock, or wait for it. */
void acquire(struct host *h, struct session_id s, uint64_t instance, uint64_t handle,
	     enum lock_mode mode);

/* ---- rights */
/* Writes ACLs that make a check as slow as it can be. The operator has every role by them. */
void add_costly_acls(struct host *h);
/* Gives the node a new ACL of that kind for every use, which has the client last, or not at all. */
void protect(struct host *h, uint64_t instance, bool admits_client);
/* Returns the contents of an ACL with as many different lines as fit. */
struct bytes densest_acl(void);

#endif
