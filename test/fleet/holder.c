/*
 * holder PATH: holds that lock with the default lease until it is killed. It prints "held",
 * then "lapsed" if its lease ever runs out, and "expired" if it loses its session. It also prints
 * "unsafe" and "safe" whenever its session enters and leaves jeopardy.
 *
 * LEASE_MS selects another lease. With CALL_MS, the holder also reads its node, and pauses for that
 * time after each call.
 */
#include <chubby.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A thousand holders that start together queue for longer than the default. */
#define CONNECT_MS 180000

static void on_session(void *context, enum chubby_session_event event, enum chubby_code code)
{
	bool *has_lapsed = context;

	if (event == CHUBBY_SESSION_JEOPARDY && !*has_lapsed)
		dprintf(STDOUT_FILENO, "lapsed\n");
	if (event == CHUBBY_SESSION_JEOPARDY)
		dprintf(STDOUT_FILENO, "unsafe\n");
	if (event == CHUBBY_SESSION_SAFE && *has_lapsed)
		dprintf(STDOUT_FILENO, "safe\n");
	if (event == CHUBBY_SESSION_EXPIRED_EVENT)
		dprintf(STDOUT_FILENO, "expired\n");
	*has_lapsed = *has_lapsed || event == CHUBBY_SESSION_JEOPARDY;
}

static long setting(const char *name)
{
	const char *text = getenv(name);

	return text != NULL ? strtol(text, NULL, 10) : 0;
}

int main(int argc, char **argv)
{
	static bool has_lapsed;
	struct chubby_options options = chubby_options_default();
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;

	if (argc != 2)
		return 64;
	options.connect_ms = CONNECT_MS;
	options.lease_ms = setting("LEASE_MS");
	options.on_session = on_session;
	options.context = &has_lapsed;
	if (chubby_connect(&options, &cell, &error) != CHUBBY_OK ||
	    chubby_lock(cell, argv[1], NULL, &lock, &error) != CHUBBY_OK) {
		dprintf(STDOUT_FILENO, "failed %s\n", error.message);
		return 1;
	}
	dprintf(STDOUT_FILENO, "held\n");
	while (setting("CALL_MS") > 0) {
		struct chubby_contents contents;

		if (chubby_read(cell, argv[1], &contents, NULL, NULL) == CHUBBY_OK)
			chubby_contents_free(&contents);
		usleep((unsigned)setting("CALL_MS") * 1000);
	}
	for (;;)
		pause();
}
