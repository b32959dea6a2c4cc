/* Knows which client watches which path, and turns the cell's events into ZooKeeper's (G5, G6). */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

#define STATE_CONNECTED 3

struct zk_path {
	UT_hash_handle hh;
	struct zk_watch *watches[ZK_WATCH_KIND_COUNT]; /* oldest first */
	const struct zk_watch
		*payer; /* its client is charged for the path; NULL: no watch is left */
	size_t watch_count;
	size_t size;
	uint8_t text[];
};

struct zk_watch {
	UT_hash_handle hh;
	struct zk_watch_key {
		struct zookeeper_client *client;
		struct zk_path *path;
		uintptr_t kind; /* as wide as the others, so that the key has no padding */
	} key;
	enum zk_watch_kind kind;      /* as it was set, which may be ZK_WATCH_ABSENCE */
	struct zk_watch *prev, *next; /* of its path and kind */
	struct zk_watch *client_prev, *client_next; /* of its client */
};

/* ---- the tables ----------------------------------------------------------------------------- */

static struct zk_path *path_find(const struct zookeeper *z, struct bytes text)
{
	struct zk_path *path = NULL;

	if (text.size > 0)
		HASH_FIND(hh, z->paths, text.data, text.size, path);
	return path;
}

static struct zk_watch *watch_find(const struct zookeeper *z, const struct zk_watch_key *key)
{
	struct zk_watch *w;

	/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): all bytes are set */
	HASH_FIND(hh, z->watches, key, sizeof(*key), w);
	return w;
}

uint32_t zk_watched_path_count(const struct zookeeper *z)
{
	return HASH_COUNT(z->paths);
}

static size_t path_bytes(const struct zk_path *path)
{
	return sizeof(*path) + path->size;
}

/* A path is stored once, so only one of its watchers is charged for it. */
static void path_charge(struct zk_path *path)
{
	for (int kind = 0; path->payer == NULL && kind < ZK_WATCH_KIND_COUNT; kind++) {
		path->payer = path->watches[kind];
		if (path->payer == NULL)
			continue;
		path->payer->key.client->watch_bytes += path_bytes(path);
		zk_client_count(path->payer->key.client);
	}
}

void zk_watch_set(struct zookeeper_client *c, struct bytes text, enum zk_watch_kind kind)
{
	struct zookeeper *z = c->z;
	struct zk_watch_key key = {c, path_find(z, text),
				   kind == ZK_WATCH_ABSENCE ? ZK_WATCH_DATA : kind};
	struct zk_watch *w;

	if (c->end != ZOOKEEPER_END_NONE || (key.path != NULL && watch_find(z, &key) != NULL))
		return;
	if (c->watch_count >= z->config.watches_max) {
		zk_limit_hit(c, "watches per client, set by --max-watches", z->config.watches_max,
			     text);
		zk_client_end(c, ZOOKEEPER_END_WATCHES, bytes_of_text("it has too many watches"));
		return;
	}
	if (key.path == NULL) {
		key.path = mem_zalloc(sizeof(*key.path) + text.size);
		key.path->size = text.size;
		memcpy(key.path->text, text.data, text.size);
		HASH_ADD_KEYPTR(hh, z->paths, key.path->text, text.size, key.path);
	}
	w = mem_zalloc(sizeof(*w));
	w->key = key;
	w->kind = kind;
	HASH_ADD(hh, z->watches, key, sizeof(key), w);
	DL_APPEND(key.path->watches[key.kind], w);
	DL_APPEND2(c->watches, w, client_prev, client_next);
	key.path->watch_count++;
	c->watch_count++;
	c->watch_bytes += sizeof(*w);
	path_charge(key.path);
	z->recursive_count += kind == ZK_WATCH_RECURSIVE;
	z->recursive_of_size[text.size] += kind == ZK_WATCH_RECURSIVE;
	z->figures->watches++;
}

/* Leaves its path in the table, for path_settle(). */
static void watch_remove(struct zookeeper *z, struct zk_watch *w)
{
	struct zookeeper_client *c = w->key.client;

	CHECK(z->watches != NULL);
	HASH_DELETE(hh, z->watches, w);
	DL_DELETE(w->key.path->watches[w->key.kind], w);
	DL_DELETE2(c->watches, w, client_prev, client_next);
	w->key.path->watch_count--;
	c->watch_count--;
	c->watch_bytes -= sizeof(*w);
	if (w->key.path->payer == w) {
		c->watch_bytes -= path_bytes(w->key.path);
		w->key.path->payer = NULL;
		path_charge(w->key.path);
	}
	zk_client_count(c);
	z->recursive_count -= w->key.kind == ZK_WATCH_RECURSIVE;
	z->recursive_of_size[w->key.path->size] -= w->key.kind == ZK_WATCH_RECURSIVE;
	z->figures->watches--;
	free(w);
}

static void path_settle(struct zookeeper *z, struct zk_path *path)
{
	if (path == NULL || path->watch_count > 0)
		return;
	CHECK(z->paths != NULL);
	HASH_DELETE(hh, z->paths, path);
	free(path);
}

bool zk_watch_find(struct zookeeper_client *c, struct bytes text, enum zk_watch_kind kind,
		   bool removes)
{
	const struct zk_watch_key key = {c, path_find(c->z, text), kind};
	struct zk_watch *w = watch_find(c->z, &key);

	if (w == NULL)
		return false;
	if (removes) {
		watch_remove(c->z, w);
		path_settle(c->z, key.path);
	}
	return true;
}

void zk_watches_drop(struct zookeeper_client *c)
{
	while (c->watches != NULL) {
		struct zk_path *path = c->watches->key.path;

		watch_remove(c->z, c->watches);
		path_settle(c->z, path);
	}
}

void zk_watches_visit(struct zookeeper_client *c,
		      void (*visit)(struct zookeeper_client *, struct bytes, enum zk_watch_kind))
{
	for (const struct zk_watch *w = c->watches; w != NULL; w = w->client_next)
		visit(c, (struct bytes){w->key.path->text, w->key.path->size}, w->kind);
}

/* ---- events --------------------------------------------------------------------------------- */

struct event {
	enum zk_event kind;
	struct bytes path;
	struct bytes rights; /* empty: everybody may hear of it */
	int64_t zxid;
};

void zk_event_send(struct zookeeper_client *c, enum zk_event kind, struct bytes path, int64_t zxid)
{
	struct zk_frame f;

	/* A client that reconnects must not claim to have seen the changes of a gap. */
	if (c->resync != NULL)
		zxid = -1;
	if (zk_snapshot_is_paging(c->reader)) {
		zk_snapshot_hold_event(c, (int32_t)kind, path, zxid);
		return;
	}
	f = zk_frame_begin(c);
	zk_write_int(&f.w, ZK_EVENT_XID);
	zk_write_long(&f.w, zxid);
	zk_write_int(&f.w, ZK_OK);
	zk_write_int(&f.w, (int32_t)kind);
	zk_write_int(&f.w, STATE_CONNECTED);
	zk_write_text(&f.w, path);
	(void)zk_frame_end(c, &f);
	c->z->figures->events++;
}

/* Tells each watcher of that kind, unless another of its watches has told it of this event. */
static void watchers_tell(struct zookeeper *z, struct zk_path *path, enum zk_watch_kind kind,
			  const struct event *e)
{
	struct zk_watch *w, *next;

	if (path == NULL)
		return;
	DL_FOREACH_SAFE(path->watches[kind], w, next) {
		struct zookeeper_client *c = w->key.client;

		/* This change would hide the evidence of an earlier one in the gap. */
		if (c->resync != NULL &&
		    (kind == ZK_WATCH_PERSISTENT || kind == ZK_WATCH_RECURSIVE))
			zk_resync_fail(c);
		if (c->told_event != z->event_number && zk_may(c, e->rights, ZNODE_MAY_READ))
			zk_event_send(c, e->kind, e->path, e->zxid);
		c->told_event = z->event_number;
		if (kind == ZK_WATCH_DATA || kind == ZK_WATCH_CHILDREN)
			watch_remove(z, w);
	}
}

static void event_tell(struct zookeeper *z, const struct event *e)
{
	struct zk_path *path = path_find(z, e->path);

	z->event_number++;
	if (e->kind != ZK_CHILDREN_CHANGED)
		watchers_tell(z, path, ZK_WATCH_DATA, e);
	if (e->kind == ZK_DELETED || e->kind == ZK_CHILDREN_CHANGED)
		watchers_tell(z, path, ZK_WATCH_CHILDREN, e);
	watchers_tell(z, path, ZK_WATCH_PERSISTENT, e);
	path_settle(z, path);
}

struct bytes zk_path_parent(struct bytes path)
{
	do
		path.size--;
	while (path.size > 1 && path.data[path.size] != '/');
	return path;
}

void zk_watches_fire(struct zookeeper *z, enum zk_event kind, struct bytes path,
		     const struct wire_event *from)
{
	const struct event e = {kind, path, from->rights, (int64_t)from->revision};

	if (z->paths == NULL)
		return;
	event_tell(z, &e);
	for (struct bytes above = path; z->recursive_count > 0; above = zk_path_parent(above)) {
		/* Hashing every ancestor of a deep node would take milliseconds. */
		if (above.size <= ZNODE_PATH_MAX_BYTES && z->recursive_of_size[above.size] > 0)
			watchers_tell(z, path_find(z, above), ZK_WATCH_RECURSIVE, &e);
		if (above.size == 1)
			break;
	}
	if (kind != ZK_WRITTEN && path.size > 1)
		event_tell(z, &(struct event){ZK_CHILDREN_CHANGED, zk_path_parent(path), BYTES_NONE,
					      e.zxid});
}
