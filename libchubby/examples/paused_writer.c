/*
 * The most dangerous client of a lock service: it takes a lock, gives the storage its token, checks
 * that it holds the lock, is stopped for longer than its lease, and then writes without knowing
 * that it was stopped.
 *
 *   chubby fence install sqlite:FILE
 *   paused_writer FILE NAME VALUE [--no-token] [--pause]
 *
 * With --pause it stops itself (SIGSTOP) between the check and the write, as a long garbage
 * collection or a suspended machine would; continue it with SIGCONT. With --no-token it writes
 * without fencing. Ends with 0 if it has written, and with 3 if the storage refused.
 */
#include <chubby_hold.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "fenced_table.h"

#define PATH "/ls/local/fencing-demo"
#define LEASE "2s"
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

static int work(char **argv, struct chubby_hold *hold, bool use_token, bool pause_here)
{
	const struct fence f = {use_token ? chubby_hold_fence_sql(hold, CHUBBY_SQLITE)
					  : "BEGIN IMMEDIATE",
				use_token ? chubby_hold_token(hold) : 0};
	struct sqlite3 *db = fenced_open(argv[1]);
	int status = 1;

	/* This comes before anything is read there. */
	if (db != NULL && fenced_take(db, &f) == FENCED_WRITTEN) {
		/* The check is correct here, but says nothing about the time of the write below. */
		if (chubby_hold_is_held(hold) && pause_here)
			raise(SIGSTOP);
		status = write_result(db, argv, &f, chubby_hold_token(hold));
	}
	sqlite3_close(db);
	return status;
}

int main(int argc, char **argv)
{
	const struct chubby_hold_options options = {.lock_delay_ms = LOCK_DELAY_MS};
	struct chubby_config *config;
	struct chubby_client *client;
	struct chubby_hold *hold = NULL;
	struct chubby_error error;
	enum chubby_code code;
	bool use_token = true, pause_here = false;
	int status = 1;

	for (int i = 4; i < argc; i++) {
		use_token = use_token && strcmp(argv[i], "--no-token") != 0;
		pause_here = pause_here || strcmp(argv[i], "--pause") == 0;
	}
	if (argc < 4) {
		fprintf(stderr, "usage: paused_writer FILE NAME VALUE [--no-token] [--pause]\n");
		return 64;
	}
	config = chubby_config_new();
	code = chubby_config_set(config, "lease", LEASE, &error);
	client = chubby_client_new(config);
	if (code == CHUBBY_OK)
		code = chubby_hold_acquire(client, PATH, -1, &options, &hold, &error);
	if (code == CHUBBY_OK) {
		printf("%s: holds the lock, token %llu\n", argv[3],
		       (unsigned long long)chubby_hold_token(hold));
		fflush(stdout);
		status = work(argv, hold, use_token, pause_here);
	} else {
		fprintf(stderr, "paused_writer: %s\n", error.message);
	}
	chubby_hold_free(hold);
	chubby_client_free(client);
	chubby_config_free(config);
	return status;
}
