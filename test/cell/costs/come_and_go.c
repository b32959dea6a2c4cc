/*
 * come_and_go: short-lived clients, one after the other, until it is told to stop. Each makes nodes
 * under new names, writes them, takes and gives back their locks, and deletes them; every other
 * node is ephemeral. Some clients end without a word, and leave their session and its ephemeral
 * nodes to the cell.
 *
 * The last line on standard output is how many clients there were. Exit status 1 if a call failed.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "chubby.h"

#define NODES_A_LIFE 20
#define SILENT_EVERY 8
#define BYTES_MOST 16384
#define LEASE_MS 2000

static volatile sig_atomic_t stop_asked;

static void on_signal(int number)
{
	(void)number;
	stop_asked = 1;
}

static void want(enum chubby_code code, const char *what, const struct chubby_error *e)
{
	if (code == CHUBBY_OK)
		return;
	fprintf(stderr, "%s: %s: %s\n", what, chubby_code_name(code), e->message);
	_exit(1);
}

static void use_node(struct chubby *cell, const char *path, bool ephemeral, size_t size_bytes)
{
	static char contents[BYTES_MOST];
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_handle *h;
	struct chubby_error e;

	o.lock_delay_ms = 0;
	memset(contents, 'c', sizeof(contents));
	want(chubby_open(cell, path,
			 CHUBBY_WRITE | CHUBBY_CREATE | (ephemeral ? CHUBBY_EPHEMERAL : 0), NULL, 0,
			 &h, NULL, &e),
	     "open", &e);
	want(chubby_set(h, contents, size_bytes, 0, NULL, &e), "set", &e);
	want(chubby_acquire(h, &o, &e), "acquire", &e);
	/* The lock of an ephemeral node is left to whatever ends the session. */
	if (!ephemeral) {
		want(chubby_release(h, &e), "release", &e);
		want(chubby_delete(h, &e), "delete", &e);
		chubby_close(h);
	}
}

static void live(const char *servers, long client, long life)
{
	struct chubby_options o = chubby_options_default();
	struct chubby_error e;
	struct chubby *cell;
	char path[128];

	o.servers = servers;
	o.lease_ms = LEASE_MS;
	want(chubby_connect(&o, &cell, &e), "connect", &e);
	for (int i = 0; i < NODES_A_LIFE; i++) {
		snprintf(path, sizeof(path), "/ls/local/client-%ld-%ld-%d", client, life, i);
		use_node(cell, path, i % 2 != 0, (size_t)(life * 977 + i * 389) % BYTES_MOST);
	}
	if (life % SILENT_EVERY != 0)
		chubby_disconnect(cell);
	_exit(0);
}

int main(int argc, char **argv)
{
	long client, life = 0;
	int status = 0;

	if (argc != 3) {
		fprintf(stderr, "usage: come_and_go SERVERS NUMBER\n");
		return 64;
	}
	client = strtol(argv[2], NULL, 10);
	signal(SIGTERM, on_signal);
	while (!stop_asked && status == 0) {
		pid_t child = fork();

		if (child == 0)
			live(argv[1], client, life);
		if (child < 0)
			return 1;
		while (waitpid(child, &status, 0) < 0)
			continue;
		life++;
	}
	printf("%ld\n", life);
	return status == 0 ? 0 : 1;
}
