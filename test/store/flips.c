/*
 * flips: single bits flip in the files of a stopped replica, one at a time, and the replica starts.
 *
 * Whatever it then reads as its own must be what it had stored; or it says that it is not. A start
 * that finds no fault also goes on: it writes, ends, and starts again, since a bit in a place that
 * nobody reads may count as soon as somebody writes there.
 */
#include "flip_host.h"
#include "place.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "paxos/value.h"

#ifdef CUTS_MUTANTS
#include "planted.h"
#endif

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
	"usage: flips [--flips N] [--seed S] [--file NAME]\n"
	"       flips --file NAME --story NUMBER --bit NUMBER\n"
	"\n"
	"Flips N bits (default 300) in each file of a stopped replica, one at a time, starts the\n"
	"replica, and compares what it finds with what was stored. The second form repeats one\n"
	"flip. Works in /dev/shm, or in $TMPDIR.\n";

enum { LOG, LOG_WAL, STATE, STATE_WAL, PROMISE, FILES };
static const char *const names[FILES] = {"log.db", "log.db-wal", "state.db", "state.db-wal",
					 "promise"};

static const char *const titles[FLIP_OUTCOMES] = {
	"harmless", "healed", "anew", "fetched", "doubtful", "lost", "refused", "later",
};

/* A replica that was killed leaves write-ahead logs, one that was stopped has copied them. */
struct story {
	uint64_t writes;
	uint64_t keep_slots;  /* of the log; the first slots are gone where that is few */
	uint8_t *data[FILES]; /* owned; NULL: not there */
	size_t size[FILES];
	uint64_t applied; /* slot of the stored state */
};

/* By the way that it ended, and by what it keeps. */
#define STORIES 4

struct flips {
	struct flip_truth truth;
	char root[128], directory[160];
	struct story stories[STORIES];
	uint64_t tally[FILES][FLIP_OUTCOMES];
	bool verbose;
};

/* ---- files ---------------------------------------------------------------------------------- */

static void path_of(const struct flips *f, const char *name, char *ret_path, size_t size)
{
	int length = snprintf(ret_path, size, "%s/%s", f->directory, name);

	CHECK(length > 0 && (size_t)length < size);
}

/* With the directories of damaged files in it. */
static void remove_all(const char *path)
{
	DIR *d = opendir(path);
	const struct dirent *entry;

	while (d != NULL && (entry = readdir(d)) != NULL) {
		char *inner = mem_format("%s/%s", path, entry->d_name);

		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
		    unlink(inner) != 0)
			remove_all(inner);
		free(inner);
	}
	if (d != NULL)
		closedir(d);
	rmdir(path);
}

static void keep_files(const struct flips *f, struct story *s)
{
	for (int i = 0; i < FILES; i++) {
		char path[256];
		struct stat st;
		ssize_t n;
		int fd;

		path_of(f, names[i], path, sizeof(path));
		fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		CHECK(fstat(fd, &st) == 0);
		s->size[i] = (size_t)st.st_size;
		s->data[i] = mem_alloc(s->size[i] + 1);
		n = pread(fd, s->data[i], s->size[i], 0);
		CHECK(n == st.st_size);
		close(fd);
	}
}

static void put_files(const struct flips *f, const struct story *s)
{
	remove_all(f->directory);
	CHECK(mkdir(f->directory, 0700) == 0);
	for (int i = 0; i < FILES; i++) {
		char path[256];
		ssize_t n;
		int fd;

		if (s->data[i] == NULL)
			continue;
		path_of(f, names[i], path, sizeof(path));
		fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
		CHECK(fd >= 0);
		n = pwrite(fd, s->data[i], s->size[i], 0);
		CHECK(n == (ssize_t)s->size[i]);
		close(fd);
	}
}

/* ---- stories -------------------------------------------------------------------------------- */

static void start(struct flip_host *h, uint64_t write)
{
	struct flip_found found;

	flip_host_open(h, write, write, &found);
	CHECK(found.outcome == FLIP_HARMLESS && found.wrong == NULL);
}

/* Two lives, so that the main files hold something when the second one is killed. */
static void make_stories(struct flips *f, uint64_t writes, uint64_t keep_slots,
			 struct story *killed, struct story *stopped)
{
	struct store_identity identity = flip_identity();
	char *trouble = NULL;
	struct flip_host h;
	enum error e;

	remove_all(f->directory);
	e = store_genesis(f->directory, &identity, &trouble);
	CHECK(e == ERROR_OK);
	flip_host_init(&h, &f->truth, f->directory, keep_slots);
	start(&h, 0);
	CHECK(flip_host_write(&h, 1, writes / 2) == writes / 2);
	flip_host_close(&h);
	start(&h, writes / 2);
	CHECK(flip_host_write(&h, writes / 2 + 1, writes) == writes);
	killed->applied = stopped->applied = h.state_persisted;
	killed->writes = stopped->writes = writes;
	killed->keep_slots = stopped->keep_slots = keep_slots;
	keep_files(f, killed);
	flip_host_close(&h);
	keep_files(f, stopped);
	flip_host_release(&h);
	CHECK(killed->data[LOG_WAL] != NULL && killed->data[STATE_WAL] != NULL);
}

/* ---- one flip ------------------------------------------------------------------------------- */

struct flip {
	int file, story;
	uint64_t bit;
};

/* What to say should the process end in the middle. */
static char again[200];

static void tell_end(int number)
{
	size_t size = strlen(again);

	if (write(STDERR_FILENO, again, size) != (ssize_t)size)
		_exit(1);
	signal(number, SIG_DFL);
	raise(number);
}

/* The replica writes on, ends, and starts again; also after the store failed, which is to happen
 * once at most. */
static void go_on(struct flip_host *h, struct flip_found *found)
{
	uint64_t next = found->newest + 1, through = found->newest + FLIP_MORE;
	int failures = 0;

	while (next <= through && h->engine != NULL && found->wrong == NULL) {
		uint64_t acknowledged = flip_host_write(h, next, through);
		struct flip_found then;

		if (acknowledged < through && failures++ > 0) {
			found->wrong = "the store fails after each start";
			return;
		}
		flip_host_close(h);
		flip_host_open(h, acknowledged, through, &then);
		next = then.newest + 1;
		if (acknowledged == through && then.outcome == FLIP_HARMLESS && then.wrong == NULL)
			return;
		*found = then;
		found->outcome = FLIP_LATER;
	}
}

static const char *try(struct flips *f, const struct flip *flip)
{
	struct story *s = &f->stories[flip->story];
	uint8_t *byte = &s->data[flip->file][flip->bit / 8];
	uint8_t mask = (uint8_t)(1u << flip->bit % 8);
	struct flip_found found;
	struct flip_host h;

	snprintf(again, sizeof(again), "again: flips --file %s --story %d --bit %" PRIu64 "\n",
		 names[flip->file], flip->story, flip->bit);
	*byte ^= mask;
	put_files(f, s);
	*byte ^= mask;
	flip_host_init(&h, &f->truth, f->directory, s->keep_slots);
	flip_host_open(&h, s->writes, s->writes, &found);
	if (found.outcome == FLIP_HARMLESS && found.applied < s->applied)
		found.outcome = FLIP_HEALED;
	if (found.wrong == NULL && h.engine != NULL)
		go_on(&h, &found);
	flip_host_release(&h);
	f->tally[flip->file][found.outcome]++;
	if (f->verbose)
		printf("%s: %s%s%s", titles[found.outcome], found.said,
		       found.said[0] != '\0' ? "\n" : "", again);
	return found.wrong;
}

/* ---- the run -------------------------------------------------------------------------------- */

static const char *flip_file(struct flips *f, int file, uint64_t flips, uint64_t seed)
{
	const char *wrong = NULL;
	struct rng rng;

	rng_init(&rng, seed * FILES + (uint64_t)file);
	for (uint64_t i = 0; i < flips && wrong == NULL; i++) {
		struct flip flip = {.file = file};

		do {
			flip.story = (int)rng_below(&rng, STORIES);
		} while (f->stories[flip.story].size[file] == 0);
		flip.bit = rng_below(&rng, 8 * f->stories[flip.story].size[file]);
		wrong = try(f, &flip);
	}
	return wrong;
}

static void print(const struct flips *f)
{
	printf("%-14s", "file");
	for (int i = 0; i < FLIP_OUTCOMES; i++)
		printf("%10s", titles[i]);
	putchar('\n');
	for (int file = 0; file < FILES; file++) {
		printf("%-14s", names[file]);
		for (int i = 0; i < FLIP_OUTCOMES; i++)
			printf("%10" PRIu64, f->tally[file][i]);
		putchar('\n');
	}
}

struct options {
	uint64_t flips, seed, bit;
	int file;  /* -1: all */
	int story; /* -1: those that are drawn */
	int mutant;
};

static int file_named(const char *name)
{
	for (int i = 0; i < FILES; i++)
		if (strcmp(name, names[i]) == 0)
			return i;
	return FILES;
}

static bool parse(int count, char **arguments, struct options *ret)
{
	static const struct option known[] = {
		{"flips", required_argument, NULL, 'n'},
		{"seed", required_argument, NULL, 's'},
		{"file", required_argument, NULL, 'f'},
		{"story", required_argument, NULL, 'y'},
		{"bit", required_argument, NULL, 'b'},
#ifdef CUTS_MUTANTS
		{"mutant", required_argument, NULL, 'm'},
#endif
		{NULL, 0, NULL, 0},
	};
	struct options o = {300, 1, 0, -1, -1, 0};
	int found;

	while ((found = getopt_long(count, arguments, "", known, NULL)) != -1) {
		uint64_t number = found != '?' ? strtoull(optarg, NULL, 10) : 0;

		if (found == 'n')
			o.flips = number;
		else if (found == 's')
			o.seed = number;
		else if (found == 'f')
			o.file = file_named(optarg);
		else if (found == 'y')
			o.story = (int)(number % STORIES);
		else if (found == 'b')
			o.bit = number;
		else if (found == 'm')
			o.mutant = (int)number;
		else
			return false;
	}
	*ret = o;
	return optind == count && o.file < FILES && (o.story < 0 || o.file >= 0);
}

static const char *run(struct flips *f, const struct options *o)
{
	const char *wrong = NULL;

	if (o->story >= 0) {
		struct flip flip = {o->file, o->story, o->bit};

		CHECK(o->bit / 8 < f->stories[o->story].size[o->file]);
		f->verbose = true;
		return try(f, &flip);
	}
	for (int file = 0; file < FILES && wrong == NULL; file++)
		if (o->file < 0 || o->file == file)
			wrong = flip_file(f, file, o->flips, o->seed);
	return wrong;
}

int main(int count, char **arguments)
{
	int64_t began_ns = clock_now_ns();
	struct flips *f = mem_zalloc(sizeof(*f));
	const char *wrong;
	struct options o;

	if (!parse(count, arguments, &o)) {
		fputs(usage, stderr);
		return 64;
	}
	place_make(f->root, sizeof(f->root), "flips");
	snprintf(f->directory, sizeof(f->directory), "%s/replica", f->root);
	signal(SIGABRT, tell_end);
	signal(SIGSEGV, tell_end);
	flip_truth_init(&f->truth);
	make_stories(f, FLIP_SLOTS, 0, &f->stories[0], &f->stories[1]);
	/* Here one of the last two writes also raised the promise. */
	make_stories(f, FLIP_SLOTS - 6, 3, &f->stories[2], &f->stories[3]);
#ifdef CUTS_MUTANTS
	mutant_planted = o.mutant;
#endif
	wrong = run(f, &o);
	print(f);
	printf("%.0f s\n", (double)(clock_now_ns() - began_ns) / 1e9);
	if (wrong != NULL)
		printf("WRONG: %s\n%s", wrong, again);
	remove_all(f->root);
	flip_truth_release(&f->truth);
	for (int i = 0; i < STORIES; i++)
		for (int file = 0; file < FILES; file++)
			free(f->stories[i].data[file]);
	free(f);
	return wrong != NULL;
}
