/*
 * Handle tokens (Chubby section 2.3): with one a client proves that it has a node open.
 *
 * A token has the session, the instance of the node, the handle's number, the epoch that issued it,
 * the open mode, and a MAC with the cell's secret. So clients can neither guess nor change a
 * handle, and a new master can rebuild it. The MAC is a 16-byte keyed BLAKE2b (libsodium). The code
 * is pure.
 */
#ifndef CHUBBY_MASTER_HANDLE_H
#define CHUBBY_MASTER_HANDLE_H

#include "wire/message.h"

#define HANDLE_KEY_BYTES 32
#define HANDLE_TOKEN_BYTES 64

enum handle_use { HANDLE_READ = 1, HANDLE_WRITE = 2, HANDLE_CHANGE_ACL = 4 };

struct handle_token {
	struct session_id session;
	uint64_t instance;
	struct handle_id number;
	struct epoch epoch;
	uint32_t uses; /* enum handle_use, or-ed */
	uint32_t event_mask;
};

void handle_seal(const struct handle_token *t, const uint8_t key[HANDLE_KEY_BYTES],
		 uint8_t ret_token[HANDLE_TOKEN_BYTES]);
/* HANDLE_INVALID unless it was sealed with this key. */
MUST_USE enum error handle_unseal(struct bytes token, const uint8_t key[HANDLE_KEY_BYTES],
				  struct handle_token *ret_handle);

#endif
