/*
 * What nobody asks for any more, and who waits while it is given back: nobody. The loop of a
 * replica takes the mutexes of these threads to give them work, and a disk may need long to free a
 * large file, or hang.
 *
 * The threads are those of the daemon. Their clock and what they give back are played here.
 */
#include "replica/backup/backups_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <errno.h>

#define TOTAL_BYTES 100

/* Stands for a backup, and for half a snapshot. */
static char half;

static struct {
	pthread_mutex_t *mutex; /* that the loop wants */
	bool *stop;
	int64_t now_ns;
	uint32_t jobs; /* that are left for the thread */
	uint32_t given_back, with_mutex;
} world;

static void give_back(const void *thing)
{
	if (thing == NULL)
		return;
	world.given_back++;
	if (pthread_mutex_trylock(world.mutex) == 0)
		pthread_mutex_unlock(world.mutex);
	else
		world.with_mutex++;
	*world.stop = true;
}

/* ---- the clock ------------------------------------------------------------------------------ */

int64_t __wrap_clock_now_ns(void);
int64_t __wrap_clock_now_ns(void)
{
	return world.now_ns;
}

int __wrap_pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
				  const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
				  const struct timespec *until)
{
	(void)condition;
	(void)mutex;
	(void)until;
	world.now_ns += 5 * NS_PER_S;
	return ETIMEDOUT;
}

/* ---- the replica ---------------------------------------------------------------------------- */

void replica_post(struct replica *r, struct posted_event p)
{
	(void)r;
	assert_int_equal(p.error, ERROR_OK);
	free(p.text);
	buffer_release(&p.data);
}

bool worker_take(struct worker *w, struct worker_job *ret_job)
{
	(void)w;
	if (world.jobs == 0)
		return false;
	world.jobs--;
	*ret_job = (struct worker_job){
		.job = {.kind = JOB_TAKE_SNAPSHOT, .snapshot = {.total_bytes = TOTAL_BYTES}},
	};
	return true;
}

/* ---- what of the store gives back, and half a snapshot -------------------------------------- */

void __wrap_store_backup_free(struct store_backup *b);
void __wrap_store_backup_free(struct store_backup *b)
{
	give_back(b);
}

void __wrap_store_receiver_free(struct store_receiver *r);
void __wrap_store_receiver_free(struct store_receiver *r)
{
	give_back(r);
}

enum error __wrap_store_receiver_begin(struct store *s, const struct store_snapshot *about,
				       struct store_receiver **ret_receiver, char **ret_trouble);
enum error __wrap_store_receiver_begin(struct store *s, const struct store_snapshot *about,
				       struct store_receiver **ret_receiver, char **ret_trouble)
{
	(void)s;
	(void)about;
	(void)ret_trouble;
	*ret_receiver = (struct store_receiver *)&half;
	return ERROR_OK;
}

enum error __wrap_store_receiver_write(struct store_receiver *r, uint64_t offset, struct bytes data,
				       char **ret_trouble);
enum error __wrap_store_receiver_write(struct store_receiver *r, uint64_t offset, struct bytes data,
				       char **ret_trouble)
{
	(void)r;
	(void)offset;
	(void)data;
	(void)ret_trouble;
	return ERROR_OK;
}

uint64_t __wrap_store_receiver_size(const struct store_receiver *r);
uint64_t __wrap_store_receiver_size(const struct store_receiver *r)
{
	(void)r;
	return TOTAL_BYTES / 2;
}

/* ---- tests ---------------------------------------------------------------------------------- */

static void backups(void **state)
{
	struct backups b = {.made = {{.backup = (struct store_backup *)&half, .id = 1}}};

	(void)state;
	world.mutex = &b.mutex;
	world.stop = &b.stop;
	world.given_back = world.with_mutex = 0;
	pthread_mutex_init(&b.mutex, NULL);
	pthread_cond_init(&b.condition, NULL);
	backup_thread_main(&b);
	assert_int_equal(world.given_back, 1);
	assert_int_equal(world.with_mutex, 0);
	pthread_cond_destroy(&b.condition);
	pthread_mutex_destroy(&b.mutex);
}

static void snapshots(void **state)
{
	struct replica *r = mem_zalloc(sizeof(*r));

	(void)state;
	world.mutex = &r->snapshots.mutex;
	world.stop = &r->snapshots.stop;
	world.given_back = world.with_mutex = 0;
	world.jobs = 1;
	pthread_mutex_init(&r->snapshots.mutex, NULL);
	pthread_cond_init(&r->snapshots.condition, NULL);
	replica_snapshots_main(r);
	assert_int_equal(world.given_back, 1);
	assert_int_equal(world.with_mutex, 0);
	pthread_cond_destroy(&r->snapshots.condition);
	pthread_mutex_destroy(&r->snapshots.mutex);
	free(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(backups),
		cmocka_unit_test(snapshots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
