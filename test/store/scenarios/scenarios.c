/*
 * The directed scenarios. Beyond what truth.c checks, they demand that a power cut raises no false
 * alarm, and that the promise file reveals a log.db that went back.
 *
 * A scenario that does not reach the situation which it is about aborts, so that this is not taken
 * for a bug that it found.
 */
#include "scenarios.h"

#include "disk.h"

#include "base/clock.h"
#include "paxos/value.h"
#include "store/store_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define WAIT_NS (60 * NS_PER_S)
#define LONG_VALUE_BYTES 18000

/* ---- steps ---------------------------------------------------------------------------------- */

static const char *write_and_wait(struct life *l, uint64_t slot, bool promises)
{
	life_submit(l, slot, promises);
	return life_wait(l);
}

/* Starts a new store, which promises round 1 and accepts slot 1. */
static const char *begin(struct life *l)
{
	const char *text = life_genesis_once(l);

	if (text == NULL)
		text = life_start(l);
	return text == NULL ? write_and_wait(l, 1, true) : text;
}

/* Cuts the power now, unless it is cut already, and turns it on again. */
static void power_cycle(struct life *l, enum disk_survivors survivors)
{
	disk_cut_at(1);
	life_hold(l, false);
	life_close(l);
	l->truth.whole = false;
	disk_power_on_with(survivors);
}

/* Starts after a cut that tore nothing. A false alarm takes the replica's vote until the others
 * have vetted it, or tells the operator that the disk is bad. */
static const char *start_without_alarm(struct life *l)
{
	static char alarm[512];
	const char *text = life_start(l);

	if (text != NULL)
		return text;
	if (l->store->memory != PAXOS_MEMORY_WHOLE)
		snprintf(alarm, sizeof(alarm), "the replica may not vote: %s",
			 l->store->memory_trouble);
	else if (store_damage(l->store) != NULL)
		snprintf(alarm, sizeof(alarm), "a power cut is reported as damage: %s",
			 store_damage(l->store)->found);
	else
		return NULL;
	return alarm;
}

/* ---- the order of writes -------------------------------------------------------------------- */

/* Waits until the state thread has done all that it may do now. It sets `state_sleeps` only after
 * it has looked for work under the mutex, and found none. */
static void await_state_thread(struct store *s)
{
	struct store_shared *sh = &s->shared;
	int64_t until_ns = clock_now_ns() + WAIT_NS;

	pthread_mutex_lock(&sh->mutex);
	sh->state_sleeps = false;
	pthread_cond_signal(&sh->state_wake);
	while (!sh->state_sleeps) {
		pthread_mutex_unlock(&sh->mutex);
		CHECK(clock_now_ns() < until_ns);
		nanosleep(&(struct timespec){.tv_nsec = NS_PER_MS}, NULL);
		pthread_mutex_lock(&sh->mutex);
	}
	pthread_mutex_unlock(&sh->mutex);
}

/* The state of slot 3 is saved while the log thread stalls before the write of that slot. */
static const char *state_beside_stalled_log(struct life *l, uint64_t n, bool *ret_more)
{
	const char *text = begin(l);
	bool taken;

	(void)n;
	*ret_more = false;
	if (text == NULL) {
		life_hold(l, true);
		text = write_and_wait(l, 2, false);
	}
	if (text != NULL)
		return text;
	life_submit(l, 3, false);
	truth_saves(&l->truth, 3, cell_digest(l->cell));
	taken = store_save_state(l->store, l->cell, (struct slot){3});
	CHECK(taken);
	await_state_thread(l->store);
	power_cycle(l, DISK_KEEP_NOTHING);
	return start_without_alarm(l);
}

/* The power goes at each change of the start that installs a snapshot. */
static const char *cut_install(struct life *l, uint64_t n, bool *ret_more)
{
	const char *text = begin(l);

	if (text == NULL)
		text = life_receive(l, &l->snapshots[0]);
	if (text != NULL)
		return text;
	life_close(l);
	disk_cut_at(n);
	text = life_start(l);
	*ret_more = disk_is_cut();
	power_cycle(l, DISK_KEEP_NOTHING);
	return text == NULL ? start_without_alarm(l) : text;
}

/* The power goes at each change of a genesis, and the newest name overtakes those before it. Then
 * the store is whole, or a second genesis makes it. */
static const char *cut_genesis(struct life *l, uint64_t n, bool *ret_more)
{
	struct store_identity identity = life_identity(2);
	char *trouble = NULL;
	const char *text;
	enum error e;

	disk_cut_at(n);
	e = store_genesis(l->directory, &identity, &trouble);
	free(trouble);
	*ret_more = disk_is_cut();
	CHECK(e == ERROR_OK || *ret_more);
	power_cycle(l, DISK_KEEP_LAST_NAME);
	text = life_genesis_once(l);
	return text == NULL ? start_without_alarm(l) : text;
}

/* ---- doubt ---------------------------------------------------------------------------------- */

static uint64_t slot_with_long_value(void)
{
	for (uint64_t slot = 2;; slot++) {
		struct value *v = truth_value(slot, 1);
		size_t size = value_bytes(v).size;

		value_unref(v);
		if (size >= LONG_VALUE_BYTES)
			return slot;
	}
}

/* Tears a commit of many frames, and starts in doubt. */
static const char *begin_in_doubt(struct life *l)
{
	const char *text = begin(l);

	if (text != NULL)
		return text;
	disk_cut_at(2); /* the frames are written, and not synced */
	text = write_and_wait(l, slot_with_long_value(), false);
	power_cycle(l, DISK_KEEP_TORN);
	if (text == NULL)
		text = life_start(l);
	CHECK(text != NULL || l->store->memory == PAXOS_MEMORY_DOUBTFUL);
	return text;
}

/* The replica restarts before anybody has vetted it. The torn frames are gone by then. */
static const char *restart_in_doubt(struct life *l, uint64_t n, bool *ret_more)
{
	const char *text = begin_in_doubt(l);

	(void)n;
	*ret_more = false;
	life_close(l);
	return text == NULL ? life_start(l) : text;
}

/* The replica is vetted, and writes fewer frames than the torn commit had. Then the power goes. */
static const char *cut_after_doubt(struct life *l, uint64_t n, bool *ret_more)
{
	const char *text = begin_in_doubt(l);

	(void)n;
	*ret_more = false;
	if (text != NULL)
		return text;
	store_vetted(l->store);
	l->truth.doubt = false;
	text = write_and_wait(l, 0, false);
	power_cycle(l, DISK_KEEP_NOTHING);
	return text == NULL ? start_without_alarm(l) : text;
}

/* ---- a failed sync -------------------------------------------------------------------------- */

/*
 * The write-ahead log has a commit on the disk, and behind it one whose sync failed, which changes
 * the same page and others. The next start reads both from memory, copies them into log.db and
 * empties the log. The power goes at each change of that start. If the disk then still has the
 * first commit alone, SQLite puts that one page back among the newer ones. The seed decides whether
 * the failed sync has written the second commit.
 */
static const char *cut_after_failed_sync(struct life *l, uint64_t n, bool *ret_more)
{
	const char *text = begin(l);

	/* A start empties the write-ahead log, so that the promise is its only commit. */
	life_close(l);
	if (text == NULL)
		text = life_start(l);
	if (text == NULL)
		text = write_and_wait(l, 0, true);
	if (text != NULL)
		return text;
	disk_fail_at(1, DISK_SYNC, EIO);
	text = write_and_wait(l, slot_with_long_value(), false);
	if (text != NULL)
		return text;
	CHECK(disk_has_failed());
	life_close(l);
	l->truth.whole = false;
	disk_cut_at(n);
	text = life_start(l);
	*ret_more = disk_is_cut();
	power_cycle(l, DISK_KEEP_NOTHING);
	return text == NULL ? life_start(l) : text;
}

/* ---- the promise file ----------------------------------------------------------------------- */

static int open_log(const struct life *l)
{
	char *path = store_path(l->directory, STORE_FILE_LOG);
	int fd = open(path, O_RDWR | O_CLOEXEC);

	CHECK(fd >= 0);
	free(path);
	return fd;
}

struct log_copy {
	uint8_t *data; /* owned */
	size_t size;
};

/* Copies the log.db of a store that was closed in order, so that it has no write-ahead log. */
static struct log_copy copy_log(const struct life *l)
{
	int fd = open_log(l);
	struct log_copy copy;
	struct stat st;

	CHECK(!store_exists(l->directory, STORE_FILE_LOG "-wal") && fstat(fd, &st) == 0);
	copy = (struct log_copy){mem_alloc((size_t)st.st_size), (size_t)st.st_size};
	CHECK(pread(fd, copy.data, copy.size, 0) == st.st_size);
	close(fd);
	return copy;
}

static void put_log_back(const struct life *l, struct log_copy copy)
{
	int fd = open_log(l);

	store_unlink(l->directory, STORE_FILE_LOG "-wal");
	CHECK(ftruncate(fd, 0) == 0 && pwrite(fd, copy.data, copy.size, 0) == (ssize_t)copy.size);
	close(fd);
}

/* A replica that has told paxos of a promise keeps it, or knows that its memory is lost. */
static const char *check_promise(struct life *l, uint64_t round)
{
	char *trouble = NULL;
	enum error e = store_open(l->directory, NULL, &l->store, &trouble);

	CHECK(e == ERROR_OK);
	if (l->store->memory == PAXOS_MEMORY_LOST || l->store->log.durable.promised.round >= round)
		return NULL;
	return "log.db went back unnoticed: the replica votes, and has forgotten a promise";
}

enum mishap { MISHAP_CUT, MISHAP_FAILED_SYNC, MISHAP_SHORT_WRITE };

/* Promises round 2 with a mishap at call `n`, and ends with a power cut.
 * *ret_round is the highest promise that the store has reported. */
static const char *promise_with(struct life *l, enum mishap mishap, uint64_t n, bool *ret_more,
				uint64_t *ret_round)
{
	const char *text;

	if (mishap == MISHAP_CUT)
		disk_cut_at(n);
	else if (mishap == MISHAP_FAILED_SYNC)
		disk_fail_at(n, DISK_SYNC, EIO);
	else
		disk_fail_at(n, DISK_WRITE, 0);
	text = write_and_wait(l, 0, true);
	*ret_more = disk_is_cut() || disk_has_failed();
	disk_fail_at(0, 0, 0);
	power_cycle(l, DISK_KEEP_NOTHING);
	*ret_round = l->truth.acknowledged == l->submitted ? 2 : 1;
	if (text != NULL || mishap != MISHAP_CUT)
		return text;
	/* A start reports what it finds in log.db, and paxos relies on that without a write. */
	text = life_start(l);
	*ret_round = l->truth.durable.promised.round;
	power_cycle(l, DISK_KEEP_NOTHING);
	return text;
}

/* After the mishap log.db goes back to round 1, which only the promise file can reveal. */
static const char *log_goes_back(struct life *l, enum mishap mishap, uint64_t n, bool *ret_more)
{
	const char *text = begin(l);
	struct log_copy copy;
	uint64_t round = 0;

	if (text != NULL)
		return text;
	life_close(l);
	copy = copy_log(l);
	text = life_start(l);
	if (text == NULL)
		text = promise_with(l, mishap, n, ret_more, &round);
	if (text == NULL) {
		put_log_back(l, copy);
		text = check_promise(l, round);
	}
	free(copy.data);
	return text;
}

static const char *cut_promise(struct life *l, uint64_t n, bool *ret_more)
{
	return log_goes_back(l, MISHAP_CUT, n, ret_more);
}

static const char *unsynced_promise(struct life *l, uint64_t n, bool *ret_more)
{
	return log_goes_back(l, MISHAP_FAILED_SYNC, n, ret_more);
}

static const char *short_promise(struct life *l, uint64_t n, bool *ret_more)
{
	return log_goes_back(l, MISHAP_SHORT_WRITE, n, ret_more);
}

/* ---- all of them ---------------------------------------------------------------------------- */

const struct scenario scenarios[] = {
	{"a state is saved beside a stalled log", state_beside_stalled_log, 1, {6}},
	{"a cut during an install", cut_install, 1, {9, 10}},
	{"a cut during a genesis", cut_genesis, 1, {13}},
	{"a restart in doubt", restart_in_doubt, 1, {15}},
	{"a cut after a doubt has ended", cut_after_doubt, 1, {17}},
	{"a cut during the start after a failed sync", cut_after_failed_sync, 4, {26}},
	{"a cut during a promise", cut_promise, 1, {18}},
	{"a failed sync during a promise", unsynced_promise, 6, {19}},
	{"a short write during a promise", short_promise, 1, {22}},
	{NULL, NULL, 0, {0}},
};

const char *scenario_run(const struct scenario *s, const char *root,
			 struct life_snapshot *snapshots)
{
	struct life_tally tally = {0};

	for (uint64_t seed = 1; seed <= s->seeds; seed++) {
		bool more = true;

		for (uint64_t n = 1; more; n++) {
			const char *text;
			struct life l;

			life_init(&l, root, seed, snapshots, &tally);
			l.never_vets = true;
			text = s->play(&l, n, &more);
			life_hold(&l, false);
			life_release(&l);
			if (text != NULL) {
				printf("WRONG: %s, call %" PRIu64 ", seed %" PRIu64 ": %s\n",
				       s->name, n, seed, text);
				return text;
			}
		}
	}
	printf("%s: no harm in %" PRIu64 " runs\n", s->name, tally.lives);
	return NULL;
}
