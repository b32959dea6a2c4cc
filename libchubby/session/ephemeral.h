/*
 * Ephemeral locks (docs/per-key-locks.md): an ACQUIRE that names a path instead of a handle.
 *
 * The call is sent as an Open that also acquires, and takes its handle from the reply. From then on
 * it is an ordinary acquire (lock_wait.c). If the cell has only opened the node, as older cells do,
 * the call is sent again as an Acquire.
 *
 * The call owns the handle until it gives the caller a grant. If it ends in any other way, the
 * handle is closed, which releases the lock and lets the node disappear.
 */
#ifndef CHUBBY_SESSION_EPHEMERAL_H
#define CHUBBY_SESSION_EPHEMERAL_H

#include "session/calls.h"

struct ephemeral {
	uint64_t handle_number; /* key */
	uint64_t instance;
	uint64_t lost_grant; /* the driver has no handle yet on which to record a loss */
	bool owns_handle, keeps_node, may_read;
	UT_hash_handle hh; /* in session->ephemerals */
	size_t path_size;
	uint8_t path[];
};

void ephemeral_begin(struct session *s, struct call *c, const struct session_request *r);
/* Returns whether the call is an ephemeral lock that has no handle yet. */
bool ephemeral_is_opening(const struct call *c);
void ephemeral_send_open(struct session *s, const struct call *c);
/* Takes the successful reply to the Open. */
void ephemeral_opened(struct session *s, struct call *c, const struct reply *r);
/* Ends the call, and gives the handle to the caller if there still is one. */
void ephemeral_granted(struct session *s, struct call *c, const struct wire_grant *grant);
void ephemeral_lost(struct session *s, const struct wire_event *loss);
/* Call this before the call is freed. */
void ephemeral_end(struct session *s, struct call *c);

#endif
