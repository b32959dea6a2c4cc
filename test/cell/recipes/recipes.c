/*
 * Uses the recipes from threads, for recipes_test.py: recipes CASE.
 *
 * The linker sends four calls of the recipes through this file, so that it can count what they
 * ask, and act between their steps.
 */
#include <chubby.h>
#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

#define OK(call) code_want((call), CHUBBY_OK, __LINE__)
#define FAILS(call, code) code_want((call), (code), __LINE__)
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct chubby *cell;
static _Thread_local struct chubby_error error;
static const struct chubby_acquire_options at_once = {.wait_ms = -1};
static const struct chubby_acquire_options briefly = {.wait_ms = 1};

static void code_want(enum chubby_code got, enum chubby_code wanted, int line)
{
	if (got == wanted)
		return;
	fprintf(stderr, "line %d: %s, not %s: %s\n", line, chubby_code_name(got),
		chubby_code_name(wanted), got != CHUBBY_OK ? error.message : "");
	_Exit(1);
}

static void threads_run(void *(*function)(void *), size_t count)
{
	pthread_t threads[32];

	CHECK(count <= COUNT(threads));
	for (size_t i = 0; i < count; i++)
		CHECK(pthread_create(&threads[i], NULL, function, NULL) == 0);
	for (size_t i = 0; i < count; i++)
		pthread_join(threads[i], NULL);
}

/* Lets the test do something, and waits until it has. */
static void test_ask(const char *what)
{
	char line[16];

	printf("%s\n", what);
	fflush(stdout);
	CHECK(fgets(line, sizeof(line), stdin) != NULL);
}

/* ---- counting ------------------------------------------------------------------------------- */

static atomic_size_t listed, acquires;
/* Only cases with one thread set these. */
static void (*after_next_list)(void), (*after_next_ephemeral)(void), (*before_next_slot)(void);
static bool next_list_misses_last;

__typeof__(chubby_read_dir_finish) __real_chubby_read_dir_finish, __wrap_chubby_read_dir_finish;
__typeof__(chubby_acquire_start) __real_chubby_acquire_start, __wrap_chubby_acquire_start;
__typeof__(chubby_open_start) __real_chubby_open_start, __wrap_chubby_open_start;
__typeof__(chubby_open_locked_start) __real_chubby_open_locked_start,
	__wrap_chubby_open_locked_start;

enum chubby_code __wrap_chubby_open_locked_start(struct chubby *c, const char *path,
						 const char *owner,
						 const struct chubby_acquire_options *options,
						 chubby_done_callback *done, void *context,
						 struct chubby_call **ret_call,
						 struct chubby_error *ret_error)
{
	if (before_next_slot != NULL) {
		void (*function)(void) = before_next_slot;

		before_next_slot = NULL;
		function();
	}
	return __real_chubby_open_locked_start(c, path, owner, options, done, context, ret_call,
					       ret_error);
}

enum chubby_code __wrap_chubby_open_start(struct chubby *c, const char *path, int flags,
					  const void *initial, size_t size_bytes,
					  chubby_done_callback *done, void *context,
					  struct chubby_call **ret_call,
					  struct chubby_error *ret_error)
{
	enum chubby_code code = __real_chubby_open_start(c, path, flags, initial, size_bytes, done,
							 context, ret_call, ret_error);

	if (code == CHUBBY_OK && (flags & CHUBBY_EPHEMERAL) != 0 && after_next_ephemeral != NULL) {
		void (*function)(void) = after_next_ephemeral;

		after_next_ephemeral = NULL;
		CHECK(chubby_call_wait(*ret_call, -1));
		function();
	}
	return code;
}

enum chubby_code __wrap_chubby_read_dir_finish(struct chubby_call *call, struct chubby_dir *ret_dir,
					       struct chubby_error *ret_error)
{
	enum chubby_code code = __real_chubby_read_dir_finish(call, ret_dir, ret_error);

	if (code == CHUBBY_OK && next_list_misses_last) {
		next_list_misses_last = false;
		free((void *)(uintptr_t)ret_dir->entries[--ret_dir->count].name);
	}
	listed += code == CHUBBY_OK ? ret_dir->count : 0;
	if (after_next_list != NULL) {
		void (*function)(void) = after_next_list;

		after_next_list = NULL;
		function();
	}
	return code;
}

enum chubby_code __wrap_chubby_acquire_start(struct chubby_handle *h,
					     const struct chubby_acquire_options *options,
					     chubby_done_callback *done, void *context,
					     struct chubby_call **ret_call,
					     struct chubby_error *ret_error)
{
	acquires++;
	return __real_chubby_acquire_start(h, options, done, context, ret_call, ret_error);
}

/* ---- semaphores ----------------------------------------------------------------------------- */

#define SLOTS 3
static atomic_uint occupants[SLOTS + 1];
static _Atomic uint64_t slot_tokens[SLOTS + 1];

static void *slot_user(void *unused)
{
	struct chubby_semaphore *s;
	struct chubby_stat stat;

	OK(chubby_semaphore_new(cell, "/ls/local/slots", SLOTS, &s, &error));
	for (int turn = 0; turn < 10; turn++) {
		uint64_t token;
		uint32_t slot;

		OK(chubby_semaphore_acquire(s, NULL, &error));
		slot = chubby_semaphore_slot(s);
		token = chubby_token(chubby_semaphore_handle(s));
		CHECK(slot >= 1 && slot <= SLOTS && ++occupants[slot] == 1);
		CHECK(atomic_exchange(&slot_tokens[slot], token) < token);
		OK(chubby_stat(chubby_semaphore_handle(s), &stat, &error));
		occupants[slot]--;
		chubby_semaphore_release(s);
	}
	chubby_semaphore_free(s);
	return unused;
}

static void slots(void)
{
	threads_run(slot_user, 8);
}

/* The largest semaphore is filled, and a waiter gets the one slot that is given back. */
static void *last_user(void *semaphore)
{
	OK(chubby_semaphore_acquire(semaphore, NULL, &error));
	return NULL;
}

static void all_slots(void)
{
	struct chubby_semaphore *s[CHUBBY_SEMAPHORE_MAX_SLOTS + 1];
	const size_t last = COUNT(s) - 1;
	pthread_t thread;

	for (size_t i = 0; i <= last; i++) {
		OK(chubby_semaphore_new(cell, "/ls/local/wide", (uint32_t)last, &s[i], &error));
		FAILS(chubby_semaphore_acquire(s[i], i < last ? NULL : &briefly, &error),
		      i < last ? CHUBBY_OK : CHUBBY_DEADLINE_EXCEEDED);
	}
	FAILS(chubby_semaphore_acquire(s[0], NULL, &error), CHUBBY_ALREADY_HELD);
	CHECK(pthread_create(&thread, NULL, last_user, s[last]) == 0);
	test_ask("waiting");
	chubby_semaphore_release(s[99]);
	pthread_join(thread, NULL);
	CHECK(chubby_semaphore_slot(s[last]) == 100);
	for (size_t i = 0; i <= last; i++)
		chubby_semaphore_free(s[i]);
}

static struct chubby_semaphore *shrinking;

static void shrink(void)
{
	OK(chubby_semaphore_resize(shrinking, 1, &error));
}

/* The count shrinks after a user has seen a free slot within it, and before it has locked that. */
static void shrunk_meanwhile(void)
{
	struct chubby_semaphore *first;

	OK(chubby_semaphore_new(cell, "/ls/local/shrunk", 2, &first, &error));
	OK(chubby_semaphore_new(cell, "/ls/local/shrunk", 2, &shrinking, &error));
	OK(chubby_semaphore_acquire(first, NULL, &error));
	OK(chubby_semaphore_acquire(shrinking, NULL, &error));
	chubby_semaphore_release(first);
	before_next_slot = shrink;
	FAILS(chubby_semaphore_acquire(first, &at_once, &error), CHUBBY_BUSY);
	chubby_semaphore_free(shrinking);
	OK(chubby_semaphore_acquire(first, NULL, &error));
	chubby_semaphore_free(first);
}

/* ---- queues --------------------------------------------------------------------------------- */

#define PRODUCERS 8
#define JOBS_MAX 5000
static unsigned job_count;
static atomic_uint put_count, taken_count, done[JOBS_MAX];

static void *producer(void *unused)
{
	struct chubby_queue *q;

	OK(chubby_queue_new(cell, "/ls/local/many", &q, &error));
	for (unsigned job; (job = put_count++) < job_count;)
		OK(chubby_queue_put(q, &job, sizeof(job), NULL, &error));
	chubby_queue_free(q);
	return unused;
}

static void *worker(void *unused)
{
	struct chubby_queue *q;
	struct chubby_job *job;
	unsigned number;

	OK(chubby_queue_new(cell, "/ls/local/many", &q, &error));
	while (taken_count++ < job_count) {
		OK(chubby_queue_take(q, NULL, &job, &error));
		CHECK(chubby_job_contents(job)->size_bytes == sizeof(number));
		memcpy(&number, chubby_job_contents(job)->data, sizeof(number));
		CHECK(number < job_count && ++done[number] == 1);
		OK(chubby_job_consume(job, &error));
		chubby_job_free(job);
	}
	chubby_queue_free(q);
	return unused;
}

static void jobs_run(unsigned count)
{
	job_count = count;
	threads_run(producer, PRODUCERS);
	listed = acquires = 0;
	threads_run(worker, 20);
	printf("{\"jobs\": %u, \"listed\": %zu, \"acquires\": %zu}\n", job_count, (size_t)listed,
	       (size_t)acquires);
}

static void many_jobs(void)
{
	jobs_run(400);
}

static void most_jobs(void)
{
	jobs_run(JOBS_MAX);
}

/* Jobs come in order over several batches. Waiting costs nothing for each job that others have. */
static void held_jobs(void)
{
	const struct chubby_acquire_options a_while = {.wait_ms = 300};
	struct chubby_job *jobs[135], *none;
	uint64_t numbers[COUNT(jobs)];
	struct chubby_queue *q;

	OK(chubby_queue_new(cell, "/ls/local/held", &q, &error));
	for (size_t i = 0; i < COUNT(jobs); i++)
		OK(chubby_queue_put(q, NULL, 0, &numbers[i], &error));
	for (size_t i = 0; i < COUNT(jobs); i++) {
		OK(chubby_queue_take(q, NULL, &jobs[i], &error));
		CHECK(chubby_job_number(jobs[i]) == numbers[i]);
	}
	acquires = 0;
	FAILS(chubby_queue_take(q, &a_while, &none, &error), CHUBBY_DEADLINE_EXCEEDED);
	CHECK(acquires == 0);
	chubby_job_release(jobs[7]);
	FAILS(chubby_job_consume(jobs[7], &error), CHUBBY_NOT_HELD);
	chubby_job_free(jobs[7]);
	OK(chubby_queue_take(q, NULL, &jobs[7], &error));
	CHECK(chubby_job_number(jobs[7]) == numbers[7]);
	for (size_t i = 0; i < COUNT(jobs); i++)
		chubby_job_free(jobs[i]);
	chubby_queue_free(q);
}

/* A worker that has lost the lock cannot remove the job, also while nobody else has it. */
static void revoked_job(void)
{
	const struct chubby_acquire_options no_delay = {0};
	struct chubby_job *first, *second;
	struct chubby_queue *q;
	uint64_t token;

	OK(chubby_queue_new(cell, "/ls/local/revoked", &q, &error));
	OK(chubby_queue_put(q, "x", 1, NULL, &error));
	OK(chubby_queue_take(q, &no_delay, &first, &error));
	token = chubby_token(chubby_job_handle(first));
	test_ask(chubby_path(chubby_job_handle(first)));
	FAILS(chubby_job_consume(first, &error), CHUBBY_LOCK_LOST);
	OK(chubby_queue_take(q, NULL, &second, &error));
	CHECK(chubby_token(chubby_job_handle(second)) > token);
	FAILS(chubby_job_consume(first, &error), CHUBBY_LOCK_LOST);
	OK(chubby_job_consume(second, &error));
	FAILS(chubby_job_consume(second, &error), CHUBBY_NOT_HELD);
	chubby_job_free(first);
	chubby_job_free(second);
	FAILS(chubby_queue_take(q, &at_once, &first, &error), CHUBBY_BUSY);
	chubby_queue_free(q);
}

/* ---- elections ------------------------------------------------------------------------------ */

static void leader_want(struct chubby_election *e, const char *wanted)
{
	struct chubby_contents address;
	uint64_t token;

	OK(chubby_election_get_leader(e, &address, &token, &error));
	CHECK(strcmp(address.data, wanted) == 0 && (token != 0) == (wanted[0] != '\0'));
	chubby_contents_free(&address);
}

/* A deposed leader that does not resign is not shown, and takes nothing from its successor. */
static void deposed(void)
{
	const struct chubby_acquire_options no_delay = {0};
	struct chubby_election *old, *next;

	OK(chubby_election_new(cell, "/ls/local/deposed", &old, &error));
	OK(chubby_election_new(cell, "/ls/local/deposed", &next, &error));
	OK(chubby_election_await(old, "old", &no_delay, &error));
	FAILS(chubby_election_await(old, "old", NULL, &error), CHUBBY_ALREADY_HELD);
	leader_want(next, "old");
	test_ask("/ls/local/deposed");
	leader_want(next, "");
	OK(chubby_election_await(next, "next\nline", &briefly, &error));
	leader_want(old, "next\nline");
	chubby_election_resign(old);
	FAILS(chubby_election_await(old, "old", &at_once, &error), CHUBBY_BUSY);
	leader_want(old, "next\nline");
	chubby_election_free(old);
	chubby_election_free(next);
}

/* ---- barriers ------------------------------------------------------------------------------- */

#define PARTY 6
#define PHASES 8
static atomic_uint arrivals, passes;

static void *phase_runner(void *unused)
{
	struct chubby_barrier *b;

	OK(chubby_barrier_new(cell, "/ls/local/rounds", PARTY, &b, &error));
	for (unsigned phase = 1; phase <= PHASES; phase++) {
		arrivals++;
		OK(chubby_barrier_wait(b, -1, &error));
		CHECK(arrivals >= phase * PARTY);
	}
	chubby_barrier_free(b);
	return unused;
}

static void *impatient(void *unused)
{
	struct chubby_barrier *b;

	OK(chubby_barrier_new(cell, "/ls/local/hasty", 3, &b, &error));
	for (int i = 0; i < 16; i++) {
		enum chubby_code code = chubby_barrier_wait(b, i % 8, &error);

		if (code == CHUBBY_OK)
			passes++;
		else
			FAILS(code, CHUBBY_DEADLINE_EXCEEDED);
	}
	chubby_barrier_free(b);
	return unused;
}

/* Nobody passes early. Those who give up while the barrier opens pass in whole groups, or not. */
static void phases(void)
{
	threads_run(phase_runner, PARTY);
	for (int round = 0; round < 3; round++) {
		threads_run(impatient, 5);
		CHECK(passes % 3 == 0);
	}
}

static void stranger_leaves_and_second_arrives(void)
{
	const struct chubby_op leave = {.kind = CHUBBY_OP_DELETE, .path = "/ls/local/b/waiter-3-0"};
	struct chubby_barrier *b;

	OK(chubby_multi(cell, &leave, 1, NULL, NULL, &error));
	OK(chubby_barrier_new(cell, "/ls/local/b", 2, &b, &error));
	OK(chubby_barrier_wait(b, -1, &error));
	chubby_barrier_free(b);
}

/* The first participant sees a stranger that waits for another number. Before it can leave, the
 * barrier opens for it and a second one. The second one must not go on alone. */
static void counted(void)
{
	const struct chubby_op stranger[] = {
		{.kind = CHUBBY_OP_CREATE, .path = "/ls/local/b", .node_kind = CHUBBY_DIR},
		{.kind = CHUBBY_OP_CREATE, .path = "/ls/local/b/opened-3"},
		{.kind = CHUBBY_OP_CREATE, .path = "/ls/local/b/waiter-3-0"},
	};
	struct chubby_barrier *b;

	OK(chubby_multi(cell, stranger, COUNT(stranger), NULL, NULL, &error));
	OK(chubby_barrier_new(cell, "/ls/local/b", 2, &b, &error));
	after_next_list = stranger_leaves_and_second_arrives;
	OK(chubby_barrier_wait(b, -1, &error));
	CHECK(after_next_list == NULL);
	chubby_barrier_free(b);
}

static struct chubby_barrier *arriving;

static void second_arrives_and_first_is_cancelled(void)
{
	struct chubby_barrier *b;

	OK(chubby_barrier_new(cell, "/ls/local/c", 2, &b, &error));
	OK(chubby_barrier_wait(b, -1, &error));
	chubby_barrier_free(b);
	chubby_barrier_cancel(arriving);
}

/* The same holds if the first participant is cancelled before it knows that its file is there. */
static void cancelled_arrival(void)
{
	OK(chubby_barrier_new(cell, "/ls/local/c", 2, &arriving, &error));
	after_next_ephemeral = second_arrives_and_first_is_cancelled;
	OK(chubby_barrier_wait(arriving, -1, &error));
	chubby_barrier_free(arriving);
}

static void two_arrive_between_pages(void)
{
	const struct chubby_op files[] = {
		{.kind = CHUBBY_OP_CREATE, .path = "/ls/local/p/waiter-2-z"},
		{.kind = CHUBBY_OP_CREATE, .path = "/ls/local/p/waiter-2-y"},
	};

	OK(chubby_multi(cell, files, COUNT(files), NULL, NULL, &error));
	next_list_misses_last = true;
}

/* A listing shows the third participant, but not the second. The barrier must not open for all. */
static void pages(void)
{
	struct chubby_contents opened, second;
	struct chubby_barrier *b;
	struct chubby_stat stat;

	OK(chubby_barrier_new(cell, "/ls/local/p", 2, &b, &error));
	after_next_ephemeral = two_arrive_between_pages;
	OK(chubby_barrier_wait(b, -1, &error));
	OK(chubby_read(cell, "/ls/local/p/opened-2", &opened, NULL, &error));
	OK(chubby_read(cell, "/ls/local/p/waiter-2-z", &second, &stat, &error));
	CHECK(strtoull(opened.data, NULL, 10) == stat.instance);
	chubby_contents_free(&opened);
	chubby_contents_free(&second);
	chubby_barrier_free(b);
}

/* ---- cancelling ----------------------------------------------------------------------------- */

static struct chubby_election *candidate, *follower;
static struct chubby_semaphore *second_user;
static struct chubby_queue *empty_queue;
static struct chubby_barrier *lonely;
static atomic_uint waiters;

static void *waiter(void *unused)
{
	const unsigned which = waiters++;
	struct chubby_contents address;
	struct chubby_job *job;
	uint64_t token;

	/* The second call begins after the cancellation. */
	for (int i = 0; i < 2; i++)
		FAILS(which == 0   ? chubby_election_await(candidate, "b", NULL, &error)
		      : which == 1 ? chubby_election_next_leader(follower, 0, -1, &address, &token,
								 &error)
		      : which == 2 ? chubby_semaphore_acquire(second_user, NULL, &error)
		      : which == 3 ? chubby_queue_take(empty_queue, NULL, &job, &error)
				   : chubby_barrier_wait(lonely, -1, &error),
		      CHUBBY_CANCELLED);
	return unused;
}

static void *canceller(void *unused)
{
	test_ask("waiting");
	chubby_election_cancel(candidate);
	chubby_election_cancel(follower);
	chubby_semaphore_cancel(second_user);
	chubby_queue_cancel(empty_queue);
	chubby_barrier_cancel(lonely);
	return unused;
}

static void cancel(void)
{
	struct chubby_semaphore *first_user;
	struct chubby_election *leader;
	pthread_t thread;

	OK(chubby_election_new(cell, "/ls/local/c-election", &leader, &error));
	OK(chubby_election_new(cell, "/ls/local/c-election", &candidate, &error));
	OK(chubby_election_new(cell, "/ls/local/c-nobody", &follower, &error));
	OK(chubby_semaphore_new(cell, "/ls/local/c-slots", 1, &first_user, &error));
	OK(chubby_semaphore_new(cell, "/ls/local/c-slots", 1, &second_user, &error));
	OK(chubby_queue_new(cell, "/ls/local/c-queue", &empty_queue, &error));
	OK(chubby_barrier_new(cell, "/ls/local/c-barrier", 2, &lonely, &error));
	OK(chubby_election_await(leader, "a", NULL, &error));
	OK(chubby_semaphore_acquire(first_user, NULL, &error));
	CHECK(pthread_create(&thread, NULL, canceller, NULL) == 0);
	threads_run(waiter, 5);
	pthread_join(thread, NULL);
	test_ask("cancelled");
	chubby_election_free(leader);
	chubby_election_free(candidate);
	chubby_election_free(follower);
	chubby_semaphore_free(first_user);
	chubby_semaphore_free(second_user);
	chubby_queue_free(empty_queue);
	chubby_barrier_free(lonely);
}

/* ---- data watches --------------------------------------------------------------------------- */

static struct chubby_data_watch *data_watch;
static uint64_t generation_told;
static sem_t last_told;

static void on_data(void *context, const struct chubby_contents *contents,
		    const struct chubby_stat *stat, const struct chubby_error *trouble)
{
	(void)context;
	CHECK((contents == NULL) == (stat == NULL));
	printf("%s\n", contents != NULL  ? (char *)contents->data
		       : trouble != NULL ? "trouble"
					 : "none");
	if (trouble != NULL)
		generation_told = 0; /* the present state is told again */
	fflush(stdout);
	if (contents == NULL)
		return;
	CHECK(stat->contents_generation > generation_told);
	generation_told = stat->contents_generation;
	if (strcmp(contents->data, "last") == 0) {
		chubby_data_watch_free(data_watch);
		sem_post(&last_told);
	}
}

/* Prints each state of a file, and ends the watch from its own callback. */
static void data(void)
{
	sem_init(&last_told, 0, 0);
	FAILS(chubby_data_watch_new(cell, "/ls/local", on_data, NULL, &data_watch, &error),
	      CHUBBY_IS_DIRECTORY);
	OK(chubby_data_watch_new(cell, "/ls/local/data", on_data, NULL, &data_watch, &error));
	sem_wait(&last_told);
}

/* ---- bad arguments -------------------------------------------------------------------------- */

static void refusals(void)
{
	static char large[CHUBBY_JOB_MAX_BYTES + 1];
	const struct chubby_acquire_options shared = {.mode = CHUBBY_SHARED};
	struct chubby_semaphore *s;
	struct chubby_election *e;
	struct chubby_barrier *b;
	struct chubby_queue *q;

	memset(large, 'x', sizeof(large) - 1);
	FAILS(chubby_semaphore_new(cell, "/ls/local/r", 0, &s, &error), CHUBBY_INVALID_ARGUMENT);
	FAILS(chubby_semaphore_new(cell, "/ls/local/r", 257, &s, NULL), CHUBBY_INVALID_ARGUMENT);
	FAILS(chubby_barrier_new(cell, "/ls/local/r", 1001, &b, &error), CHUBBY_INVALID_ARGUMENT);
	FAILS(chubby_queue_new(NULL, "/ls/local/r", &q, &error), CHUBBY_INVALID_ARGUMENT);
	FAILS(chubby_queue_new(cell, large, &q, &error), CHUBBY_INVALID_PATH);
	OK(chubby_election_new(cell, "/ls/local/r", &e, &error));
	FAILS(chubby_election_await(e, large, NULL, &error), CHUBBY_TOO_LARGE);
	FAILS(chubby_election_await(e, "a", &shared, &error), CHUBBY_INVALID_ARGUMENT);
	chubby_election_free(e);
	OK(chubby_queue_new(cell, "/ls/local/r", &q, &error));
	FAILS(chubby_queue_put(q, large, sizeof(large), NULL, &error), CHUBBY_TOO_LARGE);
	OK(chubby_queue_put(q, large, sizeof(large) - 1, NULL, &error));
	chubby_queue_free(q);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} cases[] = {
		{"slots", slots},
		{"all-slots", all_slots},
		{"many-jobs", many_jobs},
		{"held-jobs", held_jobs},
		{"revoked-job", revoked_job},
		{"deposed", deposed},
		{"phases", phases},
		{"cancel", cancel},
		{"data", data},
		{"refusals", refusals},
		{"most-jobs", most_jobs},
		{"pages", pages},
		{"shrunk-meanwhile", shrunk_meanwhile},
		{"counted", counted},
		{"cancelled-arrival", cancelled_arrival},
	};

	for (size_t i = 0; argc == 2 && i < COUNT(cases); i++) {
		if (strcmp(argv[1], cases[i].name) != 0)
			continue;
		OK(chubby_connect(NULL, &cell, &error));
		cases[i].run();
		chubby_disconnect(cell);
		return 0;
	}
	fprintf(stderr, "usage: recipes CASE\n");
	return 64;
}
