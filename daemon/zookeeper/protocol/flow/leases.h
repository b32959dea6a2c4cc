/* Keeps each connection within its guest's lease and visit (G1, G2, G3, G8). */
#ifndef CHUBBY_ZOOKEEPER_LEASES_H
#define CHUBBY_ZOOKEEPER_LEASES_H

#include "zookeeper/protocol/zookeeper.h"

struct zk_presence;

/* ---- renewals.c ---- */
void zk_renewal_heard(struct zookeeper_client *c);
/* Returns whether the lease covers bytes that are sent now (G8). If not, it asks for an extension,
 * after which the client becomes ready again. */
bool zk_renewal_covers(struct zookeeper_client *c);
/* Returns when the client must be disconnected for lack of a Renew. If the client needs none yet,
 * this is the earliest such time. */
int64_t zk_renewal_overdue_ns(const struct zookeeper_client *c);
/* Takes the client out of the Renew that is under way. */
void zk_renewal_leave(struct zookeeper_client *c);
void zk_renewal_run(struct zookeeper *z);
int64_t zk_renewal_next_tick(const struct zookeeper *z);
void zk_renewal_answered(struct zookeeper *z, const struct reply *r);

/* ---- presence.c ---- */
/* Register a client that has just got its guest, and forget any client that is being freed. */
void zk_presence_begin(struct zookeeper_client *c);
void zk_presence_leave(struct zookeeper_client *c);
/* Ends the clients whose visits a Renew reply or push names as over. */
void zk_presence_revoke(struct zookeeper *z, const struct reply *r);
/* Ends a new client and returns false if the cell is unreachable. */
bool zk_presence_admits(struct zookeeper_client *c);
void zk_presence_run(struct zookeeper *z);
int64_t zk_presence_next_tick(const struct zk_presence *p);

#endif
