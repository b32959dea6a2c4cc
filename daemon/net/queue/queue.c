#include "net/queue/queue.h"

struct net_event *net_emit(struct net *n, enum net_event_kind kind)
{
	CHECK(n->event.kind == 0);
	n->event.kind = kind;
	return &n->event;
}

void net_batch(struct net *n, grpc_call *call, const grpc_op *ops, size_t count, struct op *op)
{
	grpc_call_error e = grpc_call_start_batch(call, ops, count, op, NULL);

	CHECK(e == GRPC_CALL_OK);
	n->outstanding++;
}

grpc_arg net_arg(const char *key, int value)
{
	/* gRPC declares keys without const but only reads them. */
	return (grpc_arg){
		.type = GRPC_ARG_INTEGER,
		.key = (char *)(uintptr_t)key,
		.value.integer = value,
	};
}
