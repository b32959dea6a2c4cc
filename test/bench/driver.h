/*
 * driver: the load of test/bench/run, the same for ours and for each of its peers.
 *
 * A *peer* is a system that is measured: ours, etcd, ZooKeeper, Redis. A *client* is a session of
 * it with a connection of its own (or a share of one: with --shared-connection all have one
 * together, with --sharing N so many), bound to one key: the name of a lock, and of what is read
 * and written. Every client has at most one call under way; its completion, on a thread of the
 * peer's library, begins the next one. So each system is driven through its own client's
 * asynchronous calls, and the main thread sleeps:
 *
 *   ours       libchubby's chubby_X_start(): two threads of the library for each connection
 *   etcd       gRPC core, one completion queue and one thread for all
 *   zookeeper  libzookeeper_mt's zoo_aX(): two threads of the library for each connection
 *   redis      hiredis' asynchronous calls, one thread with epoll for all
 */
#ifndef CHUBBY_BENCH_DRIVER_H
#define CHUBBY_BENCH_DRIVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLIENTS_MAX 32768
#define KEY_MAX_BYTES 96
#define CONTENTS_MAX_BYTES ((size_t)200 << 10)
#define CONTENTS_BYTES 100
#define FILL_CONTENTS_BYTES 16

enum verb {
	VERB_ACQUIRE,
	VERB_ACQUIRE_SHARED,
	VERB_RELEASE,
	VERB_READ,       /* linearizable */
	VERB_READ_LOCAL, /* what a server has at hand */
	VERB_WRITE,
	VERB_FILL, /* makes `size` new keys beside the client's own */
	VERB_COUNT,
};

/* What all clients of a run share. */
struct setup {
	const char *servers;  /* "host:port,host:port" */
	int64_t lease_ms;     /* of a session; 0: what the peer's clients have by default */
	int64_t call_ms;      /* longest wait of reads and writes before they are tried again */
	int64_t poll_ms;      /* where waiters of a lock poll: the mean time between two tries */
	bool own_connections; /* ours: sessions of a process do not share one */
	bool all_servers;     /* etcd: in turn over connections to all, as etcd's own client does */
};

struct peer_world;  /* of a peer: what its clients share */
struct peer_client; /* of a peer */

/* Told once for each call that was started, on any thread. */
typedef void peer_done(void *context, bool ok);

struct peer {
	const char *name;
	bool can[VERB_COUNT];
	/* NULL, and a line on standard error, on failure; so does connect. */
	struct peer_world *(*open)(const struct setup *setup);
	void (*close)(struct peer_world *world);
	/* Blocks until the session stands, and the key exists with CONTENTS_BYTES in it. `share`
	 * is NULL, or the client whose connection is to be used. Called on one thread. */
	struct peer_client *(*connect)(struct peer_world *world, uint32_t number, const char *key,
				       struct peer_client *share);
	/* Blocks. Those that share before the one whose connection it is. */
	void (*disconnect)(struct peer_client *client);
	/* `size`: bytes of contents, or how many keys. One call of a client at a time. */
	void (*start)(struct peer_client *client, enum verb verb, size_t size, peer_done *done,
		      void *context);
	/* These block, and are NULL if the peer's clients have no coherent cache. The first one
	 * reads the key by way of the cache. The second one does so until the cache has
	 * answered. */
	bool (*read_cached)(struct peer_client *client);
	bool (*cache_fill)(struct peer_client *client);
	/* How often the library has told the application of a lost connection; NULL if it never
	 * does. */
	uint32_t (*disconnections)(struct peer_client *client);
};

extern const struct peer peer_chubby, peer_etcd, peer_zookeeper, peer_redis;

/* Contents for writes; at least CONTENTS_MAX_BYTES. */
const char *contents(void);
void complain(const char *peer, const char *what, const char *why);
int64_t now_ns(void);
void pass_ns(int64_t ns);

/* A call that waits; only for peers whose calls complete on another thread. */
bool call_and_wait(const struct peer *peer, struct peer_client *client, enum verb verb,
		   size_t size);

/* ---- what was measured ---------------------------------------------------------------------- */

/* How long calls took, in units of 100 ns. */
struct samples {
	uint32_t *ticks; /* owned */
	size_t count, capacity;
	uint64_t left_out; /* beyond the maximum; they count for nothing but this */
};

void samples_add(struct samples *s, int64_t ns);
void samples_move(struct samples *s, struct samples *from);
void samples_release(struct samples *s);
struct json_t;
/* {"n": …, "p50_us": …} */
struct json_t *samples_json(struct samples *s);

/* What processes have used up to now. */
struct usage {
	int64_t cpu_ns;
	int64_t written_bytes; /* that reached the file system */
	int64_t resident_bytes;
};

#define PIDS_MAX 16
struct usage usage_of(const int pids[], size_t count);
struct usage usage_self(void);

/* ---- what a run does ------------------------------------------------------------------------ */

struct run {
	const struct peer *peer;
	struct setup setup;
	const char *work;
	const char *prefix; /* of keys */
	uint32_t clients;
	uint32_t first; /* number of the first client */
	double seconds, warm_seconds;
	size_t size;        /* bytes of a write, or keys of a fill */
	int64_t repeats;    /* of all clients together, instead of a time; 0: none */
	uint32_t sharing;   /* so many clients have a connection together */
	bool caches;        /* idle sessions have a copy of their key */
	int pids[PIDS_MAX]; /* of the servers */
	size_t pid_count;
};

/* Connects all; NULL on failure, having said why. */
struct peer_client **clients_connect(const struct run *r, struct peer_world *world, bool one_key);
void clients_disconnect(const struct run *r, struct peer_client **clients);

/* Each prints what it found and returns the exit status. */
int load_run(const struct run *r);
int idle_run(const struct run *r);
int gaps_run(const struct run *r);
int hold_run(const struct run *r);
int mixed_run(const struct run *given);
int waiters_run(const struct run *r);

#endif
