/*
 * A service with one active process, while others stand by. It ends when it gets a signal, although
 * a signal handler ends no call that waits for a lock.
 *
 *   standby /ls/local/service
 */
#include <chubby.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static volatile sig_atomic_t stop;

static void on_signal(int number)
{
	stop = number;
}

/* Keeps its place in the queue, and checks the flag now and then. */
static bool stand_by(struct chubby_handle *h, struct chubby_error *error)
{
	struct chubby_call *call;

	if (chubby_acquire_start(h, NULL, NULL, NULL, &call, error) != CHUBBY_OK)
		return false;
	while (!stop && !chubby_call_wait(call, 200))
		;
	if (!stop)
		return chubby_acquire_finish(call, error) == CHUBBY_OK;
	chubby_call_discard(call); /* this also gives back a lock that came just now */
	snprintf(error->message, sizeof(error->message), "asked to exit");
	return false;
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/service";
	const struct sigaction action = {.sa_handler = on_signal};
	struct chubby_error error;
	struct chubby_handle *h;
	struct chubby *cell;
	int status = 1;

	sigaction(SIGTERM, &action, NULL);
	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK) {
		fprintf(stderr, "standby: %s\n", error.message);
		return 1;
	}
	if (chubby_open(cell, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &h, NULL, &error) ==
		    CHUBBY_OK &&
	    stand_by(h, &error)) {
		printf("serving with token %" PRIu64 "\n", chubby_token(h));
		fflush(stdout);
		while (!stop && chubby_is_held(h))
			sleep(1); /* serves */
		status = stop ? 0 : 1;
	} else {
		fprintf(stderr, "standby: %s\n", error.message);
		status = stop ? 0 : 1;
	}
	chubby_disconnect(cell);
	return status;
}
