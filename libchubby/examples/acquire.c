/*
 * Waits five seconds for a lock, and shows that its sequencer is valid only while the lock is held.
 *
 *   acquire /ls/local/job
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static int work(struct chubby *cell, struct chubby_handle *h)
{
	struct chubby_acquire_options options = chubby_acquire_options_default();
	struct chubby_error error;
	char sequencer[CHUBBY_SEQUENCER_MAX_BYTES + 1];
	uint64_t token;

	options.wait_ms = 5000;
	options.lock_delay_ms = 1000; /* if this process fails, the next one waits this long */
	if (chubby_acquire(h, &options, &error) != CHUBBY_OK) {
		fprintf(stderr, "acquire: %s\n", error.message);
		return error.code == CHUBBY_DEADLINE_EXCEEDED ? 75 : 1;
	}
	printf("holding %s with token %" PRIu64 "\n", chubby_path(h), chubby_token(h));
	/* This needs a copy, since a handle without its lock has no sequencer. */
	snprintf(sequencer, sizeof(sequencer), "%s", chubby_sequencer(h));
	/* Another process that got the sequencer checks it like this: */
	if (chubby_check_sequencer(cell, sequencer, &token, &error) == CHUBBY_OK)
		printf("the sequencer is valid, with token %" PRIu64 "\n", token);
	if (chubby_release(h, &error) != CHUBBY_OK) {
		fprintf(stderr, "acquire: %s\n", error.message);
		return 1;
	}
	if (chubby_check_sequencer(cell, sequencer, NULL, &error) == CHUBBY_SEQUENCER_INVALID)
		printf("released: the sequencer is no longer valid\n");
	return 0;
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/job";
	struct chubby_error error;
	struct chubby_handle *h;
	struct chubby *cell;
	int status = 1;

	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK) {
		fprintf(stderr, "acquire: %s\n", error.message);
		return 1;
	}
	if (chubby_open(cell, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &h, NULL, &error) ==
	    CHUBBY_OK) {
		status = work(cell, h);
		chubby_close(h);
	} else {
		fprintf(stderr, "acquire: %s\n", error.message);
	}
	chubby_disconnect(cell);
	return status;
}
