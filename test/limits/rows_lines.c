/* Rows about the lines of semaphores and queues. */
#include "rows.h"

#include <stdio.h>

#include "base/formats/recipe_nodes.h"
#include "master/lines/lines.h"

#define WAITERS 100000u
#define WAITERS_OF_A_SESSION 100u
#define JOBS 130000u
#define JOBS_OF_A_BATCH 128u
#define FIRST_JOB 100000000u
/* This leaves room for the names of a batch and a record. */
#define NAME_BYTES 230

static uint64_t create(struct host *h, const char *path, enum node_kind kind, const char *contents)
{
	return host_put(h, (struct entry){.kind = ENTRY_NODE_CREATE,
					  .wall_unix_ms = h->at.wall_unix_ms,
					  .node_create = {bytes_of_text(path), kind,
							  bytes_of_text(contents)}})
		.instance;
}

static const char *new_directory(struct host *h)
{
	static char path[CELL_PATH_MAX_BYTES];

	for (size_t size = 0; size + NAME_BYTES + 100 < sizeof(path); size = strlen(path)) {
		snprintf(path + size, sizeof(path) - size, "/%0*d", NAME_BYTES, 0);
		create(h, path, NODE_DIRECTORY, "");
	}
	return path;
}

/* Makes a queue with this retry policy, whose jobs have all failed once. */
static const char *new_queue(struct host *h, uint32_t count, const char *retries)
{
	const char *queue = new_directory(h);
	char path[2 * CELL_PATH_MAX_BYTES];

	snprintf(path, sizeof(path), "%s/" RETRIES_NAME, queue);
	create(h, path, NODE_FILE, retries);
	for (uint32_t i = 0; i < count; i++) {
		int size = snprintf(path, sizeof(path), "%s/" BATCH_PREFIX "%020u", queue,
				    1 + i / JOBS_OF_A_BATCH);

		if (i % JOBS_OF_A_BATCH == 0)
			create(h, path, NODE_DIRECTORY, "");
		size += snprintf(path + size, sizeof(path) - (size_t)size, "/" JOB_PREFIX "%020u",
				 FIRST_JOB + i);
		create(h, path, NODE_FILE, "");
		snprintf(path + size, sizeof(path) - (size_t)size, FAILED_SUFFIX "1");
		create(h, path, NODE_FILE, "");
	}
	return queue;
}

static void join(struct host *h, const struct session_id *sessions, uint32_t count,
		 const char *directory, uint32_t slots, int64_t wait_ns)
{
	struct request r = {.kind = MESSAGE_OFFER,
			    .offer = {.path = full_path(bytes_of_text(directory)),
				      .owner = filler(WIRE_OWNER_MAX_BYTES),
				      .slots = slots,
				      .wait_ns = wait_ns}};

	for (uint32_t i = 0; i < count; i++) {
		r.session = sessions[i / WAITERS_OF_A_SESSION];
		r.offer.waiter = i + 1;
		host_send(h, 1, r);
	}
}

/* All slots but one are taken, so each search reads them all. Then the line is served at once. */
static void crowd_tries_a_semaphore(struct host *h)
{
	const uint32_t count = sized(h, WAITERS / 10);
	const struct session_id *sessions = new_sessions(h, 1 + count / WAITERS_OF_A_SESSION);
	const char *semaphore = new_directory(h);
	char path[2 * CELL_PATH_MAX_BYTES];

	snprintf(path, sizeof(path), "%s/" SLOTS_NAME, semaphore);
	create(h, path, NODE_FILE, "256");
	for (uint32_t slot = 1; slot < SLOTS_MAX; slot++) {
		snprintf(path, sizeof(path), "%s/" SLOT_PREFIX "%u", semaphore, slot);
		acquire(h, sessions[0], create(h, path, NODE_FILE, ""), slot, LOCK_EXCLUSIVE);
	}
	host_serve(h);
	host_measure(h);
	join(h, sessions, count, semaphore, SLOTS_MAX, 0);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* Each waiter gets a job of its own, and all of these offers expire at the same time. */
static void crowd_is_offered_jobs(struct host *h)
{
	const uint32_t count = sized(h, WAITERS);
	const struct session_id *sessions = new_sessions(h, 1 + count / WAITERS_OF_A_SESSION);
	const char *queue = new_queue(h, count, "0 0");

	host_serve(h);
	host_measure(h);
	join(h, sessions, count, queue, 0, LINE_HOLD_MAX_NS);
	host_pass(h, LINE_GATHER_NS + 2 * LINE_OFFER_DEFAULT_NS);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* The master must index every job before it knows that none is due. */
static void queue_in_backoff_is_searched(struct host *h)
{
	const struct session_id session = new_session(h);
	const char *queue = new_queue(h, sized(h, JOBS), "0 3600000");

	host_serve(h);
	host_measure(h);
	join(h, &session, 1, queue, 0, 0);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == 1 && h->reply.offer.number == 0);
}

static void line_ends_with_the_mastership(struct host *h)
{
	const uint32_t count = sized(h, WAITERS);
	const struct session_id *sessions = new_sessions(h, 1 + count / WAITERS_OF_A_SESSION);
	const char *queue = new_queue(h, 0, "0 0");

	host_serve(h);
	join(h, sessions, count, queue, 0, LINE_HOLD_MAX_NS);
	host_settle(h);
	host_measure(h);
	host_resign(h);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_NOT_MASTER] == count);
}

const struct limit_row line_rows[] = {
	ROW(crowd_tries_a_semaphore, .methods = {MESSAGE_OFFER}, .kept_mib = 16),
	ROW(crowd_is_offered_jobs, .methods = {MESSAGE_OFFER}, .kept_mib = 128, .divisor = 100),
	ROW(queue_in_backoff_is_searched, .methods = {MESSAGE_OFFER}, .kept_mib = 32,
	    .divisor = 100),
	ROW(line_ends_with_the_mastership, .kept_mib = 8, .divisor = 100),
	{0},
};
