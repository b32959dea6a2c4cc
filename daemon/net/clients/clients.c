#include "net/clients/clients.h"

#include "support/log.h"
#include "net/accept/connections.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

/* Longest part of a log line that is compared with earlier ones. */
#define REFUSAL_LINE_BYTES 512
/* Sizes of the unread responses of one stream or call: see backlog_fits(). */
#define BACKLOG_TINY_BYTES ((size_t)1 << 10)
#define BACKLOG_SHORT_BYTES ((size_t)32 << 10)
#define BACKLOG_LONG_BYTES ((size_t)1 << 20)
#define BACKLOG_STALLED_NS NS_PER_S
/* One response cuts off at most this many stalled backlogs. */
#define BACKLOG_CUTS_MAX 32

struct client_identity *client_of_call(struct net *n, grpc_call *call, int *ret_number)
{
	struct client_identity *i = connections_find(n->connections, call, ret_number);

	if (n->client_server->plain != NULL)
		plain_acceptor_heard(n->client_server->plain, *ret_number);
	if (i != NULL)
		return i;
	/* A TLS or UNIX socket client must never pass for an anonymous one. */
	return client_identity_new("", "",
				   n->client_server->has_identities ? "the connection is over"
								    : NULL,
				   INT64_MAX);
}

const char *client_refusal(struct net *n, const struct client_identity *i)
{
	char line[REFUSAL_LINE_BYTES];

	if (i->refusal == NULL || i->address.size == 0)
		return i->refusal;
	/* Another machine with the same mistake gets a line of its own. */
	snprintf(line, sizeof(line), "%.*s: %s", (int)i->host.size, (const char *)i->host.data,
		 i->refusal);
	if (log_limit_allows(&n->refusals, line, clock_now_ns()))
		log_warning("net: refused a client at %s: %s", (const char *)i->address.data,
			    i->refusal);
	return i->refusal;
}

static enum principal_outcome outcome_of(enum message_kind kind, enum error e)
{
	/* Tools try these for optional details, and continue if they lack the role. */
	if (kind == MESSAGE_STATUS || kind == MESSAGE_LIST_LOCKS)
		return PRINCIPAL_NEUTRAL;
	if (e == ERROR_PERMISSION_DENIED || e == ERROR_RESOURCE_EXHAUSTED ||
	    e == ERROR_STORAGE_FULL)
		return PRINCIPAL_REFUSED;
	/* These succeed even for a client that is locked out. */
	if (kind == MESSAGE_FIND_MASTER || kind == MESSAGE_CREATE_SESSION ||
	    kind == MESSAGE_KEEP_ALIVE || kind == MESSAGE_END_SESSION || kind == MESSAGE_CLOSE ||
	    kind == MESSAGE_RENEW)
		return PRINCIPAL_NEUTRAL;
	/* A read uses the permission of its Open, which has already counted. */
	if (kind == MESSAGE_GET_CONTENTS_AND_STAT || kind == MESSAGE_GET_STAT ||
	    kind == MESSAGE_READ_DIR)
		return PRINCIPAL_NEUTRAL;
	return e == ERROR_NOT_MASTER || e == ERROR_UNAVAILABLE ? PRINCIPAL_NEUTRAL
							       : PRINCIPAL_SERVED;
}

void client_answered(struct net *n, const struct client_identity *i, enum message_kind kind,
		     enum error e)
{
	if (i != NULL && i->principal.size > 0)
		principals_count(n->principals, i->principal, outcome_of(kind, e));
}

/* ---- limits --------------------------------------------------------------------------------- */

void client_report_limit(struct net *n, grpc_call *call, enum limit_kind kind, int64_t max)
{
	int number;
	struct client_identity *i = connections_find(n->connections, call, &number);
	const char *name = "";

	if (i != NULL)
		name = (const char *)(i->principal.size > 0 ? i->principal : i->address).data;
	limit_report(kind, max, name);
	client_identity_unref(i);
}

struct client_usage *client_usage_begin(struct net *n, struct bytes principal)
{
	struct client_usage *u;

	if (principal.size == 0)
		return NULL;
	HASH_FIND(hh, n->usages, principal.data, principal.size, u);
	if (u == NULL) {
		u = mem_zalloc(sizeof(*u) + principal.size + 1);
		memcpy(u->principal, principal.data, principal.size);
		HASH_ADD_KEYPTR(hh, n->usages, u->principal, principal.size, u);
	}
	u->calls++;
	return u;
}

void client_usage_end(struct net *n, struct client_usage *u)
{
	if (u == NULL || --u->calls > 0)
		return;
	CHECK(u->streams == 0 && u->unread_bytes == 0);
	HASH_DEL(n->usages, u);
	free(u);
}

bool client_usage_open_stream(struct client_usage *u)
{
	if (u != NULL && u->streams >= client_limits[LIMIT_STREAMS]) {
		limit_report(HIT_STREAMS, client_limits[LIMIT_STREAMS], u->principal);
		return false;
	}
	if (u != NULL)
		u->streams++;
	return true;
}

void client_usage_close_stream(struct client_usage *u)
{
	if (u != NULL)
		u->streams--;
}

void net_memory_limit_set(struct net *n, uint64_t bytes)
{
	n->memory_limit_bytes = bytes;
}

void backlog_grew(struct net *n, struct backlog *b, size_t size_bytes)
{
	/* Thousands of short backlogs can fill the memory too. */
	const bool are_many = n->unread_bytes > n->memory_limit_bytes / 16;

	if (size_bytes <= (are_many ? BACKLOG_TINY_BYTES : BACKLOG_SHORT_BYTES) || b->prev != NULL)
		return;
	b->moved_ns = clock_now_ns();
	DL_APPEND(n->backlogs, b);
}

void backlog_shrank(struct net *n, struct backlog *b, size_t size_bytes)
{
	if (b->prev == NULL)
		return;
	DL_DELETE(n->backlogs, b);
	b->prev = NULL;
	backlog_grew(n, b, size_bytes);
}

static bool is_memory_scarce(const struct net *n)
{
	return n->memory_limit_bytes != 0 && n->unread_bytes > n->memory_limit_bytes / 8;
}

/* Clients that have stopped reading would otherwise keep the memory for ever, and every large
 * response would disconnect a client that does read. */
static void stalled_backlogs_cut_off(struct net *n)
{
	for (int i = 0; i < BACKLOG_CUTS_MAX && is_memory_scarce(n); i++) {
		struct backlog *b = n->backlogs;

		if (b == NULL || clock_now_ns() - b->moved_ns < BACKLOG_STALLED_NS)
			return;
		backlog_shrank(n, b, 0);
		b->cut_off(n, b);
	}
}

/* As unread responses fill the memory, the long backlogs of the principal that has most of them
 * are cut off first. Short ones always fit, so that KeepAlives and locks continue to work. */
static bool backlog_fits(const struct net *n, const struct client_usage *u, size_t backlog_bytes)
{
	if (!is_memory_scarce(n) || backlog_bytes <= BACKLOG_SHORT_BYTES)
		return true;
	if (backlog_bytes > BACKLOG_LONG_BYTES &&
	    (u == NULL || (uint64_t)u->unread_bytes > n->unread_bytes / 2))
		return false;
	return n->unread_bytes <= n->memory_limit_bytes / 4;
}

bool client_usage_send(struct net *n, struct client_usage *u, size_t bytes, size_t earlier_bytes)
{
	n->unread_bytes += bytes;
	if (u != NULL)
		u->unread_bytes += (int64_t)bytes;
	stalled_backlogs_cut_off(n);
	return backlog_fits(n, u, earlier_bytes + bytes) &&
	       (u == NULL || u->unread_bytes <= client_limits[LIMIT_UNREAD_BYTES]);
}

void client_usage_read(struct net *n, struct client_usage *u, size_t bytes)
{
	n->unread_bytes -= bytes;
	if (u != NULL)
		u->unread_bytes -= (int64_t)bytes;
}
