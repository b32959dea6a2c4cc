/* Starts and stops the threads of the replica, and carries jobs and events between them. */
#include "replica/replica_internal.h"

#include "base/clock.h"

void worker_start(struct worker *w, void *(*run)(void *), struct replica *r)
{
	CHECK(pthread_mutex_init(&w->mutex, NULL) == 0);
	clock_condition_init(&w->condition);
	CHECK(pthread_create(&w->thread, NULL, run, r) == 0);
}

void worker_stop(struct worker *w)
{
	pthread_mutex_lock(&w->mutex);
	w->stop = true;
	pthread_cond_signal(&w->condition);
	pthread_mutex_unlock(&w->mutex);
	pthread_join(w->thread, NULL);
	for (uint32_t i = 0; i < w->job_count; i++)
		buffer_release(&w->jobs[i].data);
	pthread_cond_destroy(&w->condition);
	pthread_mutex_destroy(&w->mutex);
}

void worker_give(struct worker *w, const struct engine_job *job)
{
	struct worker_job own = {.job = *job};

	own.job.snapshot.data = BYTES_NONE;
	buffer_init(&own.data, CODEC_SNAPSHOT_CHUNK_MAX_BYTES);
	CHECK(buffer_append(&own.data, job->snapshot.data));
	pthread_mutex_lock(&w->mutex);
	/* The engine gives at most one job of a kind for each peer,
	 * and one to receive a snapshot. */
	CHECK(w->job_count < sizeof(w->jobs) / sizeof(w->jobs[0]));
	w->jobs[w->job_count++] = own;
	pthread_cond_signal(&w->condition);
	pthread_mutex_unlock(&w->mutex);
}

bool worker_take(struct worker *w, struct worker_job *ret_job)
{
	if (w->job_count == 0)
		return false;
	*ret_job = w->jobs[0];
	w->job_count--;
	memmove(w->jobs, w->jobs + 1, w->job_count * sizeof(w->jobs[0]));
	return true;
}

void replica_post(struct replica *r, struct posted_event p)
{
	net_post(r->net, mem_dup(&p, sizeof(p)));
}
