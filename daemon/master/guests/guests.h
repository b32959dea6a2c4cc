/*
 * guests: the four methods of gateways, which serve ZooKeeper's clients (docs/design.md, 5).
 *
 * A request comes in the gateway's own session, with a handle of a root of znodes. It is about a
 * guest, whose lease is a `struct lease` as any other. That lease is never stretched, marked or
 * idle, and only a Renew starts it anew. test/model/guests.c has the rules.
 *
 * The master judges no operation, since earlier ones may be on their way: the cell does.
 */
#ifndef CHUBBY_MASTER_GUESTS_H
#define CHUBBY_MASTER_GUESTS_H

#include "master/calls/calls.h"
#include "master/guests/outcomes.h"
#include "master/guests/snapshots.h"

struct guests {
	struct read_snapshots snapshots;
	/* Every replica notes the outcomes. Those of large Changes have their own ring, so that a
	 * bulk writer cannot evict the outcome that another client is about to ask for again. */
	struct outcomes outcomes, large_outcomes;
	struct timer sweep;   /* of containers */
	uint64_t swept_until; /* instance of the last container of a sweep that goes on */
};

/* ---- gateway.c: what the four methods share */
/* Finds the root of the request's handle. On failure it answers the call and returns false. */
bool gateway_root_resolve(struct master *m, struct inbound *in);
/* Delivers the gateway's events, so that an answer may follow. If they are too many for now, it
 * tells the call to come again, and returns false. `l` may be NULL. */
bool gateway_is_informed(struct master *m, struct lease *l, struct call_id call,
			 enum message_kind kind);

/* ---- sessions/ensemble.c, requests/root_purge.c */
void ensemble_join(struct master *m, struct lease *l, const struct node *root);
void ensemble_leave(struct master *m, struct lease *l);
/* Describes a root and its connected gateways, with the rank of `session` among them. */
struct wire_ensemble ensemble_of(const struct master *m, const struct node *root, uint64_t session);
/* Handles a Prune that deletes the znodes below `root`. */
void root_purge_request(struct master *m, struct inbound *in, const struct node *root);

/* ---- visits.c */
void visit_request(struct master *m, struct inbound *in);
void visit_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void renew_request(struct master *m, struct inbound *in);
/* Tells the gateway that last renewed the guest, if any, that its visit is over. */
void visit_end_announce(struct master *m, struct lease *l);

/* ---- change.c */
void change_request(struct master *m, struct inbound *in);
void change_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);
/* Notes the outcome of an applied Change. */
void change_remember(struct guests *g, const struct entry *e, const struct outcome *o);
/* Makes the audit records of an applied Change, before its call is answered. */
void change_audit(struct master *m, const struct open_call *c, const struct entry *e,
		  const struct outcome *o);

/* ---- look.c */
void look_request(struct master *m, struct inbound *in);
/* Describes an item, whose node is `n` or NULL, in a zeroed view. Its names are in `arena`; beyond
 * `room` they have only a size. Its rights and contents are borrowed from the cell. */
void look_view_fill(struct master *m, const struct inbound *in, const struct wire_look_item *item,
		    const struct node *n, size_t room, struct arena *arena,
		    struct znode_view *view);

/* ---- containers.c */
/* Plans a sweep if there is an empty container. Call it every MASTER_MARK_EVERY_NS. */
void containers_check(struct master *m);
/* Proposes to delete a batch of the empty containers. */
void containers_sweep(struct master *m, const struct moment *at);

#endif
