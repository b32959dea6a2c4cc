/*
 * driver: the load generator of test/bench/run, on libchubby.
 *
 * The *peer* is the system under load, as peer_chubby.c presents it. A *client* has its own session
 * (with --sharing N, so many clients share one) and one key: the name of a lock, and of what is
 * read and written. Every client has at most one call in flight. Its completion, on a thread of the
 * library, starts the next call, and the main thread sleeps.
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
	VERB_READ, /* linearizable */
	VERB_WRITE,
	VERB_FILL, /* makes `size` new keys beside the client's own */
	VERB_COUNT,
};

/* What all clients of a run share. */
struct setup {
	const char *servers;  /* "host:port,host:port" */
	int64_t lease_ms;     /* of a session; 0: what the peer's clients have by default */
	bool own_connections; /* sessions of a process do not share one */
};

struct peer_world;  /* of a peer: what its clients share */
struct peer_client; /* of a peer */

/* Told once for each call that was started, on any thread. */
typedef void peer_done(void *context, bool ok);

struct peer {
	const char *name;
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
	/* These block. The first one
	 * reads the key by way of the cache. The second one does so until the cache has
	 * answered. */
	bool (*read_cached)(struct peer_client *client);
	bool (*cache_fill)(struct peer_client *client);
};

extern const struct peer peer_chubby;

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
int semaphore_run(const struct run *r);
int waiters_run(const struct run *r);

#endif
