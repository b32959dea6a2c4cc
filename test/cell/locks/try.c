/*
 * Asks for a lock without waiting for it, in each form that there is. For each line of its input
 * (acquire, start, lock, release) it prints the code and how many milliseconds the call took.
 * usage: try PATH
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct chubby *cell;
static struct chubby_handle *handle;
static struct chubby_lock *lock;

static int64_t now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * INT64_C(1000) + t.tv_nsec / 1000000;
}

static enum chubby_code try_it(const char *form, const char *path, struct chubby_error *error)
{
	struct chubby_acquire_options options = chubby_acquire_options_default();
	struct chubby_call *call;
	enum chubby_code code;

	options.wait_ms = -1;
	options.lock_delay_ms = 0;
	if (strcmp(form, "acquire") == 0)
		return chubby_acquire(handle, &options, error);
	if (strcmp(form, "start") == 0) {
		code = chubby_acquire_start(handle, &options, NULL, NULL, &call, error);
		return code != CHUBBY_OK ? code : chubby_acquire_finish(call, error);
	}
	if (strcmp(form, "lock") == 0) {
		code = chubby_lock(cell, path, &options, &lock, error);
		if (code == CHUBBY_OK)
			chubby_unlock(lock);
		return code;
	}
	return chubby_release(handle, error);
}

int main(int argc, char **argv)
{
	struct chubby_error error = {0};
	char form[32];

	if (argc != 2)
		return 64;
	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK ||
	    chubby_open(cell, argv[1], CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &handle, NULL,
			&error) != CHUBBY_OK) {
		fprintf(stderr, "try: %s\n", error.message);
		return 1;
	}
	printf("ready\n");
	fflush(stdout);
	while (fgets(form, sizeof(form), stdin) != NULL) {
		int64_t began_ms = now_ms();
		enum chubby_code code;

		form[strcspn(form, "\n")] = '\0';
		code = try_it(form, argv[1], &error);
		printf("%s %" PRId64 "\n", chubby_code_name(code), now_ms() - began_ms);
		fflush(stdout);
	}
	chubby_disconnect(cell);
	return 0;
}
