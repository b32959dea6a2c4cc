#include "zookeeper/import/source.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/utf8.h"
#include "base/os/names.h"
#include "base/time.h"
#include "tls/tls.h"
#include "zookeeper/protocol/records/records.h"

#define STEP_MS 100
#define LOOKUP_STEP_MS 10
#define LOOKUP_TIMEOUT_S 5
#define TRIES_IN_TIMEOUT 3 /* silent servers that are tried before the time is over */
#define SESSION_TIMEOUT_MS 30000
#define READ_BYTES ((size_t)256 << 10)
#define UNSENT_MAX_BYTES ((size_t)256 << 10)
#define LENGTH_BYTES 4
#define AUTH_XID (-4)
#define OWN_XID 1 /* of a request beside which no other is under way */

struct connection {
	const struct source *source;
	struct tree *tree;
	int fd;
	struct buffer unsent, received;
	size_t taken_bytes;      /* of `received` */
	struct zk_reader answer; /* the body of the answer to request(); points into `received` */
	int64_t heard_ns;        /* when bytes last came, or the attempt began */
	int64_t gives_up_at_ns;  /* no further attempt begins after this time */
	char *trouble;
};

static const char *subtree_parse(struct source *s, const char *path)
{
	const size_t system_size = strlen(TREE_SYSTEM_PATH);

	s->subtree = bytes_of_text(*path != '\0' ? path : "/");
	if (s->subtree.size > ZNODE_PATH_MAX_BYTES || !zk_path_is_valid(s->subtree, false))
		return "the last server may be followed by a znode path, such as /app";
	if (strncmp(path, TREE_SYSTEM_PATH, system_size) == 0 &&
	    (path[system_size] == '\0' || path[system_size] == '/'))
		return "ZooKeeper's own nodes in " TREE_SYSTEM_PATH " cannot be copied";
	return NULL;
}

const char *source_servers_parse(struct source *s, const char *text)
{
	for (s->server_count = 0; s->server_count < SOURCE_SERVERS_MAX; text++) {
		struct bytes one = {(const uint8_t *)text, strcspn(text, ",/")};
		const char *trouble = address_parse(one, &s->servers[s->server_count]);

		if (trouble == NULL)
			trouble = address_call_trouble(&s->servers[s->server_count]);
		if (trouble != NULL)
			return trouble;
		s->server_count++;
		text += one.size;
		if (*text != ',')
			return subtree_parse(s, text);
	}
	return "there are more than 16 servers";
}

bool source_secret_next(struct bytes *secrets, struct bytes *ret_secret)
{
	while (secrets->size > 0) {
		struct bytes line = {secrets->data, 0};
		size_t size;

		while (line.size < secrets->size && line.data[line.size] != '\n' &&
		       line.data[line.size] != '\r')
			line.size++;
		size = line.size + (line.size < secrets->size);
		secrets->data += size;
		secrets->size -= size;
		/* Trailing blanks stay, because they may be part of the password. */
		while ((size = utf8_blank_at((const char *)line.data)) > 0) {
			line.data += size;
			line.size -= size;
		}
		if (line.size > 0 && line.data[0] != '#') {
			*ret_secret = line;
			return true;
		}
	}
	return false;
}

/* ---- the socket ------------------------------------------------------------------------------ */

static enum error fail(struct connection *c, enum error e, const char *why)
{
	free(c->trouble);
	c->trouble = mem_strdup(why);
	return e;
}

/* Waits for one of the events, or for a step. A connection without a socket only waits. */
static enum error await(struct connection *c, short events, int step_ms, short *ret_events)
{
	const struct source *s = c->source;
	uint32_t tries = s->server_count < TRIES_IN_TIMEOUT ? s->server_count : TRIES_IN_TIMEOUT;
	struct pollfd p = {.fd = c->fd, .events = events};
	int ready = poll(&p, 1, step_ms);

	if (ready < 0 && errno != EINTR)
		return fail(c, ERROR_UNAVAILABLE, strerror(errno));
	if (!s->goes_on(s->context))
		return fail(c, ERROR_CANCELLED, "the import was interrupted");
	if (ready == 0 && clock_now_ns() - c->heard_ns > s->timeout_ns / tries)
		return fail(c, ERROR_UNAVAILABLE, "it does not answer");
	*ret_events = p.revents;
	return ERROR_OK;
}

static void hang_up(struct connection *c)
{
	if (c->fd >= 0)
		close(c->fd);
	c->fd = -1;
	c->taken_bytes = 0;
	buffer_clear(&c->unsent);
	buffer_clear(&c->received);
}

static enum error dial_place(struct connection *c, const struct names_place *place)
{
	socklen_t size = sizeof(int);
	enum error e = ERROR_OK;
	int error = 0, on = 1;
	short events = 0;

	hang_up(c);
	c->heard_ns = clock_now_ns();
	c->fd = socket(place->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (c->fd < 0 ||
	    (connect(c->fd, (const struct sockaddr *)&place->address, place->size) != 0 &&
	     errno != EINPROGRESS))
		return fail(c, ERROR_UNAVAILABLE, strerror(errno));
	while (e == ERROR_OK && events == 0)
		e = await(c, POLLOUT, STEP_MS, &events);
	if (e != ERROR_OK)
		return e;
	if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
		error = errno;
	if (error != 0)
		return fail(c, ERROR_UNAVAILABLE, strerror(error));
	(void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	return ERROR_OK;
}

/* dial() polls for the result, since it must wake up in steps anyway. */
static void lookup_done(void *context)
{
	(void)context;
}

static enum error dial(struct connection *c, const struct address *a)
{
	struct lookup *l = lookup_begin(a, LOOKUP_TIMEOUT_S, lookup_done, NULL);
	const struct names_found *found = NULL;
	enum error e = ERROR_OK;
	short events;

	c->heard_ns = clock_now_ns();
	while (e == ERROR_OK && (found = lookup_look(l)) == NULL)
		e = await(c, 0, LOOKUP_STEP_MS, &events);
	if (e == ERROR_OK) {
		e = fail(c, ERROR_UNAVAILABLE, found->trouble);
		for (uint32_t i = 0; i < found->count && e == ERROR_UNAVAILABLE; i++)
			e = dial_place(c, &found->places[i]);
	}
	lookup_end(l);
	if (e == ERROR_OK && c->source->tls != NULL &&
	    !tls_client_begin(c->source->tls, c->fd, a->host))
		return fail(c, ERROR_UNAUTHENTICATED,
			    "OpenSSL rejects this host name: use the name in its certificate");
	return e;
}

static void drop_front(struct buffer *b, size_t size)
{
	if (size > 0)
		memmove(b->data, b->data + size, b->size - size);
	b->size -= size;
}

static enum error tls_result(struct connection *c, enum error e)
{
	return e == ERROR_OK ? e : fail(c, e, tls_client_trouble(c->source->tls));
}

static enum error socket_result(struct connection *c, ssize_t n, size_t *ret_size)
{
	if (n < 0 && errno != EAGAIN && errno != EINTR)
		return fail(c, ERROR_UNAVAILABLE, strerror(errno));
	*ret_size = n > 0 ? (size_t)n : 0;
	return ERROR_OK;
}

static enum error send_some(struct connection *c, size_t *ret_size)
{
	const struct bytes b = buffer_view(&c->unsent);

	if (c->source->tls != NULL)
		return tls_result(c, tls_client_send(c->source->tls, b, ret_size));
	return socket_result(c, send(c->fd, b.data, b.size, MSG_NOSIGNAL), ret_size);
}

static enum error receive_some(struct connection *c, uint8_t *room, size_t *ret_size)
{
	ssize_t n;

	if (c->source->tls != NULL)
		return tls_result(c,
				  tls_client_receive(c->source->tls, room, READ_BYTES, ret_size));
	n = recv(c->fd, room, READ_BYTES, 0);
	if (n == 0)
		return fail(c, ERROR_UNAVAILABLE,
			    "it has closed the connection; if this is a TLS port, use --source-ca");
	return socket_result(c, n, ret_size);
}

/* Sends what the socket takes, and receives what it has. */
static enum error exchange(struct connection *c)
{
	const struct tls_client *tls = c->source->tls;
	size_t sent = 0, received = 0;
	enum error e = c->unsent.size > 0 ? send_some(c, &sent) : ERROR_OK;
	const bool may_send = tls == NULL || !tls_client_awaits_server(tls);
	short events = 0;
	uint8_t *room;

	if (e != ERROR_OK)
		return e;
	drop_front(&c->unsent, sent);
	e = await(c, c->unsent.size > 0 && may_send ? POLLIN | POLLOUT : POLLIN, STEP_MS, &events);
	if (e != ERROR_OK || (events & ~POLLOUT) == 0)
		return e;
	drop_front(&c->received, c->taken_bytes);
	c->taken_bytes = 0;
	room = buffer_extend(&c->received, READ_BYTES);
	CHECK(room != NULL);
	e = receive_some(c, room, &received);
	c->received.size -= READ_BYTES - received;
	c->heard_ns = clock_now_ns();
	return e;
}

/* Returns the next frame, which is valid until the next call. */
static enum error frame_next(struct connection *c, struct bytes *ret_frame)
{
	enum error e = ERROR_OK;

	while (e == ERROR_OK) {
		size_t size = c->received.size - c->taken_bytes;

		if (size >= LENGTH_BYTES) {
			struct zk_reader r = {.rest = {c->received.data + c->taken_bytes, size}};
			uint32_t length = (uint32_t)zk_read_int(&r);

			if (length > TREE_ANSWER_MAX_BYTES)
				return fail(c, ERROR_TOO_LARGE,
					    "it does not speak ZooKeeper's protocol; if this is a "
					    "TLS port, use --source-ca");
			if (r.rest.size >= length) {
				*ret_frame = (struct bytes){r.rest.data, length};
				c->taken_bytes += LENGTH_BYTES + length;
				return ERROR_OK;
			}
		}
		e = exchange(c);
	}
	return e;
}

/* ---- the session ----------------------------------------------------------------------------- */

static enum error session_begin(struct connection *c)
{
	static const uint8_t no_password[GUEST_PASSWORD_BYTES];
	struct zk_writer w = {.to = &c->unsent};
	size_t length = zk_write_later(&w);
	struct zk_reader r = {0};
	int32_t version, timeout_ms;
	enum error e;

	zk_write_int(&w, 0);
	zk_write_long(&w, (int64_t)tree_figures(c->tree)->zxid);
	zk_write_int(&w, SESSION_TIMEOUT_MS);
	zk_write_long(&w, 0);
	zk_write_text(&w, (struct bytes){no_password, sizeof(no_password)});
	zk_write_bool(&w, false); /* A read-only server may have old nodes. */
	zk_write_length(&w, length);
	e = frame_next(c, &r.rest);
	if (e != ERROR_OK)
		return e;
	version = zk_read_int(&r);
	timeout_ms = zk_read_int(&r);
	(void)zk_read_long(&r);
	(void)zk_read_text(&r);
	if (r.failed || version != 0)
		return fail(c, ERROR_MALFORMED, "it does not speak ZooKeeper's protocol");
	return timeout_ms > 0 ? ERROR_OK : fail(c, ERROR_UNAVAILABLE, "it gives no session");
}

/* Makes one request, and waits for its answer. `text` is the secret, token or path. */
static enum error request(struct connection *c, enum zk_opcode opcode, struct bytes text)
{
	int32_t xid = opcode == ZK_AUTH ? AUTH_XID : OWN_XID, answered, error;
	struct zk_writer w = {.to = &c->unsent};
	size_t length = zk_write_later(&w);
	struct zk_reader r = {0};
	enum error e;

	zk_write_int(&w, xid);
	zk_write_int(&w, opcode);
	if (opcode == ZK_AUTH) {
		zk_write_int(&w, 0);
		zk_write_text(&w, bytes_of_text("digest"));
	}
	if (opcode != ZK_CLOSE)
		zk_write_text(&w, text);
	zk_write_length(&w, length);
	if (w.failed)
		return fail(c, ERROR_MALFORMED, "it answers requests that it has not read");
	e = frame_next(c, &r.rest);
	if (e != ERROR_OK)
		return e;
	answered = zk_read_int(&r);
	(void)zk_read_long(&r);
	error = zk_read_int(&r);
	if (r.failed || answered != xid)
		return fail(c, ERROR_MALFORMED, "it sent a malformed answer");
	c->answer = r;
	if (error == ZK_OK)
		return ERROR_OK;
	if (opcode == ZK_AUTH)
		return fail(c, ERROR_UNAUTHENTICATED, "it refuses a line of --digest-file");
	return fail(c, ERROR_UNAUTHENTICATED,
		    opcode == ZK_SASL
			    ? "it refuses the user or password of --sasl-file"
			    : "it refuses requests; if it requires SASL, use --sasl-file");
}

static enum error sasl_authenticate(struct connection *c, const struct sasl_user *user)
{
	struct sasl_token response, proof;
	uint8_t nonce[SASL_NONCE_BYTES];
	struct bytes challenge;
	const char *trouble;
	enum error e = request(c, ZK_SASL, bytes_of_text(""));

	if (e != ERROR_OK && e != ERROR_UNAUTHENTICATED)
		return e;
	challenge = zk_read_text(&c->answer);
	if (e != ERROR_OK || challenge.size == 0)
		return fail(c, ERROR_UNAUTHENTICATED,
			    "it does not offer SASL DIGEST-MD5; try without --sasl-file");
	clock_random_bytes(nonce, sizeof(nonce));
	trouble = sasl_respond(tls_md5, bytes_of_text(user->name), bytes_of_text(user->password),
			       nonce, challenge, &response, &proof);
	if (trouble != NULL)
		return fail(c, ERROR_UNAUTHENTICATED, trouble);
	e = request(c, ZK_SASL, sasl_token_view(&response));
	if (e == ERROR_UNAVAILABLE)
		return fail(c, e, "the connection ended during SASL; check the user and password");
	if (e == ERROR_OK && !bytes_equal(zk_read_text(&c->answer), sasl_token_view(&proof)))
		return fail(c, ERROR_UNAUTHENTICATED,
			    "it does not confirm the user and password of --sasl-file");
	return e;
}

static enum error tree_carry(struct connection *c)
{
	while (!tree_is_done(c->tree)) {
		struct bytes frame;
		const char *trouble;
		enum error e;

		tree_ask(c->tree, &c->unsent);
		e = frame_next(c, &frame);
		if (e == ERROR_TOO_LARGE && tree_answer_too_large(c->tree))
			return ERROR_OK;
		if (e != ERROR_OK)
			return e;
		trouble = tree_answer(c->tree, frame);
		if (trouble != NULL)
			return fail(c, ERROR_MALFORMED, trouble);
		c->gives_up_at_ns = c->heard_ns + c->source->timeout_ns;
	}
	(void)request(c, ZK_CLOSE, BYTES_NONE); /* If that fails, the session expires. */
	return ERROR_OK;
}

static enum error attempt(struct connection *c, const struct address *a)
{
	struct bytes secrets = c->source->secrets, secret;
	enum error e = dial(c, a);

	if (e == ERROR_OK)
		e = session_begin(c);
	if (e == ERROR_OK && c->source->sasl != NULL)
		e = sasl_authenticate(c, c->source->sasl);
	while (e == ERROR_OK && source_secret_next(&secrets, &secret))
		e = request(c, ZK_AUTH, secret);
	/* A follower may be behind its leader until it has answered this. */
	if (e == ERROR_OK)
		e = request(c, ZK_SYNC, bytes_of_text("/"));
	if (e == ERROR_OK)
		e = tree_carry(c);
	hang_up(c);
	tree_ask_again(c->tree);
	return e == ERROR_TOO_LARGE ? ERROR_MALFORMED : e;
}

enum error source_pass(const struct source *s, struct tree *t, char **ret_trouble)
{
	struct connection c = {.source = s, .tree = t, .fd = -1};
	const struct address *a;
	enum error e;

	c.gives_up_at_ns = clock_now_ns() + s->timeout_ns;
	buffer_init(&c.unsent, UNSENT_MAX_BYTES);
	buffer_init(&c.received, LENGTH_BYTES + TREE_ANSWER_MAX_BYTES + READ_BYTES);
	for (uint32_t i = 0;; i = (i + 1) % s->server_count) {
		a = &s->servers[i];
		e = attempt(&c, a);
		if (e != ERROR_UNAVAILABLE || clock_now_ns() >= c.gives_up_at_ns)
			break;
		(void)poll(NULL, 0, STEP_MS);
		if (!s->goes_on(s->context)) {
			e = fail(&c, ERROR_CANCELLED, "the import was interrupted");
			break;
		}
	}
	if (e == ERROR_CANCELLED)
		*ret_trouble = mem_strdup(c.trouble);
	else if (e != ERROR_OK)
		*ret_trouble = mem_format(strchr(a->host, ':') != NULL
						  ? "cannot read the source at [%s]:%s: %s"
						  : "cannot read the source at %s:%s: %s",
					  a->host, a->port, c.trouble);
	free(c.trouble);
	buffer_release(&c.unsent);
	buffer_release(&c.received);
	return e;
}
