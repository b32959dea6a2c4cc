/*
 * A service with one active process. It stands by, leads, stands by again after losing its lock,
 * and exits on SIGTERM.
 *
 *   standby /ls/local/service
 */
#include <chubby_hold.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

static struct chubby_client *client;

static void on_signal(int number)
{
	(void)number;
	chubby_client_cancel(client); /* NOLINT(bugprone-signal-handler,cert-sig30-c) */
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/service";
	struct chubby_error error;
	struct chubby_hold *hold;

	client = chubby_client_new(NULL);
	signal(SIGTERM, on_signal);
	while (chubby_hold_acquire(client, path, -1, NULL, &hold, &error) == CHUBBY_OK) {
		fprintf(stderr, "leading with token %" PRIu64 "\n", chubby_hold_token(hold));
		while (chubby_hold_wait(hold, 1000, &error) == CHUBBY_HOLD_HELD)
			puts("working"); /* Pass the fence, then read and write. */
		fprintf(stderr, "stepping down: %s\n", error.message);
		chubby_hold_free(hold);
	}
	fprintf(stderr, "exiting: %s\n", error.message);
	signal(SIGTERM, SIG_IGN); /* The handler must not use a freed client. */
	chubby_client_free(client);
	return error.code == CHUBBY_CANCELLED ? 0 : 1;
}
