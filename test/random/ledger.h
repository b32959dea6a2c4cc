/*
 * The ledger: what all clients of a run have been told so far. It is a file that they map, and has
 * only atomic numbers, so that a client may be stopped or killed at any moment.
 *
 * A client reads the ledger before a call, and compares the answer with that. Generations of
 * contents, fencing tokens and the revisions of events are all revisions of the cell, so they can
 * be compared with each other.
 */
#ifndef CHUBBY_TEST_RANDOM_LEDGER_H
#define CHUBBY_TEST_RANDOM_LEDGER_H

#include <stdatomic.h>

#include "chubby.h"

/* The first files are in the watched directory. Each lock protects one of the others. */
#define WATCHED_FILES 12
#define SHARED_LOCKS 6
#define BURST_LOCKS 96
#define LOCKS (SHARED_LOCKS + BURST_LOCKS)
#define FILES (WATCHED_FILES + LOCKS)

#define WRITES_KEPT (1u << 18)
#define TOKENS_KEPT 16
#define COUNTS_MAX 64
#define CONTENTS_MAX_BYTES 2048
#define NEVER UINT64_MAX

struct ledger {
	_Atomic uint64_t last_write;
	struct ledger_write {
		_Atomic uint64_t id;
		_Atomic uint64_t file;
		_Atomic uint64_t generation; /* 0: not known; NEVER: the write was refused */
	} writes[WRITES_KEPT];
	_Atomic uint64_t generations[FILES]; /* the newest that an answer or an event has shown */
	struct ledger_lock {
		_Atomic uint64_t token; /* the largest */
		_Atomic uint64_t grants;
		_Atomic uint64_t tokens[TOKENS_KEPT]; /* of the latest grants */
	} locks[LOCKS];
	/* The only name in a directory is a number that rises. */
	_Atomic uint64_t name_known, name_sent;
	_Atomic uint64_t counts[COUNTS_MAX];
};

extern struct ledger *ledger;

/* A write that is about to be sent. Its contents follow from its id. */
struct write {
	uint64_t id, file;
	uint64_t known; /* the file's generation in the ledger */
	size_t size_bytes;
	char contents[CONTENTS_MAX_BYTES];
};

void ledger_open(const char *path);
/* Reports a failure, and ends the process. */
__attribute__((format(printf, 1, 2), noreturn)) void fail(const char *format, ...);
/* Does the same for a wrong answer, and marks it like violated() in lib/cases.py. */
#define wrong(...) fail("VIOLATED " __VA_ARGS__)
/* Raises the number to `value`, and returns what it was. */
uint64_t ledger_raise(_Atomic uint64_t *number, uint64_t value);

void write_prepare(uint64_t file, struct write *ret_write);
/* Judges the result. `generation` counts only with CHUBBY_OK. */
void write_judge(const struct write *w, enum chubby_code code, uint64_t generation);
/* Judges what a read has returned, and frees the contents. `known` is the file's generation in the
 * ledger before the call. `stat` may be NULL. */
void read_judge(uint64_t file, uint64_t known, struct chubby_contents *contents,
		const struct chubby_stat *stat);
void generation_judge(uint64_t file, uint64_t known, uint64_t generation);
/* Judges a grant. `known` is the lock's token in the ledger before the call. */
void grant_judge(uint64_t lock, uint64_t known, enum chubby_mode mode, uint64_t token);

#endif
