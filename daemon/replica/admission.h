/* admission: how a disk becomes that of a member. The master admits it, and sends what a replica
 * needs to begin with; store_join() makes the store from that. */
#ifndef CHUBBY_ADMISSION_H
#define CHUBBY_ADMISSION_H

#include "store/store.h"

/* The request of a replica to be admitted. Texts and the token are borrowed; NULL: not given. */
struct admission_options {
	const char *from; /* "host:port,…": where clients reach some of the replicas */
	const char *cell;
	/* The token of `chubby member add`, or the incarnation of this member's damaged disk.
	 * Empty: the disk of the member at `peer_address` is gone. */
	struct bytes token;
	const char *address;
	const char *peer_address;
	const char *web_address;
	const char *data; /* asking ends with EXISTS if a store appears there */
	int64_t timeout_ns;
};

#define ADMISSION_FOR_EVER_NS (INT64_C(100) * 365 * 86400 * NS_PER_S)

struct admission {
	struct store_identity identity;
	struct buffer members; /* for store_join() */
};

/* Asks the master until it admits this disk; the log says what it waits for. *ret_trouble is a
 * message that the caller frees. */
MUST_USE enum error admission_ask(const struct admission_options *wish,
				  struct admission *ret_admission, char **ret_trouble);
/* Creates the store for which the disk was admitted. The master admits a disk once. So if the disk
 * is full or fails, this tries again for `timeout_ns`, and the log says so. CANCELLED: the process
 * was asked to stop. */
MUST_USE enum error admission_create_store(const struct admission *a, const char *data,
					   int64_t timeout_ns, char **ret_trouble);
void admission_release(struct admission *a);

#endif
