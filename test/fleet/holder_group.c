/*
 * holder_group CERTIFICATES SHARING PREFIX COUNT: runs COUNT sessions that each hold one lock, and
 * report as holder.c does. PREFIX ends with the number of the first holder and a dash. Each SHARING
 * holders use one numbered subdirectory of CERTIFICATES, and therefore share their connections.
 */
#include <chubby.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The number of connections whose holders start concurrently, and a limit for those holders. */
#define STARTING_CONNECTIONS 16
#define STARTING_MAX 400

struct holder {
	struct chubby *cell;
	struct chubby_call *call;
	atomic_bool has_lapsed;
};

static void on_session(void *context, enum chubby_session_event event, enum chubby_code code)
{
	struct holder *h = context;

	if (event == CHUBBY_SESSION_JEOPARDY && !atomic_exchange(&h->has_lapsed, true))
		dprintf(STDOUT_FILENO, "lapsed\n");
	if (event == CHUBBY_SESSION_JEOPARDY)
		dprintf(STDOUT_FILENO, "unsafe\n");
	if (event == CHUBBY_SESSION_SAFE && atomic_load(&h->has_lapsed))
		dprintf(STDOUT_FILENO, "safe\n");
	if (event == CHUBBY_SESSION_EXPIRED_EVENT)
		dprintf(STDOUT_FILENO, "expired\n");
}

static void require(enum chubby_code code, const struct chubby_error *error)
{
	if (code == CHUBBY_OK)
		return;
	dprintf(STDOUT_FILENO, "failed %s\n", error->message);
	_exit(1);
}

static void holder_start(struct holder *h, const char *certificate, const char *path)
{
	struct chubby_config *config = chubby_config_new();
	struct chubby_error error;

	require(chubby_config_set(config, "tls", certificate, &error), &error);
	require(chubby_config_connect_start(config, on_session, h, &h->cell, &error), &error);
	require(chubby_open_locked_start(h->cell, path, NULL, NULL, NULL, NULL, &h->call, &error),
		&error);
	chubby_config_free(config);
}

static void holder_finish(const struct holder *h)
{
	struct chubby_error error;
	struct chubby_lock *lock;

	require(chubby_open_locked_finish(h->call, &lock, &error), &error);
	dprintf(STDOUT_FILENO, "held\n");
}

static long first_number(const char *prefix)
{
	const char *dash = memrchr(prefix, '-', strlen(prefix) - 1);

	return dash != NULL ? strtol(dash + 1, NULL, 10) : 0;
}

int main(int argc, char **argv)
{
	char certificate[PATH_MAX], path[PATH_MAX];
	long sharing, count, window;
	struct holder *all;

	if (argc < 5)
		return 64;
	sharing = strtol(argv[2], NULL, 10);
	count = strtol(argv[4], NULL, 10);
	window = sharing * STARTING_CONNECTIONS;
	if (window > STARTING_MAX)
		window = STARTING_MAX;
	all = sharing > 0 && count > 0 ? calloc((size_t)count, sizeof(*all)) : NULL;
	if (all == NULL)
		return 64;
	chubby_share_connections(sharing > 1);
	for (long i = 0; i < count + window; i++) {
		if (i >= window)
			holder_finish(&all[i - window]);
		if (i >= count)
			continue;
		snprintf(certificate, sizeof(certificate), "%s/%ld", argv[1],
			 (first_number(argv[3]) + i) / sharing);
		snprintf(path, sizeof(path), "%s%ld", argv[3], i);
		holder_start(&all[i], certificate, path);
	}
	for (;;)
		pause();
}
