/*
 * What programs do around the library, and do to it: they end within a callback, cancel threads,
 * take one lock twice, start services from callbacks, have real-time threads, and an OpenSSL of
 * their own.
 *
 *   guest ends news|two|done|finish   a callback calls exit(5), and an exit handler disconnects;
 *                                     prints the sessions' numbers first
 *   guest ends thread                 a callback ends its thread; others are told all the same
 *   guest leaves                      a callback disconnects
 *   guest cancels lock|all|acquire|wait|reads
 *                                     threads are cancelled in such a call
 *   guest twice alone|sessions|all|shared|other|handed
 *                                     takes a lock that this process holds
 *   guest starts                      a callback starts a program, whose signal mask it prints
 *   guest realtime                    a busy real-time thread holds a lock
 *   guest removes                     others remove the nodes of locks that are being taken
 *   guest openssl                     ends while a thread speaks TLS, and has OpenSSL free all
 *
 * Status 0: all was as it should be; 77: this machine cannot tell.
 */
#include "guest.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

int complain(const char *what, const struct chubby_error *e)
{
	fprintf(stderr, "%s: %s\n", what, e->message);
	return 1;
}

struct chubby *connected(chubby_session_callback *on_session, void *context)
{
	struct chubby_options o = chubby_options_default();
	struct chubby_error e;
	struct chubby *cell;

	o.lease_ms = LEASE_MS;
	o.on_session = on_session;
	o.context = context;
	if (chubby_connect(&o, &cell, &e) != CHUBBY_OK)
		exit(complain("connect", &e));
	return cell;
}

struct chubby_lock *locked(struct chubby *cell, const char *path)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_lock *lock;
	struct chubby_error e;

	o.lock_delay_ms = 0;
	if (chubby_lock(cell, path, &o, &lock, &e) != CHUBBY_OK)
		exit(complain("lock", &e));
	return lock;
}

struct chubby_handle *opened(struct chubby *cell, const char *path)
{
	struct chubby_handle *h;
	struct chubby_error e;

	if (chubby_open(cell, path, CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &h, NULL,
			&e) != CHUBBY_OK)
		exit(complain("open", &e));
	return h;
}

int64_t now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

void until_waiting(struct chubby_handle *h, uint32_t count)
{
	struct chubby_error e;
	struct chubby_stat s;

	do {
		if (chubby_stat(h, &s, &e) != CHUBBY_OK)
			exit(complain("stat", &e));
	} while (s.lock_waiters != count);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		int (*run)(const char *how);
	} modes[] = {
		{"ends", guest_ends},       {"leaves", guest_leaves},
		{"cancels", guest_cancels}, {"twice", guest_twice},
		{"starts", guest_starts},   {"realtime", guest_realtime},
		{"removes", guest_removes}, {"openssl", guest_openssl},
		{"handler", guest_handler},
	};

	for (size_t i = 0; argc > 1 && i < sizeof(modes) / sizeof(modes[0]); i++) {
		if (strcmp(argv[1], modes[i].name) == 0)
			return modes[i].run(argc > 2 ? argv[2] : "");
	}
	fprintf(stderr, "usage: guest MODE [HOW], see guest.c\n");
	return 64;
}
