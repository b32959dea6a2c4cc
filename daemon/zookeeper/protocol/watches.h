/* The watches of clients, and their restoration after missed changes. */
#ifndef CHUBBY_ZOOKEEPER_WATCHES_H
#define CHUBBY_ZOOKEEPER_WATCHES_H

#include "zookeeper/protocol/records/records.h"
#include "zookeeper/protocol/zookeeper.h"

#include "wire/message.h"

enum zk_watch_kind {
	ZK_WATCH_DATA,
	ZK_WATCH_CHILDREN,
	ZK_WATCH_PERSISTENT,
	ZK_WATCH_RECURSIVE,
	ZK_WATCH_KIND_COUNT,
	ZK_WATCH_ABSENCE, /* is kept as a watch of data whose node did not exist */
};

enum zk_event { ZK_CREATED = 1, ZK_DELETED, ZK_WRITTEN, ZK_CHILDREN_CHANGED };

/* ---- watches.c ---- */
void zk_watch_set(struct zookeeper_client *c, struct bytes text, enum zk_watch_kind kind);
/* Returns whether the client had that watch. */
bool zk_watch_find(struct zookeeper_client *c, struct bytes text, enum zk_watch_kind kind,
		   bool removes);
void zk_watches_drop(struct zookeeper_client *c);
uint32_t zk_watched_path_count(const struct zookeeper *z);
/* Calls `visit` for each watch of the client. It must not add or remove watches. */
void zk_watches_visit(struct zookeeper_client *c,
		      void (*visit)(struct zookeeper_client *, struct bytes, enum zk_watch_kind));
/* The path must not be "/". */
struct bytes zk_path_parent(struct bytes path);
void zk_event_send(struct zookeeper_client *c, enum zk_event kind, struct bytes path, int64_t zxid);
/* Tells the watchers that the node was made, deleted or written. */
void zk_watches_fire(struct zookeeper *z, enum zk_event kind, struct bytes path,
		     const struct wire_event *from);

/* ---- resync.c --------- */
/* Begins to restore the client's watches, which may have missed changes after that revision. */
void zk_resync_begin(struct zookeeper_client *c, uint64_t since);
void zk_resync_fail(struct zookeeper_client *c);

#endif
