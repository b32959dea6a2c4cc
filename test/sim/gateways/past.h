/* The states that each znode has had in the canon. Paths are as ZooKeeper's clients say them. */
#ifndef CHUBBY_TEST_SIM_PAST_H
#define CHUBBY_TEST_SIM_PAST_H

#include "full.h"

/* The kinds of ZooKeeper's events. */
enum zk_change { ZK_CREATED = 1, ZK_DELETED, ZK_WRITTEN, ZK_CHILDREN };

struct zk_state {
	enum zk_change change; /* that led to it */
	uint64_t revision;     /* of the whole entry */
	bool exists;
	uint64_t mzxid;
	uint32_t write;    /* the number that its contents begin with */
	uint64_t children; /* sum of the hashes of their names */
};

struct zk_node {
	char path[APP_PATH_BYTES];
	struct zk_state *states; /* owned; the first one is its absence at revision 0 */
	uint32_t count;
	UT_hash_handle hh;
};

struct zk_past_change {
	const struct zk_node *node;
	uint32_t state;
};

struct zk_past {
	struct zk_node *nodes;          /* owned */
	struct zk_past_change *changes; /* owned; in order, without those of ZK_CHILDREN */
	uint32_t count;
};

/* What an answer shows of a node. Zero in one of the numbers means that it is not shown. */
struct zk_sight {
	bool exists, lists;
	uint64_t mzxid;
	uint32_t write;
	uint64_t children;
};

/* The first and the last of the states that an answer may show. */
struct zk_match {
	uint32_t first, last;
};

void zk_past_release(struct zk_past *p);
/* Returns the node, also one that has never existed. */
struct zk_node *zk_past_node(struct zk_past *p, struct bytes path);
/* Notes an effect, and returns the new state of its znode; NULL: it changes none. */
const struct zk_state *zk_past_note(struct zk_past *p, const struct cell *c,
				    const struct effect *f);
/* Returns false if the node did not look like that at any revision from `low` to `high`. */
bool zk_past_match(const struct zk_node *n, const struct zk_sight *sight, uint64_t low,
		   uint64_t high, struct zk_match *ret_match);
/* Returns the first state after that one which fires a watch; NULL: there is none yet. */
const struct zk_state *zk_past_firing(const struct zk_node *n, uint32_t after, bool of_children);

#endif
