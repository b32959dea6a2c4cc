/*
 * A user of a fenced file. counter.py and counter.sh take the same arguments.
 *
 *   count FILE STOP    increments the number under a lock until the file STOP exists, and prints
 *                      each acknowledged value, or "stale" or "missing"
 *   read FILE TOKEN    prints the file
 *   write FILE TOKEN TEXT
 *
 * The exit statuses are those of `chubby fence`.
 */
#include <chubby_hold.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOCK "/ls/local/counter"
#define WAIT_MS 60000

static struct chubby_error error;

static bool increment(const char *path, const struct chubby_hold *hold)
{
	const char *name = chubby_hold_fence_name(hold);
	const uint64_t token = chubby_hold_token(hold);
	struct chubby_contents old;
	enum chubby_code code = chubby_file_read(path, name, token, WAIT_MS, &old, &error);
	char text[32];

	if (code == CHUBBY_OK) {
		(void)snprintf(text, sizeof(text), "%ld", strtol(old.data, NULL, 10) + 1);
		code = chubby_file_write(path, name, token, text, strlen(text), WAIT_MS, &error);
	}
	chubby_contents_free(&old);
	dprintf(STDOUT_FILENO, "%s\n",
		code == CHUBBY_OK          ? text
		: code == CHUBBY_LOCK_LOST ? "stale"
		: code == CHUBBY_NOT_FOUND ? "missing"
					   : error.message);
	return code == CHUBBY_OK;
}

static int count(const char *path, const char *stop)
{
	const struct chubby_hold_options options = {.lock_delay_ms = CHUBBY_NO_LOCK_DELAY};
	struct chubby_client *client = chubby_client_new(NULL);
	struct chubby_hold *hold;

	while (access(stop, F_OK) != 0) {
		if (chubby_hold_acquire(client, LOCK, 5000, &options, &hold, NULL) != CHUBBY_OK)
			continue;
		for (int left = 5; left > 0 && increment(path, hold); left--)
			continue;
		chubby_hold_free(hold);
	}
	chubby_client_free(client);
	return 0;
}

int main(int argc, char **argv)
{
	struct chubby_contents contents = {0};
	enum chubby_code code;
	uint64_t token;

	if (argc < 4)
		return 64;
	if (strcmp(argv[1], "count") == 0)
		return count(argv[2], argv[3]);
	token = strtoull(argv[3], NULL, 10);
	code = argc > 4 ? chubby_file_write(argv[2], LOCK, token, argv[4], strlen(argv[4]), WAIT_MS,
					    &error)
			: chubby_file_read(argv[2], LOCK, token, WAIT_MS, &contents, &error);
	if (code != CHUBBY_OK)
		dprintf(STDERR_FILENO, "%s\n", error.message);
	else if (contents.data != NULL)
		dprintf(STDOUT_FILENO, "%s", (const char *)contents.data);
	chubby_contents_free(&contents);
	return code == CHUBBY_OK          ? 0
	       : code == CHUBBY_NOT_FOUND ? 2
	       : code == CHUBBY_LOCK_LOST ? 3
					  : 1;
}
