/*
 * Tests at startup how the loaded gRPC names connections. Access control depends on those names,
 * and they have changed between versions. The test opens two connections to a temporary server, in
 * the same way as for real clients, and makes a call on each.
 */
#include "net/accept/connections.h"

#include "base/check.h"

#include <grpc/support/alloc.h>
#include <grpc/support/time.h>
#include <sys/socket.h>
#include <unistd.h>

#define CLIENTS 2
/* The test waits one second at a time, so that a pause of the process does not fail it. */
#define PATIENCE_S 30

/* The start of an HTTP/2 connection, and a call of the method "/". */
static const char request[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
			      "\0\0\0\4\0\0\0\0\0"   /* SETTINGS */
			      "\0\0\x32\1\4\0\0\0\1" /* HEADERS of stream 1 */
			      "\x83\x86\x84\1\1x"    /* POST http://x/ */
			      "\0\2te\x08trailers"
			      "\0\14content-type\20application/grpc";

struct trial {
	grpc_completion_queue *queue;
	grpc_server *server;
	/* The results of the request for a call, which gRPC may write until the shutdown. */
	grpc_call *call;
	grpc_call_details details;
	grpc_metadata_array metadata;
	char *seen; /* owned; the last name that gRPC reported; NULL: none */
};

static bool await_call(struct trial *t)
{
	CHECK(grpc_server_request_call(t->server, &t->call, &t->details, &t->metadata, t->queue,
				       t->queue, &t->call) == GRPC_CALL_OK);
	for (int i = 0; i < PATIENCE_S; i++) {
		const grpc_event e = grpc_completion_queue_next(
			t->queue, gpr_time_from_seconds(1, GPR_TIMESPAN), NULL);

		if (e.type == GRPC_OP_COMPLETE)
			return e.success != 0;
	}
	return false;
}

static void forget_call(struct trial *t)
{
	if (t->call != NULL)
		grpc_call_unref(t->call);
	t->call = NULL;
	grpc_call_details_destroy(&t->details);
	grpc_call_details_init(&t->details);
	grpc_metadata_array_destroy(&t->metadata);
	grpc_metadata_array_init(&t->metadata);
}

/* Returns whether a call on the socket is attributed to `expected`. */
static bool call_is_attributed(struct trial *t, struct connections *c, int fd,
			       const struct client_identity *expected)
{
	const ssize_t size = sizeof(request) - 1;
	struct client_identity *found;
	int number;
	bool is_right;

	if (send(fd, request, (size_t)size, MSG_NOSIGNAL) != size || !await_call(t))
		return false;
	found = connections_find(c, t->call, &number);
	is_right = found == expected;
	client_identity_unref(found);
	gpr_free(t->seen);
	t->seen = grpc_call_get_peer(t->call);
	forget_call(t);
	return is_right;
}

static void server_end(struct trial *t)
{
	const gpr_timespec never = gpr_inf_future(GPR_CLOCK_MONOTONIC);

	grpc_server_shutdown_and_notify(t->server, t->queue, t);
	grpc_server_cancel_all_calls(t->server);
	while (grpc_completion_queue_next(t->queue, never, NULL).tag != t)
		forget_call(t);
	grpc_server_destroy(t->server);
	grpc_completion_queue_shutdown(t->queue);
	while (grpc_completion_queue_next(t->queue, never, NULL).type != GRPC_QUEUE_SHUTDOWN)
		;
	grpc_completion_queue_destroy(t->queue);
	forget_call(t);
}

static bool naming_works(struct trial *t, enum connection_naming naming)
{
	struct connections *c = connections_new(naming, NULL);
	struct client_identity *identities[CLIENTS];
	int ends[CLIENTS];
	bool works = true;

	t->queue = grpc_completion_queue_create_for_next(NULL);
	t->server = grpc_server_create(NULL, NULL);
	grpc_server_register_completion_queue(t->server, t->queue, NULL);
	grpc_server_start(t->server);
	for (int i = 0; i < CLIENTS; i++) {
		identities[i] = client_identity_new("", "", NULL, 0);
		ends[i] = -1;
		works = works && connections_give_pair(c, t->server, identities[i], &ends[i]) >= 0;
	}
	for (int i = 0; i < CLIENTS; i++)
		works = works && call_is_attributed(t, c, ends[i], identities[i]);
	for (int i = 0; i < CLIENTS; i++) {
		if (ends[i] >= 0)
			close(ends[i]);
		client_identity_unref(identities[i]);
	}
	server_end(t);
	connections_free(c);
	return works;
}

enum error connection_naming_check(enum connection_naming *ret_naming, char **ret_trouble)
{
	struct trial t = {.seen = NULL};
	enum error e = ERROR_OK;

	grpc_call_details_init(&t.details);
	grpc_metadata_array_init(&t.metadata);
	if (naming_works(&t, NAMING_BY_DESCRIPTOR)) {
		*ret_naming = NAMING_BY_DESCRIPTOR;
	} else if (t.seen != NULL && naming_works(&t, NAMING_BY_ADDRESS)) {
		*ret_naming = NAMING_BY_ADDRESS;
	} else if (t.seen == NULL) {
		*ret_trouble = mem_strdup(
			"cannot identify TLS or UNIX socket clients, because a test call to gRPC "
			"failed: check the limit on open files, and that UNIX sockets are allowed");
		e = ERROR_UNAVAILABLE;
	} else {
		*ret_trouble = mem_format(
			"cannot identify TLS or UNIX socket clients, because this gRPC (core %s) "
			"reported the unexpected name \"%s\" for a test connection: use a gRPC "
			"version that docs/building.md lists as supported",
			grpc_version_string(), t.seen);
		e = ERROR_UNAVAILABLE;
	}
	gpr_free(t.seen);
	return e;
}
