/* The first frame of a connection (G3, G7), pings, and who the client is. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <stdio.h>
#include <string.h>

#define TEXT_BYTES 64

static const char too_many_identities[] =
	"its identities need more than 4,096 bytes, or one more than 255";

/* ---- the first frame ------------------------------------------------------------------------ */

struct greeting {
	int64_t seen_zxid;
	int64_t timeout_ns;
	uint64_t guest; /* 0: it wants a new one */
	struct bytes password;
	bool has_last_byte; /* which says whether it would take a read-only server */
};

static struct greeting greeting_read(struct zk_reader *r)
{
	struct greeting g;

	(void)zk_read_int(r);
	g.seen_zxid = zk_read_long(r);
	g.timeout_ns = zk_read_int(r) * NS_PER_MS;
	g.guest = (uint64_t)zk_read_long(r);
	g.password = zk_read_text(r);
	g.has_last_byte = r->rest.size > 0;
	return g;
}

static struct greeting greeting_of(const struct zk_request *q)
{
	return greeting_read(&(struct zk_reader){{q->frame, q->frame_bytes}, false});
}

static int64_t lease_of(const struct zookeeper_config *config, const struct greeting *g)
{
	const int64_t timeout_ns = g->timeout_ns < config->timeout_min_ns ? config->timeout_min_ns
									  : g->timeout_ns;

	return time_earlier(timeout_ns, config->timeout_max_ns) + ZK_SLACK_NS;
}

/* Without a guest this says that the session has expired. */
static bool greet(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_frame_begin(c);

	(void)r;
	zk_write_int(&f.w, 0);
	zk_write_int(&f.w, (int32_t)(c->timeout_ns / NS_PER_MS));
	zk_write_long(&f.w, (int64_t)c->guest.guest);
	zk_write_text(&f.w, (struct bytes){c->password, sizeof(c->password)});
	if (greeting_of(q).has_last_byte)
		zk_write_bool(&f.w, false);
	return zk_frame_end(c, &f);
}

static bool visited(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	if (r->visit.guest == 0 && greeting_of(q).guest != 0) {
		memset(c->password, 0, sizeof(c->password));
		(void)greet(c, q, r);
		zk_client_end(c, ZOOKEEPER_END_EXPIRED, bytes_of_text("its session has expired"));
		return true;
	}
	if (r->visit.guest == 0 || r->visit.lease_ns <= ZK_SLACK_NS) {
		zk_client_end(c, ZOOKEEPER_END_FAILED,
			      bytes_of_text("the cell gave it no session"));
		return true;
	}
	if (greeting_of(q).seen_zxid > (int64_t)r->revision) {
		zk_client_end(c, ZOOKEEPER_END_AHEAD,
			      bytes_of_text(
				      "it has seen a later zxid than this cell has; restart it"));
		return true;
	}
	c->guest = (struct wire_guest){.guest = r->visit.guest, .visit = r->revision};
	c->timeout_ns = r->visit.lease_ns - ZK_SLACK_NS;
	zk_presence_begin(c);
	/* A Visit does not start the lease anew, so the answer waits for a Renew. */
	zk_renewal_heard(c);
	(void)zk_plan_local(q, greet);
	return false;
}

enum zk_error zk_plan_greeting(struct zookeeper_client *c, struct zk_request *q,
			       struct zk_reader *record)
{
	const struct greeting g = greeting_read(record);

	if (!record->failed && zk_presence_admits(c) && g.guest == 0)
		zk_admission_ask(c, lease_of(&c->z->config, &g));
	/* A password of another size stays zeros, which is a wrong one. */
	if (g.guest == 0)
		c->z->config.password(c->z->config.context, c->password);
	else if (g.password.size == sizeof(c->password))
		memcpy(c->password, g.password.data, sizeof(c->password));
	q->way = ZK_VISIT;
	q->begins_session = g.guest == 0;
	q->finish = visited;
	q->has_steps = true;
	return ZK_OK;
}

void zk_visit_call(struct zookeeper_client *c, struct zk_request *q, struct request *ret_call)
{
	const struct greeting g = greeting_of(q);
	char command[TEXT_BYTES];

	snprintf(command, sizeof(command), "ZooKeeper client at port %u", c->port);
	ret_call->kind = MESSAGE_VISIT;
	ret_call->visit.guest = g.guest;
	ret_call->visit.seen_revision = g.seen_zxid > 0 ? (uint64_t)g.seen_zxid : 0;
	ret_call->visit.lease_ns = lease_of(&c->z->config, &g);
	ret_call->visit.password = zk_request_copy(q, (struct bytes){c->password,
								     sizeof(c->password)});
	ret_call->visit.host = zk_request_copy(q, bytes_of_text(c->address));
	ret_call->visit.command = zk_request_copy(q, bytes_of_text(command));
}

static bool pong(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	(void)r;
	c->z->figures->pings++;
	return zk_answer(c, q, ZK_OK);
}

enum zk_error zk_plan_ping(struct zookeeper_client *c, struct zk_request *q,
			   struct zk_reader *record)
{
	(void)c;
	(void)record;
	return zk_plan_local(q, pong);
}

/* ---- identities ----------------------------------------------------------------------------- */

const char *zk_identity_add(struct zookeeper_client *c, const char *scheme, struct bytes id)
{
	if (!zk_rights_add(&c->identities, 0, bytes_of_text(scheme), id))
		return too_many_identities;
	if (c->identities.size > ZNODE_RIGHTS_MAX_BYTES && !c->z->takes_parts)
		return "its identities need more than 1,024 bytes: run `chubby upgrade finish`";
	return NULL;
}

enum zk_error zk_acl_admit(struct zookeeper_client *c, struct bytes rights, struct bytes path)
{
	const struct zk_acl_needs needs = zk_acl_needs(rights);

	if (needs.sasl && c->z->config.sasl_users == NULL)
		zk_refusal_note(c, "an ACL with the scheme sasl needs --sasl-users", path);
	else if (needs.ranges && !c->z->takes_parts)
		zk_refusal_note(c, "address ranges and IPv6 in ACLs need `chubby upgrade finish`",
				path);
	else
		return ZK_OK;
	return ZK_INVALID_ACL;
}

static const char *digest_add(struct zookeeper_client *c, struct bytes secret)
{
	const struct zookeeper_config *config = &c->z->config;
	char text[ZNODE_NAME_MAX_BYTES + 1 + ZOOKEEPER_DIGEST_BYTES];
	struct bytes user, password, id;

	zk_split(secret, &user, &password);
	if (user.size > ZNODE_NAME_MAX_BYTES)
		return too_many_identities;
	if (user.size > 0)
		memcpy(text, user.data, user.size);
	text[user.size] = ':';
	config->digest(config->context, secret, text + user.size + 1);
	id = (struct bytes){(const uint8_t *)text, user.size + 1 + ZOOKEEPER_DIGEST_BYTES};
	if (bytes_equal(id, config->super_digest) &&
	    !zk_rights_add(&c->identities, 0, bytes_of_text("super"), BYTES_NONE))
		return too_many_identities;
	return zk_identity_add(c, "digest", id);
}

/* Whether the connection has an identity of that scheme already, for which no secret is needed. */
static bool has_scheme(const struct zookeeper_client *c, struct bytes wanted)
{
	struct bytes list = buffer_view(&c->identities), who, scheme, id;
	uint8_t bits;

	while (znode_rights_next(&list, &bits, &who)) {
		zk_split(who, &scheme, &id);
		if (bytes_equal(scheme, wanted))
			return true;
	}
	return false;
}

static bool authenticate(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	const struct bytes scheme = zk_read_text(&q->rest);
	const struct bytes secret = zk_read_text(&q->rest);
	const char *trouble = NULL;

	(void)r;
	if (bytes_equal(scheme, bytes_of_text("digest")))
		trouble = digest_add(c, secret);
	else if (bytes_equal(scheme, bytes_of_text("sasl")) || !has_scheme(c, scheme))
		trouble = "it used a scheme other than digest, ip and x509";
	if (trouble == NULL)
		return zk_answer(c, q, ZK_OK);
	(void)zk_answer(c, q, ZK_AUTH_FAILED);
	zk_client_end(c, ZOOKEEPER_END_AUTH, bytes_of_text(trouble));
	return true;
}

enum zk_error zk_plan_auth(struct zookeeper_client *c, struct zk_request *q,
			   struct zk_reader *record)
{
	(void)c;
	(void)zk_read_int(record);
	q->rest = *record;
	(void)zk_read_text(record);
	(void)zk_read_text(record);
	return zk_plan_local(q, authenticate);
}

static bool identities_tell(struct zookeeper_client *c, struct zk_request *q, const struct reply *r)
{
	struct zk_frame f = zk_answer_begin(c, q, ZK_OK);
	const size_t place = zk_write_later(&f.w);
	struct bytes list = buffer_view(&c->identities), who, scheme, id, hash;
	int32_t count = 0;
	uint8_t bits;

	(void)r;
	for (; znode_rights_next(&list, &bits, &who); count++) {
		zk_split(who, &scheme, &id);
		if (bytes_equal(scheme, bytes_of_text("digest")))
			zk_split(id, &id, &hash);
		zk_write_text(&f.w, scheme);
		zk_write_text(&f.w, id);
	}
	zk_write_at(&f.w, place, count);
	return zk_frame_end(c, &f);
}

enum zk_error zk_plan_who_am_i(struct zookeeper_client *c, struct zk_request *q,
			       struct zk_reader *record)
{
	(void)c;
	(void)record;
	return zk_plan_local(q, identities_tell);
}
