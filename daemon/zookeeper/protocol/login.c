/* A connection's SASL login. Each token is answered in the order of the client's requests. */
#include "zookeeper/protocol/zookeeper_internal.h"

_Static_assert(SASL_NONCE_BYTES == GUEST_PASSWORD_BYTES, "one function makes both");

void zk_refusal_note(const struct zookeeper_client *c, const char *why, struct bytes path)
{
	if (c->z->config.refused != NULL)
		c->z->config.refused(c->z->config.log, c->address, why,
				     zk_path_is_valid(path, true) ? path : BYTES_NONE);
}

/* Java's client reads a token from every answer, even from one with an error. */
static bool token_send(struct zookeeper_client *c, const struct zk_request *q, enum zk_error error,
		       const struct sasl_token *token)
{
	struct zk_frame f = zk_answer_begin(c, q, error);

	if (token != NULL)
		zk_write_text(&f.w, sasl_token_view(token));
	else
		zk_write_int(&f.w, -1);
	return zk_frame_end(c, &f);
}

static bool is_listed(struct bytes list, struct bytes name)
{
	for (size_t start = 0, end = 0; start < list.size; start = ++end) {
		while (end < list.size && list.data[end] != ',' && list.data[end] != ' ')
			end++;
		if (bytes_equal((struct bytes){list.data + start, end - start}, name))
			return true;
	}
	return false;
}

static const char *response_take(struct zookeeper_client *c, struct bytes response,
				 struct sasl_token *ret_proof)
{
	const struct zookeeper_config *config = &c->z->config;
	const struct sasl_user *user = NULL;
	const char *trouble = sasl_verify(config->md5, config->sasl_users, c->nonce, response,
					  &user, ret_proof);

	if (trouble == NULL)
		trouble = zk_identity_add(c, "sasl", bytes_of_text(user->name));
	if (trouble == NULL && is_listed(config->sasl_super_users, bytes_of_text(user->name)))
		trouble = zk_identity_add(c, "super", BYTES_NONE);
	return trouble;
}

/* The first token of GSSAPI begins with this ASN.1 tag (RFC 2743, section 3.1). */
static bool is_kerberos(struct bytes token)
{
	return token.size > 0 && token.data[0] == 0x60;
}

static bool login_step(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const struct zookeeper_config *config = &c->z->config;
	const struct bytes token = zk_read_text(&q->rest);
	const char *trouble = NULL;
	struct sasl_token answer;

	(void)r;
	/* ZooKeeper without SASL sends a null token, which clients report as AuthFailed. */
	if (config->sasl_users == NULL) {
		zk_refusal_note(c, "it tries SASL, and the gateway has no --sasl-users",
				BYTES_NONE);
		return token_send(c, q, ZK_OK, NULL);
	}
	if (c->login == ZK_LOGIN_DONE) {
		trouble = "it has already completed its SASL login";
	} else if (c->login == ZK_LOGIN_CHALLENGED) {
		c->login = ZK_LOGIN_DONE;
		trouble = response_take(c, token, &answer);
	} else if (is_kerberos(token)) {
		trouble = "it tries SASL with Kerberos; only DIGEST-MD5 is supported";
	} else {
		/* A client that tries to reuse an earlier nonce also gets a new challenge. */
		c->login = ZK_LOGIN_CHALLENGED;
		config->password(config->context, c->nonce);
		sasl_challenge(c->nonce, &answer);
	}
	if (trouble == NULL)
		return token_send(c, q, ZK_OK, &answer);
	(void)token_send(c, q, ZK_AUTH_FAILED, NULL);
	zk_client_end(c, ZOOKEEPER_END_AUTH, bytes_of_text(trouble));
	return true;
}

enum zk_error zk_plan_sasl(struct zookeeper_client *c, struct zk_request *q,
			   struct zk_reader *record)
{
	(void)c;
	q->rest = *record;
	(void)zk_read_text(record);
	return zk_plan_local(q, login_step);
}
