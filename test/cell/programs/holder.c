/*
 * holder: takes a lock, and holds it until it is told to stop, or is killed. Its history
 * (history.h) says how long its lease runs by its own reckoning: "lease left_ms=…", at each
 * renewal. With --ending it does not release the lock, but deletes the node, or just disconnects.
 * With --other it also takes and releases that lock every second (lib/bystander.py), or with the
 * pause that --every-ms gives.
 */
#include <getopt.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "history.h"

#define LOOK_EVERY_MS 20
#define OTHER_EVERY_MS 1000

static volatile sig_atomic_t stop_asked;
static int other_every_ms = OTHER_EVERY_MS;

static void on_signal(int number)
{
	(void)number;
	stop_asked = 1;
}

/* The lease moves when a KeepAlive is answered; in between it only gets shorter. */
static void hold(struct chubby *cell, struct history *h)
{
	int64_t before_ms = 0;

	while (!stop_asked) {
		int64_t left_ms = chubby_session_lease_left_ms(cell);

		if (left_ms > before_ms)
			history_say(h, "lease left_ms=%" PRId64, left_ms);
		before_ms = left_ms;
		poll(NULL, 0, LOOK_EVERY_MS);
	}
}

/* Says "lost" and stops if the held lock can no longer be trusted. */
static void stand_by(struct chubby *cell, struct history *h, const struct chubby_lock *held,
		     const char *other)
{
	while (!stop_asked) {
		struct chubby_lock *lock = NULL;
		struct chubby_error e;
		enum chubby_code code;

		history_say(h, "ask lock=%s mode=x how=convenient", other);
		code = chubby_lock(cell, other, NULL, &lock, &e);
		if (!chubby_lock_is_held(held)) {
			history_say(h, "lost seq=%s", chubby_lock_sequencer(held));
			stop_asked = 1;
		}
		if (code == CHUBBY_OK) {
			history_say(h, "got lock=%s seq=%s", other, chubby_lock_sequencer(lock));
			history_say(h, "free lock=%s how=unlock", other);
			chubby_unlock(lock);
			history_say(h, "freed lock=%s", other);
		} else {
			history_fail(h, "lock", code, &e);
		}
		poll(NULL, 0, other_every_ms);
	}
}

static int run(struct chubby *cell, struct history *h, const char *path, int64_t lock_delay_ms,
	       const char *ending, const char *other)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_lock *lock;
	struct chubby_error e;
	enum chubby_code code;

	o.lock_delay_ms = lock_delay_ms;
	history_say(h, "session id=%" PRIu64, chubby_session_id(cell));
	history_say(h, "ask lock=%s mode=x how=convenient", path);
	code = chubby_lock(cell, path, &o, &lock, &e);
	if (code != CHUBBY_OK) {
		history_fail(h, "lock", code, &e);
		return 1;
	}
	history_say(h, "got lock=%s seq=%s", path, chubby_lock_sequencer(lock));
	if (other != NULL)
		stand_by(cell, h, lock, other);
	else
		hold(cell, h);
	if (strcmp(ending, "disconnect") == 0)
		return 0;
	if (strcmp(ending, "delete") == 0) {
		code = chubby_delete(chubby_lock_handle(lock), &e);
		return code == CHUBBY_OK || history_fail(h, "delete", code, &e) ? 0 : 1;
	}
	history_say(h, "free lock=%s how=unlock", path);
	chubby_unlock(lock);
	history_say(h, "freed lock=%s", path);
	return 0;
}

static int usage(void)
{
	fprintf(stderr, "usage: holder --servers LIST --history FILE --path PATH [--other PATH] "
			"[--every-ms N] [--lease-ms N] [--lock-delay-ms N] "
			"[--ending delete|disconnect]\n");
	return 64;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"servers", required_argument, NULL, 's'},
		{"history", required_argument, NULL, 'h'},
		{"path", required_argument, NULL, 'p'},
		{"lease-ms", required_argument, NULL, 'l'},
		{"lock-delay-ms", required_argument, NULL, 'd'},
		{"ending", required_argument, NULL, 'e'},
		{"other", required_argument, NULL, 'o'},
		{"every-ms", required_argument, NULL, 'v'},
		{NULL, 0, NULL, 0},
	};
	struct chubby_options o = chubby_options_default();
	const char *file = NULL, *path = NULL, *ending = "", *other = NULL;
	int64_t lock_delay_ms = CHUBBY_LOCK_DELAY_DEFAULT;
	struct chubby *cell;
	struct chubby_error e;
	struct history h;
	int c, status;

	while ((c = getopt_long(argc, argv, "", options, NULL)) != -1) {
		if (c == 's')
			o.servers = optarg;
		else if (c == 'h')
			file = optarg;
		else if (c == 'p')
			path = optarg;
		else if (c == 'l')
			o.lease_ms = strtoll(optarg, NULL, 10);
		else if (c == 'd')
			lock_delay_ms = strtoll(optarg, NULL, 10);
		else if (c == 'e')
			ending = optarg;
		else if (c == 'o')
			other = optarg;
		else if (c == 'v')
			other_every_ms = (int)strtol(optarg, NULL, 10);
		else
			return usage();
	}
	if (file == NULL || path == NULL || !history_open(&h, file, 0))
		return usage();
	signal(SIGTERM, on_signal);
	/* A cell under chaos may be without a master for longer than most want to wait. */
	o.connect_ms = 60000;
	o.on_session = history_session;
	o.context = &h;
	if (chubby_connect(&o, &cell, &e) != CHUBBY_OK) {
		history_fail(&h, "connect", e.code, &e);
		return 1;
	}
	status = run(cell, &h, path, lock_delay_ms, ending, other);
	chubby_disconnect(cell);
	history_close(&h);
	return status;
}
