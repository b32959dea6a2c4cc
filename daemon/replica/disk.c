/*
 * Waits for a disk that failed, or is full.
 *
 * A disk that fails may also hang for minutes. So a thread tests it, and nothing ever waits for
 * that thread: replica_disk_works_again() only looks whether it is done. The last of the two to let
 * go frees what both use.
 */
#include "replica/replica_internal.h"

#include <stdatomic.h>

#include "replica/disk_wait.h"

/* Time between two tests of a disk that failed. */
#define TRY_EVERY_NS (1 * NS_PER_S)

struct disk_test {
	atomic_bool done; /* one of the two has let go */
	int64_t began_ns;
	char *directory; /* owned */
	/* Set before the thread lets go. */
	enum error error;
	char *trouble; /* owned */
};

static void unref(struct disk_test *t)
{
	if (!atomic_exchange(&t->done, true))
		return;
	free(t->directory);
	free(t->trouble);
	free(t);
}

static void *test_main(void *test)
{
	struct disk_test *t = test;

	t->error = store_probe(t->directory, &t->trouble);
	unref(t);
	return NULL;
}

/* Starts a test. If there is no thread for it, the test counts as failed: there will be another. */
static struct disk_test *test_begin(const char *directory)
{
	struct disk_test *t = mem_zalloc(sizeof(*t));

	t->directory = mem_strdup(directory);
	t->began_ns = clock_now_ns();
	t->error = ERROR_RESOURCE_EXHAUSTED;
	if (!thread_begin(test_main, t, NULL))
		atomic_store(&t->done, true);
	return t;
}

bool replica_disk_works_again(struct replica *r)
{
	struct disk_test *t = r->disk_test;
	bool good;

	if (t == NULL) {
		r->disk_test = test_begin(r->config->data);
		return false;
	}
	if (!atomic_load(&t->done) || clock_now_ns() < t->began_ns + TRY_EVERY_NS)
		return false;
	good = t->error == ERROR_OK;
	/* The store has only SQLite's words for the failure; these say more. */
	if (t->trouble != NULL)
		engine_storage_failed(r->engine, replica_time(), t->error, t->trouble);
	replica_disk_test_end(r);
	return good;
}

void replica_disk_test_end(struct replica *r)
{
	if (r->disk_test != NULL)
		unref(r->disk_test);
	r->disk_test = NULL;
}

/* Waits for room. It does not end the process: a supervisor that restarts it each time gives up
 * after a while, and then nobody would start it when there is room. */
enum replica_exit replica_await_room(const struct replica *r)
{
	char *trouble = NULL;
	enum error e;

	log_error("the disk is full: this replica starts when there is room");
	service_wait("The disk is full: waits for room.");
	do {
		free(trouble);
		trouble = NULL;
		if (disk_wait())
			return REPLICA_STOPPED;
		e = store_probe(r->config->data, &trouble);
	} while (e != ERROR_OK);
	return REPLICA_STORAGE_FAILED;
}
