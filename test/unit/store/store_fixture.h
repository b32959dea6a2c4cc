/* A store in a directory of its own, and callbacks that count and wake. Shared by store's tests. */
#ifndef CHUBBY_TEST_STORE_FIXTURE_H
#define CHUBBY_TEST_STORE_FIXTURE_H

#include "base/check.h"
#include "paxos/value.h"
#include "store/store.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PATH_BYTES 512

struct fixture {
	char root[PATH_BYTES - 64]; /* removed at the end */
	char directory[PATH_BYTES - 32];
	struct store *store;
	uint64_t number; /* of the last write */
	struct paxos_durable durable;

	pthread_mutex_t mutex;
	pthread_cond_t news;
	uint64_t persisted;
	uint64_t writes_reported;
	uint64_t reports;
	uint64_t values_back;
	struct value **returned; /* by the store, not yet dropped */
	size_t returned_count;
	struct slot state_persisted;
	struct slot trimmed;
	enum error failed;
};

struct ballot ballot_of(uint64_t round);
struct store_identity identity_make(void);

__attribute__((format(printf, 1, 2))) void fixture_shell(const char *format, ...);
void fixture_init(struct fixture *f);
void fixture_genesis(struct fixture *f);
void on_persisted(void *context, uint64_t number, uint32_t count);
void on_failed(void *context, enum error e, const char *trouble);
/* Counts of references belong to the test's thread: here they are only kept for it. */
void on_values_done(void *context, struct value **values, uint32_t count);
void fixture_release(struct fixture *f);
void on_state(void *context, struct slot slot);
void on_trimmed(void *context, struct slot slot);

/* Waits until `condition` (read under the mutex) holds; ten seconds at most. */
#define WAIT_FOR(f, condition)                                                                     \
	do {                                                                                       \
		struct timespec until;                                                             \
		int timed_out = 0;                                                                 \
		clock_gettime(CLOCK_REALTIME, &until);                                             \
		until.tv_sec += 10;                                                                \
		pthread_mutex_lock(&(f)->mutex);                                                   \
		while (!(condition) && timed_out == 0)                                             \
			timed_out = pthread_cond_timedwait(&(f)->news, &(f)->mutex, &until);       \
		pthread_mutex_unlock(&(f)->mutex);                                                 \
		assert_int_equal(timed_out, 0);                                                    \
	} while (0)

enum error fixture_try_open(struct fixture *f, const struct store_options *options);
void fixture_start(struct fixture *f);
void fixture_open_with(struct fixture *f, const struct store_options *options);
void fixture_open(struct fixture *f);
void fixture_close(struct fixture *f);
/* What a start would be told. Opens, looks and closes; the tail's values are dropped. */
enum paxos_memory fixture_memory(struct fixture *f, struct paxos_recovered *ret);
/* A value that says which slot and round it was made for. */
struct value *value_for(uint64_t slot, uint64_t round, size_t padding);
/* Submits a write of the slots `from`..`through` in `round`. */
void fixture_submit(struct fixture *f, uint64_t from, uint64_t through, uint64_t round,
		    size_t padding);
void fixture_wait(struct fixture *f);
void fixture_path(const struct fixture *f, const char *file, char *ret_path);
/* A whole file; the caller frees. */
uint8_t *file_read(const char *path, size_t *ret_size);
/* Written over, not truncated first: that would make some file systems sync on close. */
void file_write(const char *path, const uint8_t *data, size_t size);

#endif
