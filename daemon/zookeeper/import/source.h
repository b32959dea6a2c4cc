/*
 * A client of ZooKeeper that carries the requests of a tree, and changes no node. Each pass has a
 * session of its own. When a connection fails, the pass goes on at the next server.
 */
#ifndef CHUBBY_IMPORT_SOURCE_H
#define CHUBBY_IMPORT_SOURCE_H

#include "base/address.h"
#include "base/error.h"
#include "tls/tls.h"
#include "zookeeper/import/tree.h"
#include "zookeeper/sasl/sasl.h"

#define SOURCE_SERVERS_MAX 16
#define SOURCE_SECRETS_MAX_BYTES 65536

struct source {
	struct address servers[SOURCE_SERVERS_MAX];
	uint32_t server_count;
	struct bytes subtree;         /* "/" for all nodes */
	struct tls_client *tls;       /* borrowed; NULL: plaintext */
	const struct sasl_user *sasl; /* borrowed; NULL: no SASL */
	struct bytes secrets;         /* lines of USER:PASSWORD, followed by a NUL */
	int64_t timeout_ns;           /* a pass fails when it has got no answer for this time */
	/* Is called at least ten times a second. False ends the pass with CANCELLED. */
	bool (*goes_on)(void *context);
	void *context;
};

/* Reads "HOST:PORT,...[/PATH]", and borrows the text. Returns NULL, or what is wrong with it. */
const char *source_servers_parse(struct source *s, const char *text);
/* Takes the next line off the secrets that is neither blank nor a comment. False at their end. */
bool source_secret_next(struct bytes *secrets, struct bytes *ret_secret);

/* Runs until the tree is done. The errors are UNAVAILABLE, MALFORMED, UNAUTHENTICATED and
 * CANCELLED, each with a sentence that the caller frees. */
MUST_USE enum error source_pass(const struct source *s, struct tree *t, char **ret_trouble);

#endif
