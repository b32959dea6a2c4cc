/*
 * The contract of chubby_fence(3).
 *
 *   fence_calls files      checks the file calls in the present directory, and prints nothing
 *   fence_calls sql LOCK   prints a line with the SQL of each database: without a hold, while a
 *                          hold waits, and for two holds in turn, which have ended by then
 */
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "chubby_hold.h"
#include "want.h"

#define LOCK "/ls/berlin/job"
#define THREADS 4
#define ROUNDS 100

static enum chubby_code put(const char *path, uint64_t token, const char *text)
{
	return chubby_file_write(path, LOCK, token, text, strlen(text), -1, &error);
}

static enum chubby_code get(const char *path, uint64_t token, long *ret_value)
{
	struct chubby_contents contents = {&error, 1};
	const enum chubby_code code = chubby_file_read(path, LOCK, token, -1, &contents, &error);

	WANT(code == CHUBBY_OK ? strlen(contents.data) == contents.size_bytes
			       : contents.data == NULL && error.code == code);
	*ret_value = code == CHUBBY_OK ? strtol(contents.data, NULL, 10) : -1;
	chubby_contents_free(&contents);
	return code;
}

static mode_t mode_of(const char *path)
{
	struct stat status;

	WANT(stat(path, &status) == 0);
	return status.st_mode & 0777;
}

static void rule(void)
{
	long value;

	umask(027);
	WANT_CODE(get("a", 5, &value), CHUBBY_NOT_FOUND);
	WANT_CODE(put("a", 4, "4"), CHUBBY_LOCK_LOST);
	WANT_OK(put("a", 5, "5"));
	WANT(mode_of("a") == 0640 && chmod("a", 0604) == 0);
	WANT_OK(chubby_file_write("a", "/ls/local/job", 6, NULL, 0, 0, NULL));
	WANT(get("a", 7, &value) == CHUBBY_OK && value == 0 && mode_of("a") == 0604);
	WANT_CODE(get("a", 6, &value), CHUBBY_LOCK_LOST);
	WANT_CODE(chubby_file_write("a", "/ls/paris/job", 9, "", 0, 0, &error),
		  CHUBBY_INVALID_ARGUMENT);
	WANT_OK(put("a", 7, "7"));
}

static void refusals(void)
{
	char long_path[1001];
	long value;
	int fd;

	WANT_CODE(put("b", 0, ""), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(put("b", UINT64_MAX, ""), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(put(NULL, 1, ""), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_file_write("b", "", 1, "", 0, 0, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_file_write("b", NULL, 1, "", 0, 0, NULL), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_file_write("b", LOCK, 1, NULL, 1, 0, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_file_read("b", LOCK, 1, 0, NULL, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_file_write("b", LOCK, 1, "", CHUBBY_FENCED_FILE_MAX_BYTES + 1, 0, &error),
		  CHUBBY_TOO_LARGE);
	WANT(symlink("a", "link") == 0 && put("link", 9, "") == CHUBBY_WRONG_KIND);
	/* NOT_FOUND would tell the caller that its token was recorded. */
	WANT_CODE(get("no/such", 1, &value), CHUBBY_STORAGE_IO);
	for (size_t i = 0; i < sizeof(long_path); i++)
		long_path[i] = i % 100 == 50 ? '/' : 'x';
	long_path[sizeof(long_path) - 1] = '\0';
	WANT(put(long_path, 1, "") == CHUBBY_STORAGE_IO && strstr(error.message, "cannot write"));

	WANT(put("c", 1, "") == CHUBBY_OK && truncate("c", CHUBBY_FENCED_FILE_MAX_BYTES + 1) == 0);
	WANT_CODE(get("c", 1, &value), CHUBBY_TOO_LARGE);
	fd = open("c.fence", O_RDWR);
	WANT(flock(fd, LOCK_EX) == 0);
	WANT_CODE(chubby_file_write("c", LOCK, 2, "", 0, 0, &error), CHUBBY_BUSY);
	WANT_CODE(chubby_file_write("c", LOCK, 2, "", 0, -2, &error), CHUBBY_BUSY);
	WANT_CODE(chubby_file_write("c", LOCK, 2, "", 0, 20, &error), CHUBBY_DEADLINE_EXCEEDED);
	WANT(ftruncate(fd, 7) == 0 && close(fd) == 0);
	WANT_CODE(put("c", 2, ""), CHUBBY_STORAGE_CORRUPT);
}

static _Atomic(uint64_t) last_token;
static atomic_long updates;

static bool increment(uint64_t token)
{
	char text[32];
	long value;

	if (get("d", token, &value) != CHUBBY_OK)
		return false;
	(void)snprintf(text, sizeof(text), "%ld", value + 1);
	return put("d", token, text) == CHUBBY_OK;
}

/* Each round takes a new token, and so deposes the other threads. */
static void *rival(void *unused)
{
	for (int round = 0; round < ROUNDS; round++) {
		const uint64_t token = ++last_token;
		int left = 3;

		for (; left > 0 && increment(token); left--)
			updates++;
		WANT(left == 0 || error.code == CHUBBY_LOCK_LOST);
	}
	return unused;
}

static void *cancelled(void *unused)
{
	WANT(pthread_cancel(pthread_self()) == 0);
	WANT_OK(put("e", 1, "1"));
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
	return unused;
}

/* Children that are forked meanwhile inherit the fence's descriptor, and outlive the calls. */
static void threads(void)
{
	pthread_t all[THREADS];
	void *result = &error;
	int ends[2];
	long value;

	WANT(pipe(ends) == 0 && put("d", ++last_token, "0") == CHUBBY_OK);
	for (int i = 0; i < THREADS; i++)
		WANT(pthread_create(&all[i], NULL, rival, NULL) == 0);
	for (int i = 0; i < 50; i++) {
		if (fork() == 0)
			_exit(close(ends[1]) + (int)read(ends[0], &value, 1));
	}
	for (int i = 0; i < THREADS; i++)
		WANT(pthread_join(all[i], NULL) == 0);
	WANT(get("d", last_token, &value) == CHUBBY_OK && value == updates && value >= 3);
	close(ends[1]);
	while (wait(NULL) > 0)
		continue;
	WANT(pthread_create(&all[0], NULL, cancelled, NULL) == 0);
	WANT(pthread_join(all[0], &result) == 0 && result == NULL);
}

static void closed_output(void)
{
	close(STDOUT_FILENO);
	WANT_OK(put("e", 2, "2"));
	WANT(dup(STDERR_FILENO) > STDERR_FILENO && write(STDOUT_FILENO, "x", 1) < 0);
}

static void *sql_get(void *hold)
{
	return (void *)(uintptr_t)chubby_hold_fence_sql(hold, CHUBBY_MARIADB);
}

static void sql_print(struct chubby_hold *hold)
{
	for (int database = CHUBBY_POSTGRESQL; database <= CHUBBY_SQLITE + 1; database++)
		puts(chubby_hold_fence_sql(hold, (enum chubby_database)database));
}

static void sql(const char *lock)
{
	const struct chubby_hold_options background = {.background = true};
	struct chubby_client *client = chubby_client_new(NULL);
	struct chubby_hold *first, *second;
	pthread_t all[THREADS];

	sql_print(NULL);
	WANT_OK(chubby_hold_acquire(client, lock, -1, NULL, &first, &error));
	WANT_OK(chubby_hold_acquire(client, lock, -1, &background, &second, &error));
	sql_print(second);
	for (int i = 0; i < THREADS; i++)
		WANT(pthread_create(&all[i], NULL, sql_get, first) == 0);
	for (int i = 0; i < THREADS; i++) {
		void *text;

		WANT(pthread_join(all[i], &text) == 0 && text == sql_get(first));
	}
	chubby_hold_release(first, NULL);
	WANT(chubby_hold_wait(second, -1, &error) == CHUBBY_HOLD_HELD);
	chubby_hold_release(second, NULL);
	sql_print(first);
	sql_print(second);
	chubby_hold_free(first);
	chubby_hold_free(second);
	chubby_client_free(client);
}

int main(int argc, char **argv)
{
	if (argc == 3) {
		sql(argv[2]);
		return 0;
	}
	rule();
	refusals();
	threads();
	closed_output();
	return 0;
}
