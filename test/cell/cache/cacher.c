/*
 * cacher: a client of cache_test.py. It carries out one command for each line of its input, and
 * answers with a line "CODE SECONDS HITS TEXT": how the command ended, how long it took, and how
 * many reads the cache of its session has answered so far.
 *
 *   read PATH        reads a file; TEXT is its contents
 *   warm PATH        reads it until the cache answers
 *   follow PATH      the same, and then a thread reads it again and again
 *   list PATH        the same for the names in a directory
 *   crowd PATH N     makes N more sessions that follow the file; with the path "-" they are idle
 *   rest             the thread reads no more
 *   put PATH TEXT    writes a file, and makes it if there is none
 *   lock PATH        takes a lock, and releases it
 *   session          TEXT is the number of the session
 *   hold PATH        takes a lock, and keeps it
 *   fork             makes a child that calls exit() at once
 *   return           returns from main() without a disconnect and an answer, while the thread reads
 *   interrupt PATH   begins reads until a signal handler calls exit()
 *
 * usage: cacher [LEASE_MS]
 */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "chubby.h"

#define WORD_BYTES 128
#define FOLLOWED_MAX 1100
#define FILES_MAX 128
#define WARM_WITHIN_S 20
/* Far less than a cache lease, so that the sessions keep theirs. */
#define FOLLOW_EVERY_MS 50

struct subject {
	struct chubby *cell;
	char path[WORD_BYTES];
	bool is_directory;
};

static struct chubby_options options;
static struct chubby *own;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* of the next three */
static struct subject followed[FOLLOWED_MAX];
static size_t followed_count;
static bool is_over;
static struct chubby *crowd[FOLLOWED_MAX];
static size_t crowd_count;
static struct chubby_handle *files[FILES_MAX];
static size_t file_count;

static double now_s(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static enum chubby_code list_once(const struct subject *s, char ret_text[WORD_BYTES])
{
	struct chubby_dir dir;
	enum chubby_code code = chubby_list(s->cell, s->path, 0, &dir, NULL);

	if (code != CHUBBY_OK)
		return code;
	snprintf(ret_text, WORD_BYTES, "%zu", dir.count);
	chubby_dir_free(&dir);
	return CHUBBY_OK;
}

static enum chubby_code read_once(const struct subject *s, char ret_text[WORD_BYTES])
{
	struct chubby_contents contents;
	enum chubby_code code;

	if (s->is_directory)
		return list_once(s, ret_text);
	code = chubby_read(s->cell, s->path, &contents, NULL, NULL);
	if (code != CHUBBY_OK)
		return code;
	snprintf(ret_text, WORD_BYTES, "%s", (const char *)contents.data);
	chubby_contents_free(&contents);
	return CHUBBY_OK;
}

/* Reads each subject until the cache has answered it. They take turns, so that their sessions get
 * their cache leases at the same time. */
static enum chubby_code warm(const struct subject *all, size_t count, char ret_text[WORD_BYTES])
{
	for (double end_s = now_s() + WARM_WITHIN_S; now_s() < end_s; poll(NULL, 0, 1)) {
		size_t warm_count = 0;

		for (const struct subject *s = all; s < all + count; s++) {
			uint64_t hits = chubby_cache_statistic(s->cell, CHUBBY_CACHE_HITS);
			enum chubby_code code = read_once(s, ret_text);

			if (code != CHUBBY_OK)
				return code;
			warm_count += chubby_cache_statistic(s->cell, CHUBBY_CACHE_HITS) > hits;
		}
		if (warm_count == count)
			return CHUBBY_OK;
	}
	return CHUBBY_DEADLINE_EXCEEDED;
}

static void *follower(void *unused)
{
	char text[WORD_BYTES];

	for (bool goes_on = true; goes_on; poll(NULL, 0, FOLLOW_EVERY_MS)) {
		pthread_mutex_lock(&mutex);
		for (size_t i = 0; i < followed_count; i++)
			(void)read_once(&followed[i], text);
		goes_on = !is_over;
		pthread_mutex_unlock(&mutex);
	}
	return NULL;
}

/* The thread stands still meanwhile, so that its hits are not taken for those of warm(). */
static enum chubby_code follow(struct subject s, struct chubby *const *cells, size_t count,
			       char ret_text[WORD_BYTES])
{
	enum chubby_code code = CHUBBY_TOO_LARGE;

	pthread_mutex_lock(&mutex);
	if (followed_count + count <= FOLLOWED_MAX) {
		for (size_t i = 0; i < count; i++) {
			s.cell = cells[i];
			followed[followed_count++] = s;
		}
		code = warm(followed, followed_count, ret_text);
	}
	pthread_mutex_unlock(&mutex);
	return code;
}

static enum chubby_code gather(struct subject s, size_t count, char ret_text[WORD_BYTES])
{
	if (crowd_count > 0 || count > FOLLOWED_MAX)
		return CHUBBY_INVALID_ARGUMENT;
	for (; crowd_count < count; crowd_count++) {
		enum chubby_code code = chubby_connect(&options, &crowd[crowd_count], NULL);

		if (code != CHUBBY_OK)
			return code;
	}
	return strcmp(s.path, "-") == 0 ? CHUBBY_OK : follow(s, crowd, count, ret_text);
}

/* The handle stays open, so that a later write of the file is one call. */
static enum chubby_code put(const char *path, const char *text)
{
	size_t i = 0;

	while (i < file_count && strcmp(chubby_path(files[i]), path) != 0)
		i++;
	if (i == FILES_MAX)
		return CHUBBY_TOO_LARGE;
	if (i == file_count) {
		enum chubby_code code = chubby_open(own, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL,
						    0, &files[i], NULL, NULL);

		if (code != CHUBBY_OK)
			return code;
		file_count++;
	}
	return chubby_set(files[i], text, strlen(text), 0, NULL, NULL);
}

static enum chubby_code lock_once(const char *path)
{
	struct chubby_lock *lock;
	enum chubby_code code = chubby_lock(own, path, NULL, &lock, NULL);

	if (code == CHUBBY_OK)
		chubby_unlock(lock);
	return code;
}

static enum chubby_code hold(const char *path)
{
	struct chubby_lock *lock;

	return chubby_lock(own, path, NULL, &lock, NULL);
}

static enum chubby_code child_exits(void)
{
	const pid_t child = fork();
	int status;

	if (child == 0)
		exit(0);
	return child > 0 && waitpid(child, &status, 0) == child && status == 0 ? CHUBBY_OK
									       : CHUBBY_INTERNAL;
}

static void on_alarm(int number)
{
	exit(0); /* NOLINT(bugprone-signal-handler,cert-sig30-c): programs do so */
}

/* The thread waits for no answer, so the signal often finds it with a mutex of the library. */
static enum chubby_code interrupt(const char *path)
{
	struct chubby_call *call;

	signal(SIGALRM, on_alarm);
	ualarm(20000, 0);
	while (chubby_read_start(own, path, NULL, NULL, &call, NULL) == CHUBBY_OK)
		chubby_call_discard(call);
	return CHUBBY_INTERNAL;
}

static void rest(bool for_good)
{
	pthread_mutex_lock(&mutex);
	followed_count = 0;
	is_over = for_good;
	pthread_mutex_unlock(&mutex);
}

static enum chubby_code carry_out(const char *line, char ret_text[WORD_BYTES])
{
	char verb[WORD_BYTES] = "", more[WORD_BYTES] = "";
	struct subject s = {.cell = own};

	sscanf(line, "%127s %127s %127s", verb, s.path, more);
	s.is_directory = strcmp(verb, "list") == 0;
	if (strcmp(verb, "read") == 0)
		return read_once(&s, ret_text);
	if (strcmp(verb, "warm") == 0)
		return warm(&s, 1, ret_text);
	if (strcmp(verb, "follow") == 0 || s.is_directory)
		return follow(s, &own, 1, ret_text);
	if (strcmp(verb, "crowd") == 0)
		return gather(s, strtoul(more, NULL, 10), ret_text);
	if (strcmp(verb, "put") == 0)
		return put(s.path, more);
	if (strcmp(verb, "lock") == 0)
		return lock_once(s.path);
	if (strcmp(verb, "hold") == 0)
		return hold(s.path);
	if (strcmp(verb, "fork") == 0)
		return child_exits();
	if (strcmp(verb, "interrupt") == 0)
		return interrupt(s.path);
	if (strcmp(verb, "rest") == 0)
		rest(false);
	else if (strcmp(verb, "session") == 0)
		snprintf(ret_text, WORD_BYTES, "%" PRIu64, chubby_session_id(own));
	else
		return CHUBBY_INVALID_ARGUMENT;
	return CHUBBY_OK;
}

int main(int argc, char **argv)
{
	char line[3 * WORD_BYTES];
	struct chubby_error e;
	pthread_t thread;

	options = chubby_options_default();
	options.lease_ms = argc > 1 ? strtol(argv[1], NULL, 10) : 0;
	if (chubby_connect(&options, &own, &e) != CHUBBY_OK) {
		fprintf(stderr, "cacher: %s\n", e.message);
		return 1;
	}
	if (pthread_create(&thread, NULL, follower, NULL) != 0)
		return 1;
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char text[WORD_BYTES] = "";
		double began_s = now_s();
		enum chubby_code code;

		if (strcmp(line, "return\n") == 0)
			return 0;
		code = carry_out(line, text);
		printf("%s %.6f %" PRIu64 " %s\n", chubby_code_name(code), now_s() - began_s,
		       chubby_cache_statistic(own, CHUBBY_CACHE_HITS), text);
		fflush(stdout);
	}
	rest(true);
	pthread_join(thread, NULL);
	while (crowd_count > 0)
		chubby_disconnect(crowd[--crowd_count]);
	chubby_disconnect(own);
	return 0;
}
