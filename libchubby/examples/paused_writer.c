/*
 * The most dangerous client of a lock service: it takes a lock, gives the storage its token, checks
 * that it holds the lock, is stopped for longer than its lease, and then writes without knowing
 * that it was stopped.
 *
 *   paused_writer FILE NAME VALUE [--no-token] [--pause]
 *
 * With --pause it stops itself (SIGSTOP) between the check and the write, as a long garbage
 * collection or a suspended machine would; continue it with SIGCONT. With --no-token it writes
 * without fencing. Ends with 0 if it has written, and with 3 if the storage refused.
 */
#include <chubby.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "fenced_table.h"

#define PATH "/ls/local/fencing-demo"
#define LEASE_MS 2000
#define LOCK_DELAY_MS 500

static int write_result(struct sqlite3 *db, char **argv, const struct fence *f, uint64_t token)
{
	enum fenced_result result = fenced_write(db, f, argv[2], argv[3]);

	printf("%s: %s with token %llu\n", argv[3],
	       result == FENCED_WRITTEN   ? "written"
	       : result == FENCED_REFUSED ? "REFUSED by the storage"
					  : sqlite3_errmsg(db),
	       (unsigned long long)token);
	return (int)result;
}

static int work(char **argv, const struct chubby_lock *lock, bool use_token, bool pause_here)
{
	const struct fence f = {chubby_lock_fence_name(lock),
				use_token ? chubby_lock_token(lock) : 0};
	struct sqlite3 *db = fenced_open(argv[1]);
	int status = 1;

	/* This comes before anything is read there. */
	if (db != NULL && f.lock != NULL && fenced_take(db, &f) == FENCED_WRITTEN) {
		/* The check is correct here, but says nothing about the time of the write below. */
		if (chubby_lock_is_held(lock) && pause_here)
			raise(SIGSTOP);
		status = write_result(db, argv, &f, chubby_lock_token(lock));
	}
	sqlite3_close(db);
	return status;
}

int main(int argc, char **argv)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_acquire_options acquire = chubby_acquire_options_default();
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;
	bool use_token = true, pause_here = false;
	int status;

	for (int i = 4; i < argc; i++) {
		use_token = use_token && strcmp(argv[i], "--no-token") != 0;
		pause_here = pause_here || strcmp(argv[i], "--pause") == 0;
	}
	if (argc < 4) {
		fprintf(stderr, "usage: paused_writer FILE NAME VALUE [--no-token] [--pause]\n");
		return 64;
	}
	options.lease_ms = LEASE_MS;
	acquire.lock_delay_ms = LOCK_DELAY_MS;
	if (chubby_connect(&options, &cell, &error) != CHUBBY_OK) {
		fprintf(stderr, "paused_writer: %s\n", error.message);
		return 1;
	}
	if (chubby_lock(cell, PATH, &acquire, &lock, &error) != CHUBBY_OK) {
		fprintf(stderr, "paused_writer: %s\n", error.message);
		chubby_disconnect(cell);
		return 1;
	}
	printf("%s: holds the lock, token %llu\n", argv[3],
	       (unsigned long long)chubby_lock_token(lock));
	fflush(stdout);
	status = work(argv, lock, use_token, pause_here);
	chubby_unlock(lock);
	chubby_disconnect(cell);
	return status;
}
