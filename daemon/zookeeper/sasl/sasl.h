/*
 * SASL DIGEST-MD5 (RFC 2831) as ZooKeeper uses it: authentication only, with a fixed realm.
 *
 *   client                            server
 *            ── empty token ──►       sasl_challenge()
 *   sasl_respond()   ◄── challenge ──
 *            ── response ──►          sasl_verify()
 *   compares         ◄── proof ──
 *
 * Each token travels as one text in a request or an answer with the opcode ZK_SASL. The functions
 * are pure, so the caller supplies the random nonce and the hash function, such as tls_md5().
 */
#ifndef CHUBBY_ZOOKEEPER_SASL_H
#define CHUBBY_ZOOKEEPER_SASL_H

#include "base/bytes.h"

#define SASL_NONCE_BYTES 16
#define SASL_HASH_BYTES 16
#define SASL_TOKEN_MAX_BYTES 4096
#define SASL_NAME_MAX_BYTES 250
#define SASL_PASSWORD_MAX_BYTES 1024
#define SASL_USERS_MAX_BYTES ((size_t)1 << 20) /* of the file */

typedef void sasl_md5(struct bytes input, uint8_t ret_hash[SASL_HASH_BYTES]);

struct sasl_token {
	size_t size;
	uint8_t data[SASL_TOKEN_MAX_BYTES];
};

struct bytes sasl_token_view(const struct sasl_token *t);

/* ---- users ---------------------------------------------------------------------------------- */

struct sasl_user {
	char *name, *password; /* in UTF-8 */
};

struct sasl_users {
	struct sasl_user *sorted; /* owned, with their texts */
	size_t count, capacity;
};

/* Reads lines `NAME = PASSWORD`, or the Server section of a JAAS file. Returns NULL, or a message
 * that the caller frees. The message never quotes a password. */
char *sasl_users_parse(struct bytes text, struct sasl_users *ret_users);
void sasl_users_release(struct sasl_users *users);
const struct sasl_user *sasl_users_find(const struct sasl_users *users, struct bytes name);

/* ---- the exchange; a function that can fail returns NULL, or a constant message -------------- */

void sasl_challenge(const uint8_t nonce[SASL_NONCE_BYTES], struct sasl_token *ret_challenge);
/* Checks the response to the challenge with that nonce. A nonce must be used only once. */
const char *sasl_verify(sasl_md5 *md5, const struct sasl_users *users,
			const uint8_t nonce[SASL_NONCE_BYTES], struct bytes response,
			const struct sasl_user **ret_user, struct sasl_token *ret_proof);
/* Answers a challenge as a client. The server's next token must equal `ret_proof`. */
const char *sasl_respond(sasl_md5 *md5, struct bytes name, struct bytes password,
			 const uint8_t nonce[SASL_NONCE_BYTES], struct bytes challenge,
			 struct sasl_token *ret_response, struct sasl_token *ret_proof);

#endif
