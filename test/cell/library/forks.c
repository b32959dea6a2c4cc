/*
 * What a program may do around the library: fork before, while and after it is connected, run out
 * of threads, and expect to pay little.
 *
 *   forks after N       uses the cell, disconnects, then forks N workers which all use it
 *   forks connected N   holds a lock while N children use the cell; it must keep the lock
 *   forks busy N        threads connect and disconnect while it forks N children that use the cell
 *   forks costs         prints threads and kilobytes that a connection takes
 *   forks threadless    connects where the system gives no further thread
 */
#include <chubby.h>
#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define AT_ONCE 4
/* More than a worker needs on a loaded machine; one that hangs is ended by it. */
#define WORKER_S 60
#define NOBODY 65534

static int complain(const char *what, const struct chubby_error *e)
{
	fprintf(stderr, "%s: %s\n", what, e->message);
	return 1;
}

/* Connects, takes a lock of its own, gives it back, disconnects. */
static int use(int worker)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_lock *lock;
	struct chubby_error e;
	struct chubby *cell;
	char path[64];

	o.lock_delay_ms = 0;
	snprintf(path, sizeof(path), "/ls/local/forks-%d", worker % AT_ONCE);
	if (chubby_connect(NULL, &cell, &e) != CHUBBY_OK)
		return complain("a worker connects", &e);
	if (chubby_lock(cell, path, &o, &lock, &e) != CHUBBY_OK)
		return complain("a worker locks", &e);
	chubby_unlock(lock);
	chubby_disconnect(cell);
	return 0;
}

/* Says what became of them. */
static int workers_wait(int count)
{
	int bad = 0, status;

	while (count > 0) {
		pid_t pid = wait(&status);

		if (pid < 0 && errno == EINTR)
			continue;
		if (pid < 0)
			return bad + count;
		count--;
		if (status == 0)
			continue;
		fprintf(stderr, "a worker %s %d\n",
			WIFSIGNALED(status) ? "was ended by signal" : "ended with",
			WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
		bad++;
	}
	return bad;
}

/* `inherited`: what its parent has is refused in the child, with words, and is no use to it. */
static int worker(int number, struct chubby *inherited)
{
	struct chubby_handle *h;
	struct chubby_error e;

	alarm(WORKER_S);
	if (inherited != NULL) {
		if (chubby_open(inherited, "/ls/local", CHUBBY_READ, NULL, 0, &h, NULL, &e) !=
			    CHUBBY_INTERNAL ||
		    strstr(e.message, "chubby_connect()") == NULL ||
		    chubby_session_is_safe(inherited))
			return 3;
		chubby_disconnect(inherited);
	}
	return use(number);
}

static int fork_all(int count, struct chubby *inherited)
{
	int bad = 0;

	for (int i = 0; i < count; i += AT_ONCE) {
		for (int k = 0; k < AT_ONCE; k++) {
			pid_t pid = fork();

			if (pid == 0)
				exit(worker(i + k, inherited));
			if (pid < 0)
				return complain("fork",
						&(struct chubby_error){.message = "failed"});
		}
		bad += workers_wait(AT_ONCE);
	}
	return bad;
}

static int run_after(int count)
{
	for (int round = 0; round < 3; round++) {
		if (use(0) != 0 || fork_all(count / 3, NULL) != 0)
			return 1;
	}
	return 0;
}

static int run_connected(int count)
{
	struct chubby_lock *lock;
	struct chubby_error e;
	struct chubby *cell;
	int bad;

	if (chubby_connect(NULL, &cell, &e) != CHUBBY_OK ||
	    chubby_lock(cell, "/ls/local/forks-parent", NULL, &lock, &e) != CHUBBY_OK)
		return complain("the parent", &e);
	bad = fork_all(count, cell);
	if (!chubby_lock_is_held(lock) ||
	    chubby_check_sequencer(cell, chubby_lock_sequencer(lock), NULL, &e) != CHUBBY_OK) {
		fprintf(stderr, "the parent lost its lock\n");
		bad++;
	}
	chubby_unlock(lock);
	chubby_disconnect(cell);
	return bad;
}

static atomic_bool stop;

static void *connect_again_and_again(void *argument)
{
	(void)argument;
	while (!atomic_load(&stop)) {
		struct chubby_error e;
		struct chubby *cell;

		if (chubby_connect(NULL, &cell, &e) != CHUBBY_OK)
			exit(complain("the parent connects", &e));
		chubby_disconnect(cell);
	}
	return NULL;
}

static int run_busy(int count)
{
	pthread_t threads[3];
	int bad;

	/* Each looks its server up. */
	chubby_share_connections(false);
	for (int i = 0; i < 3; i++)
		pthread_create(&threads[i], NULL, connect_again_and_again, NULL);
	bad = fork_all(count, NULL);
	atomic_store(&stop, true);
	for (int i = 0; i < 3; i++)
		pthread_join(threads[i], NULL);
	return bad;
}

/* ---- costs ---------------------------------------------------------------------------------- */

static int threads(void)
{
	DIR *d = opendir("/proc/self/task");
	int count = -2; /* "." and ".." */

	while (d != NULL && readdir(d) != NULL)
		count++;
	closedir(d);
	return count;
}

/* What is in memory and nobody else's. */
static long private_kb(void)
{
	FILE *f = fopen("/proc/self/smaps_rollup", "r");
	long sum = 0, kb;
	char line[256];

	while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
		if (sscanf(line, "Private_Clean: %ld", &kb) == 1 ||
		    sscanf(line, "Private_Dirty: %ld", &kb) == 1)
			sum += kb;
	}
	fclose(f);
	return sum;
}

static int run_costs(void)
{
	long before_kb = private_kb();
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby *cell;

	if (chubby_connect(NULL, &cell, &e) != CHUBBY_OK ||
	    chubby_open(cell, "/ls/local", CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK)
		return complain("connect", &e);
	printf("%d %ld\n", threads() - 1, private_kb() - before_kb);
	chubby_close(h);
	chubby_disconnect(cell);
	return 0;
}

static int run_threadless(void)
{
	struct rlimit none = {0, 0}, one = {1, 1};
	struct chubby_error e;
	struct chubby *cell;

	setrlimit(RLIMIT_CORE, &none);
	if (setrlimit(RLIMIT_NPROC, &one) != 0 || setgid(NOBODY) != 0 || setuid(NOBODY) != 0)
		return 2;
	if (chubby_connect(NULL, &cell, &e) != CHUBBY_RESOURCE_EXHAUSTED)
		return 1;
	puts(e.message);
	return 0;
}

int main(int argc, char **argv)
{
	const char *what = argc > 1 ? argv[1] : "";
	int count = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 0;

	if (strcmp(what, "after") == 0 && count > 0)
		return run_after(count);
	if (strcmp(what, "connected") == 0 && count > 0)
		return run_connected(count) != 0;
	if (strcmp(what, "busy") == 0 && count > 0)
		return run_busy(count) != 0;
	if (strcmp(what, "costs") == 0)
		return run_costs();
	if (strcmp(what, "threadless") == 0)
		return run_threadless();
	fprintf(stderr, "usage: forks after N | connected N | busy N | costs | threadless\n");
	return 64;
}
