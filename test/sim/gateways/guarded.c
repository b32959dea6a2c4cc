/*
 * Clients also use nodes with ACLs, and containers. A client's identities depend on the number of
 * its connection, so its rights change whenever it reconnects.
 *
 *   /g0         belongs to a range with half of the addresses
 *   /g1         belongs to a digest, which every third connection proves
 *   /g2         is readable by everybody, and writable from one address
 *   /cN, /cN/a  are a container and its child; N grows with time, so old containers are swept
 */
#include "gateways/internal.h"

#include <stdio.h>
#include <string.h>

#define ADDRESSES 4
#define GUARDED 3
#define CONTAINER_USED_NS (10 * NS_PER_S)
#define SECRET "user:x"
#define DIGEST "user:xxxxxxxxxxxxxxxxxxxxxxxxxxxx"

enum { FLAG_EPHEMERAL = 1, FLAG_CONTAINER = 4 };

/* ---- identities ----------------------------------------------------------------------------- */

struct bytes zk_guarded_address(const struct zk_connection *k)
{
	static const char addresses[ADDRESSES][12] = {"192.0.2.4", "192.0.2.5", "192.0.2.6",
						      "192.0.2.7"};

	return bytes_of_text(addresses[k->id % ADDRESSES]);
}

void zk_guarded_digest(void *context, struct bytes secret, char ret_text[ZOOKEEPER_DIGEST_BYTES])
{
	memset(ret_text, secret.data[secret.size - 1], ZOOKEEPER_DIGEST_BYTES);
}

static bool has_digest(const struct zk_connection *k)
{
	return k->id % 3 == 0;
}

void zk_guarded_connected(struct world *w, struct zk_client *c)
{
	struct zk_request r = {.opcode = ZK_AUTH};
	struct buffer frame;

	if (!has_digest(c->connection))
		return;
	zk_client_frame(c, &r, &frame);
	jute_put_int(&frame, 0);
	jute_put_text(&frame, "digest");
	jute_put_text(&frame, SECRET);
	zk_client_send(w, c, &r, &frame);
}

/* ---- requests ------------------------------------------------------------------------------- */

static bool may(const struct zk_connection *k, const char *path, enum zk_opcode opcode)
{
	if (opcode != ZK_GET_DATA && opcode != ZK_SET_DATA)
		return true;
	if (strcmp(path, "/g0") == 0)
		return k->id % ADDRESSES < 2;
	if (strcmp(path, "/g1") == 0)
		return has_digest(k);
	return strcmp(path, "/g2") != 0 || opcode == ZK_GET_DATA || k->id % ADDRESSES == 3;
}

static void entry_put(struct buffer *frame, int32_t bits, const char *scheme, const char *id)
{
	jute_put_int(frame, bits);
	jute_put_text(frame, scheme);
	jute_put_text(frame, id);
}

static void acl_put(struct buffer *frame, const char *path)
{
	jute_put_int(frame, strcmp(path, "/g2") == 0 ? 2 : 1);
	if (strcmp(path, "/g0") == 0) {
		entry_put(frame, ZNODE_MAY_ALL, "ip", "192.0.2.4/31");
	} else if (strcmp(path, "/g1") == 0) {
		entry_put(frame, ZNODE_MAY_ALL, "digest", DIGEST);
	} else if (strcmp(path, "/g2") == 0) {
		entry_put(frame, ZNODE_MAY_READ, "world", "anyone");
		entry_put(frame, ZNODE_MAY_WRITE, "ip", "192.0.2.7");
	} else {
		entry_put(frame, ZNODE_MAY_ALL, "world", "anyone");
	}
}

static void request_send(struct world *w, struct zk_client *c, enum zk_opcode opcode,
			 const char *path, int32_t flags)
{
	struct zk_request r = {.opcode = opcode,
			       .node = zk_past_node(&w->gateways->past, bytes_of_text(path)),
			       .is_forbidden = !may(c->connection, path, opcode),
			       .may_lack_parent = strchr(path + 1, '/') != NULL};
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	jute_put_text(&frame, path);
	if (opcode != ZK_GET_DATA && opcode != ZK_DELETE) {
		r.write = zk_write_new(w, c, 1, true);
		w->gateways->writes[r.write].is_refused = r.is_forbidden;
		jute_put_bytes(&frame, (struct bytes){(const uint8_t *)&r.write, sizeof(r.write)});
	}
	if (opcode == ZK_GET_DATA) {
		jute_put_bool(&frame, false);
	} else if (opcode == ZK_SET_DATA || opcode == ZK_DELETE) {
		jute_put_int(&frame, -1);
	} else {
		acl_put(&frame, path);
		jute_put_int(&frame, flags);
	}
	zk_client_send(w, c, &r, &frame);
}

void zk_guarded_act(struct world *w, struct zk_client *c)
{
	static const enum zk_opcode opcodes[] = {ZK_CREATE, ZK_GET_DATA, ZK_SET_DATA};
	const unsigned newest = (unsigned)(w->now_ns / CONTAINER_USED_NS);
	const uint64_t kind = rng_below(zk_rng(w), 10);
	char path[APP_PATH_BYTES];

	if (kind < 6) {
		snprintf(path, sizeof(path), "/g%u", (unsigned)rng_below(zk_rng(w), GUARDED));
		request_send(w, c, opcodes[kind % 3], path, 0);
	} else if (kind == 6) {
		snprintf(path, sizeof(path), "/c%u", newest);
		request_send(w, c, ZK_CREATE_CONTAINER, path, FLAG_CONTAINER);
	} else {
		/* A child of an older container races with the sweep. */
		snprintf(path, sizeof(path), "/c%u/a",
			 (unsigned)rng_between(zk_rng(w), newest > 3 ? newest - 3 : 0, newest));
		request_send(w, c, kind == 7 ? ZK_CREATE : ZK_DELETE, path, FLAG_EPHEMERAL);
	}
}

/* ---- the sweep ------------------------------------------------------------------------------ */

void zk_guarded_changed(struct world *w, const struct zk_past_change *change)
{
	const struct zk_state *s = &change->node->states[change->state];
	const char *path = change->node->path;

	if (s->change != ZK_DELETED || path[1] != 'c' ||
	    path[2 + strspn(path + 2, "0123456789")] != '\0')
		return;
	sim_trace(w, "container %s is swept", path);
	if (s[-1].change != ZK_CHILDREN || s[-1].children != 0)
		sim_fail(w, "container %s is swept, and has not lost its last child", path);
}
