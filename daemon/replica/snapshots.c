/* The thread for snapshots, in both directions: it does all that blocks, and the engine decides.
 * The sender's image is removed when no replica asks for it any more. */
#include "replica/replica_internal.h"

/* Time after which something is removed that nobody asked for. */
#define UNUSED_NS (30 * NS_PER_S)

/* Longest time for which the log is kept for a replica that reads the image slowly. */
#define HOLD_LOG_NS (300 * NS_PER_S)

/* The data of the thread; no other thread touches it. */
struct work {
	struct store_image *image;
	uint64_t image_id;
	int64_t image_made_ns;
	int64_t image_used_ns;
	struct store_receiver *receiver;
	uint64_t receiver_id;
	int64_t receiver_used_ns;
};

static bool image_serves(const struct work *w, const struct engine_job *job)
{
	const struct store_snapshot *about;

	if (w->image == NULL)
		return false;
	if (job->snapshot.id != 0)
		return job->snapshot.id == w->image_id;
	/* From an image that is older than our log the receiver could not go on. */
	about = store_image_about(w->image);
	return about->slot.n > job->above.n && about->slot.n >= job->trimmed.n;
}

static enum error make_image(struct replica *r, struct work *w, char **ret_trouble)
{
	enum error e;

	store_image_free(w->image);
	w->image = NULL;
	e = store_image_make(r->store, &w->image, ret_trouble);
	if (e == ERROR_OK)
		clock_random_bytes(&w->image_id, sizeof(w->image_id));
	w->image_made_ns = clock_now_ns();
	return e;
}

/* Sends a piece of the image. If no image fits, the answer is empty. */
static void serve(struct replica *r, struct work *w, const struct engine_job *job)
{
	struct posted_event p = {.kind = POST_SNAPSHOT_READ, .peer = job->peer};
	struct codec_snapshot *out = &p.snapshot;
	const struct store_snapshot *about;

	out->id = job->snapshot.id;
	buffer_init(&p.data, CODEC_SNAPSHOT_CHUNK_MAX_BYTES);
	if (!image_serves(w, job) && job->snapshot.id == 0)
		p.error = make_image(r, w, &p.text);
	if (p.error == ERROR_OK && image_serves(w, job)) {
		p.error = store_image_read(w->image, job->snapshot.offset, job->size_bytes,
					   &p.data);
		if (p.error == ERROR_OK) {
			about = store_image_about(w->image);
			out->id = w->image_id;
			out->slot = about->slot;
			out->revision = about->revision;
			out->total_bytes = about->total_bytes;
			out->image_checksum = about->checksum;
			out->offset = job->snapshot.offset;
		}
		w->image_used_ns = clock_now_ns();
	}
	replica_post(r, p);
}

static void take(struct replica *r, struct work *w, const struct engine_job *job, struct bytes data)
{
	struct posted_event p = {.kind = POST_SNAPSHOT_TAKEN, .snapshot = job->snapshot};
	struct store_snapshot about = {
		.slot = job->snapshot.slot,
		.revision = job->snapshot.revision,
		.total_bytes = job->snapshot.total_bytes,
		.checksum = job->snapshot.image_checksum,
	};

	if (job->snapshot.offset == 0) {
		store_receiver_free(w->receiver);
		w->receiver = NULL;
		w->receiver_id = job->snapshot.id;
		p.error = store_receiver_begin(r->store, &about, &w->receiver, &p.text);
	} else if (w->receiver == NULL || w->receiver_id != job->snapshot.id) {
		p.error = ERROR_INVALID_ARGUMENT; /* it was unused for too long */
	}
	if (p.error == ERROR_OK)
		p.error = store_receiver_write(w->receiver, job->snapshot.offset, data, &p.text);
	if (p.error == ERROR_OK) {
		p.number = store_receiver_size(w->receiver);
		p.ready = p.number == about.total_bytes;
	}
	if (p.ready)
		p.error = store_receiver_finish(w->receiver, &p.text);
	w->receiver_used_ns = clock_now_ns();
	if (p.ready || p.error != ERROR_OK) {
		store_receiver_free(w->receiver);
		w->receiver = NULL;
	}
	replica_post(r, p);
}

static void drop_unused(struct work *w)
{
	int64_t now_ns = clock_now_ns();

	if (w->image != NULL && now_ns - w->image_made_ns > HOLD_LOG_NS)
		store_image_release_log(w->image);
	if (w->image != NULL && now_ns - w->image_used_ns > UNUSED_NS) {
		store_image_free(w->image);
		w->image = NULL;
	}
	if (w->receiver != NULL && now_ns - w->receiver_used_ns > UNUSED_NS) {
		store_receiver_free(w->receiver);
		w->receiver = NULL;
	}
}

/* Waits for a job. If there is something to remove, it wakes once in a while. */
static void wait_for_job(struct worker *worker, const struct work *w)
{
	struct timespec until;

	if (w->image == NULL && w->receiver == NULL) {
		pthread_cond_wait(&worker->condition, &worker->mutex);
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += UNUSED_NS / NS_PER_S / 6;
	(void)pthread_cond_timedwait(&worker->condition, &worker->mutex, &until);
}

static void do_job(struct replica *r, struct work *w, struct worker_job *j)
{
	if (j->job.kind == JOB_READ_SNAPSHOT)
		serve(r, w, &j->job);
	else
		take(r, w, &j->job, buffer_view(&j->data));
	buffer_release(&j->data);
}

void *replica_snapshots_main(void *replica)
{
	struct replica *r = replica;
	struct worker *worker = &r->snapshots;
	struct worker_job j;
	struct work w = {0};

	pthread_setname_np(pthread_self(), "snapshot");
	pthread_mutex_lock(&worker->mutex);
	while (!worker->stop) {
		bool found = worker_take(worker, &j);

		if (!found)
			wait_for_job(worker, &w);
		/* The disk takes its time to delete a large file, and the loop needs the mutex. */
		pthread_mutex_unlock(&worker->mutex);
		drop_unused(&w); /* also if the thread never rests */
		if (found)
			do_job(r, &w, &j);
		pthread_mutex_lock(&worker->mutex);
	}
	pthread_mutex_unlock(&worker->mutex);
	store_image_free(w.image);
	store_receiver_free(w.receiver);
	return NULL;
}
