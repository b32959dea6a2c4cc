/* The thread that reads the log for peers. */
#include "replica/replica_internal.h"

void *replica_reader_main(void *replica)
{
	struct replica *r = replica;
	struct worker *w = &r->reader;
	struct worker_job j;

	pthread_setname_np(pthread_self(), "log-reader");
	pthread_mutex_lock(&w->mutex);
	while (!w->stop) {
		struct posted_event p = {.kind = POST_LOG_READ};

		if (!worker_take(w, &j)) {
			pthread_cond_wait(&w->condition, &w->mutex);
			continue;
		}
		pthread_mutex_unlock(&w->mutex);
		p.peer = j.job.peer;
		p.error = store_read_log(r->store, j.job.from, j.job.through, j.job.size_bytes,
					 &p.slots);
		buffer_release(&j.data);
		replica_post(r, p);
		pthread_mutex_lock(&w->mutex);
	}
	pthread_mutex_unlock(&w->mutex);
	return NULL;
}
