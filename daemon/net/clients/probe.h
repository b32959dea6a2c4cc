/* probe: calls of the services that every gRPC server has (standard/standard.h). */
#ifndef CHUBBY_NET_PROBE_H
#define CHUBBY_NET_PROBE_H

#include "net/queue/queue.h"

struct probes *probes_new(void); /* freed with free(), when there are no calls any more */
/* Takes the call if its path is one of those; else false, and the call is the caller's. */
bool probe_take(struct net *n, struct bytes path, grpc_call *call);
/* Tells watchers that this replica is shutting down. */
void probes_drain(struct net *n);

#endif
