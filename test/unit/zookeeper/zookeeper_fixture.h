/*
 * The layer for ZooKeeper with a real session core, whose master the test plays. The calls that the
 * layer makes wait in a list, as the wire would carry them, until the test answers them.
 */
#ifndef CHUBBY_TEST_ZOOKEEPER_FIXTURE_H
#define CHUBBY_TEST_ZOOKEEPER_FIXTURE_H

#include "zookeeper/protocol/records/records.h"
#include "zookeeper/protocol/zookeeper.h"

#include "base/check.h"

#define TIMEOUT_NS (6 * NS_PER_S) /* of the fixture's clients */

struct sent_call {
	uint64_t id;
	struct request r;
};

struct gateway {
	struct zookeeper_config config;
	struct zookeeper_figures figures;
	struct session *session;
	struct zookeeper *z;
	int64_t now_ns;
	uint64_t question, link, keep_alive, revision;
	bool is_partitioned;          /* KeepAlives get no answer */
	struct sent_call calls[1024]; /* without an answer, oldest first; no KeepAlives */
	uint32_t call_count;
	struct arena arena;
	struct buffer record; /* that a client is about to send */
	struct zk_writer w;   /* writes it */
};

/* A frame that a client has received. */
struct got {
	bool is_there;
	int32_t xid, error;
	int64_t zxid;
	struct zk_reader body;
};

/* Return a gateway that waits for the answer to its Open, or one that serves. `limits` may be
 * NULL. */
struct gateway *gateway_new(const struct zookeeper_config *limits);
struct gateway *gateway_start(const struct zookeeper_config *limits);
void gateway_end(struct gateway *g);
void gateway_run(struct gateway *g);
void gateway_wait(struct gateway *g, int64_t duration_ns);

/* Returns how many calls of that kind wait, and the n-th of them, from 0. */
uint32_t calls_of(const struct gateway *g, enum message_kind kind);
const struct request *call_of(const struct gateway *g, enum message_kind kind, uint32_t n);
/* Answers that call. A reply without an error and a revision gets the next revision, and a node
 * for each operation or item if it has none. */
void call_answer(struct gateway *g, enum message_kind kind, uint32_t n, struct reply r);
void call_ok(struct gateway *g, enum message_kind kind);
void event_push(struct gateway *g, enum wire_event_kind kind, const char *name,
		struct bytes rights);

struct zookeeper_client *client_new(struct gateway *g);
/* Sends the first frame. */
void client_greet(struct gateway *g, struct zookeeper_client *c, uint64_t guest, int64_t seen_zxid);
/* Returns a client that has its session, and has read the answer. */
struct zookeeper_client *client_connected(struct gateway *g);
/* Begins a request in `g->w`, and sends it. */
struct zk_writer *request_begin(struct gateway *g, int32_t xid, int32_t opcode);
void request_send(struct gateway *g, struct zookeeper_client *c);
struct got client_get(struct gateway *g, struct zookeeper_client *c);

#endif
