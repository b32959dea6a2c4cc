/* A worker of shards in C. group.py says what it does. */
#include <chubby.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "want.h"

#define THINK_MS 100

static const char *name;
static sigset_t ending;
static int log_fd;

static bool exists(const char *prefix, const struct chubby_shard *shard)
{
	char path[64];

	snprintf(path, sizeof(path), "%s-%" PRIu32, prefix, shard->number);
	return access(path, F_OK) == 0;
}

static void report(const char *what, const struct chubby_shard *shard, const char *more)
{
	char line[2048];
	const int size = snprintf(line, sizeof(line), "%s %" PRIu32 " %" PRIu64 " %s %s\n", what,
				  shard->number, shard->token, name, more);

	WANT(write(log_fd, line, (size_t)size) == size);
}

/* ---- a file with a fence, as docs/fences.md describes it ---- */

/* Returns the locked fence; -1 if it has seen a larger token. */
static int fence_enter(const struct chubby_shard *shard)
{
	char path[64], text[22] = "";
	int fd;

	snprintf(path, sizeof(path), "count-%" PRIu32 ".fence", shard->number);
	fd = open(path, O_RDWR | O_CREAT, 0666);
	WANT(fd >= 0 && flock(fd, LOCK_EX) == 0 && read(fd, text, 21) >= 0);
	if (strtoull(text, NULL, 10) > shard->token) {
		close(fd);
		return -1;
	}
	snprintf(text, sizeof(text), "%020" PRIu64 "\n", shard->token);
	WANT(pwrite(fd, text, 21, 0) == 21);
	return fd;
}

/* Writes whatever has become of the shard since its read: only the fence protects that. */
static void count_once(struct chubby_shard *shard)
{
	char path[64], part[80], text[32] = "";
	int fence = fence_enter(shard), fd;

	if (fence < 0)
		return;
	snprintf(path, sizeof(path), "count-%" PRIu32, shard->number);
	fd = open(path, O_RDONLY);
	WANT(fd >= 0 && read(fd, text, sizeof(text) - 1) > 0);
	close(fd);
	close(fence);
	(void)chubby_shard_wait(shard, THINK_MS);
	snprintf(text, sizeof(text), "%llu", strtoull(text, NULL, 10) + 1);
	fence = fence_enter(shard);
	if (fence < 0)
		return;
	snprintf(part, sizeof(part), "%s.part-c", path);
	fd = open(part, O_WRONLY | O_CREAT | O_TRUNC, 0666);
	WANT(fd >= 0 && dprintf(fd, "%s\n", text) >= 0 && close(fd) == 0 &&
	     rename(part, path) == 0);
	close(fence);
	report("wrote", shard, text);
}

/* ---- the worker ---- */

static void work(void *context, struct chubby_shard *shard)
{
	const bool counts = exists("count", shard);
	enum chubby_shard_state state;
	char failure[128];

	(void)context;
	snprintf(failure, sizeof(failure), "fail-%s", name);
	if (access(failure, F_OK) == 0) {
		chubby_shard_fail(shard);
		return;
	}
	report("begin", shard, shard->sequencer);
	if (!exists("quit", shard)) {
		while ((state = chubby_shard_wait(shard, counts ? 0 : -1)) == CHUBBY_SHARD_HELD)
			count_once(shard);
		report("told", shard, state == CHUBBY_SHARD_LOST ? "lost" : "hand-over");
	}
	while (exists("linger", shard))
		usleep(20000);
	report("end", shard, "-");
}

static void on_log(void *context, const char *message)
{
	(void)context;
	fprintf(stderr, "%s\n", message);
}

static void *leave_on_signal(void *worker)
{
	int number;

	sigwait(&ending, &number);
	chubby_shards_leave(worker);
	return NULL;
}

int main(int argc, char **argv)
{
	struct chubby_config *config = chubby_config_new();
	struct chubby_shards *worker;
	struct chubby_error e;
	enum chubby_code code;
	pthread_t thread;

	sigemptyset(&ending);
	sigaddset(&ending, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &ending, NULL);
	WANT(argc == 6);
	name = argv[3];
	log_fd = open("log", O_WRONLY | O_APPEND);
	WANT(log_fd >= 0);
	WANT(chubby_config_set(config, "lease", argv[4], NULL) == CHUBBY_OK);
	WANT(chubby_shards_new(argv[1], (uint32_t)strtoul(argv[2], NULL, 10), &worker, NULL) ==
	     CHUBBY_OK);
	WANT(chubby_shards_set_name(worker, name, NULL) == CHUBBY_OK);
	WANT(chubby_shards_set_lock_delay(worker, (int64_t)(strtod(argv[5], NULL) * 1000), NULL) ==
	     CHUBBY_OK);
	chubby_shards_set_log(worker, on_log, NULL);
	WANT(pthread_create(&thread, NULL, leave_on_signal, worker) == 0);
	code = chubby_shards_run(worker, config, work, NULL, &e);
	if (code != CHUBBY_OK)
		fprintf(stderr, "%s: %s\n", chubby_code_name(code), e.message);
	kill(getpid(), SIGTERM);
	pthread_join(thread, NULL);
	chubby_shards_free(worker);
	chubby_config_free(config);
	return code == CHUBBY_OK ? 0 : 1;
}
