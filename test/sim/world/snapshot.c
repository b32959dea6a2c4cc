/*
 * Does what the store and its thread for snapshots do, with rows in place of SQLite's pages. The
 * sender makes an image of the saved state, which is read in pieces. The receiver collects them in
 * a receipt, which becomes a snapshot that the next start installs.
 */
#include "world/disk_damage.h"

#include <string.h>

#define PIECES_MAX 4

struct sim_image {
	uint64_t id;
	struct slot slot;
	struct revision revision;
	uint64_t checksum;
	struct buffer bytes;
	uint64_t piece_bytes;
};

struct sim_receipt {
	uint64_t id;
	struct buffer bytes;
};

/* Copies a job with the bytes of its piece, in one allocation. */
struct engine_job *sim_job_copy(const struct engine_job *job)
{
	struct bytes data = job->snapshot.data;
	struct engine_job *copy = mem_alloc(sizeof(*copy) + data.size);

	*copy = *job;
	if (data.size > 0)
		memcpy(copy + 1, data.data, data.size);
	copy->snapshot.data = (struct bytes){(const uint8_t *)(copy + 1), data.size};
	return copy;
}

static uint64_t checksum_of(struct bytes b)
{
	uint64_t sum = UINT64_C(0xcbf29ce484222325);

	for (size_t i = 0; i < b.size; i++)
		sum = (sum ^ b.data[i]) * UINT64_C(0x100000001b3);
	return sum;
}

/* ---- rows in bytes -------------------------------------------------------------------------- */

struct row_head {
	uint64_t key;
	uint32_t size;
	uint8_t kind;
	bool damaged;
};

static void rows_write(const struct sim_state *s, struct buffer *bytes)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct sim_row *row = &s->rows[i];
		struct row_head head;

		memset(&head, 0, sizeof(head));
		head.key = row->key;
		head.size = (uint32_t)row->stored.size;
		head.kind = (uint8_t)row->kind;
		head.damaged = row->damaged;
		CHECK(buffer_append(bytes, (struct bytes){(const uint8_t *)&head, sizeof(head)}));
		CHECK(buffer_append(bytes, row->stored));
	}
}

static void rows_read(struct bytes bytes, struct sim_state *s)
{
	size_t at = 0;

	while (at < bytes.size) {
		struct row_head head;
		struct sim_row *row;

		memcpy(&head, bytes.data + at, sizeof(head));
		at += sizeof(head);
		if (s->count == s->capacity) {
			s->capacity = s->capacity * 2 + 16;
			s->rows = mem_realloc_array(s->rows, s->capacity, sizeof(*s->rows));
		}
		row = &s->rows[s->count++];
		*row = (struct sim_row){
			.kind = (enum row_kind)head.kind,
			.key = head.key,
			.damaged = head.damaged,
			.stored = {mem_dup(bytes.data + at, head.size), head.size},
		};
		at += head.size;
	}
}

/* ---- the sender ----------------------------------------------------------------------------- */

static void image_free(struct host *h)
{
	if (h->image != NULL)
		buffer_release(&h->image->bytes);
	free(h->image);
	h->image = NULL;
}

static void image_make(struct host *h)
{
	struct sim_image *i = mem_zalloc(sizeof(*i));

	image_free(h);
	buffer_init(&i->bytes, SIZE_MAX);
	rows_write(&h->disk.state, &i->bytes);
	i->id = rng_next(&h->world->disk_rng) | 1;
	i->slot = h->disk.state.slot;
	i->checksum = checksum_of(buffer_view(&i->bytes));
	i->piece_bytes = i->bytes.size / (1 + rng_below(&h->world->disk_rng, PIECES_MAX)) + 1;
	if (i->piece_bytes > CODEC_SNAPSHOT_CHUNK_BYTES)
		i->piece_bytes = CODEC_SNAPSHOT_CHUNK_BYTES;
	h->image = i;
}

/* Returns whether the image is of use for the job: after one that is older than the log, the
 * receiver could not go on. */
static bool image_serves(const struct host *h, const struct engine_job *job)
{
	if (h->image == NULL)
		return false;
	if (job->snapshot.id != 0)
		return job->snapshot.id == h->image->id;
	return h->image->slot.n > job->above.n && h->image->slot.n >= job->trimmed.n;
}

void sim_snapshot_read(struct host *h, const struct engine_job *job)
{
	struct codec_snapshot piece = {.id = job->snapshot.id};
	const struct sim_image *i;

	if (job->snapshot.id == 0 && !image_serves(h, job))
		image_make(h);
	i = h->image;
	if (image_serves(h, job) && job->snapshot.offset < i->bytes.size) {
		uint64_t left = i->bytes.size - job->snapshot.offset;

		piece = (struct codec_snapshot){
			.id = i->id,
			.slot = i->slot,
			.revision = i->revision,
			.total_bytes = i->bytes.size,
			.image_checksum = i->checksum,
			.offset = job->snapshot.offset,
			.data = {i->bytes.data + job->snapshot.offset,
				 left < i->piece_bytes ? left : i->piece_bytes},
		};
	}
	engine_snapshot_read(h->engine, sim_host_time(h), job->peer, ERROR_OK, NULL, &piece);
	sim_host_drain(h);
}

/* ---- the receiver --------------------------------------------------------------------------- */

static void receipt_free(struct host *h)
{
	if (h->receipt != NULL)
		buffer_release(&h->receipt->bytes);
	free(h->receipt);
	h->receipt = NULL;
}

/* Verifies the complete image, and makes it durable. */
static enum error receipt_finish(struct host *h, const struct codec_snapshot *about)
{
	struct bytes bytes = buffer_view(&h->receipt->bytes);
	struct sim_state state = {.slot = about->slot};

	if (checksum_of(bytes) != about->image_checksum)
		return ERROR_STORAGE_CORRUPT;
	rows_read(bytes, &state);
	if (sim_state_is_damaged(&state)) {
		sim_trace(h->world, "r%u: the snapshot that it got is damaged", h->id.n);
		sim_state_release(&state);
		return ERROR_STORAGE_CORRUPT;
	}
	sim_state_release(&h->disk.ready);
	h->disk.ready = state;
	return ERROR_OK;
}

void sim_snapshot_take(struct host *h, const struct engine_job *job)
{
	const struct codec_snapshot *s = &job->snapshot;
	enum error error = ERROR_OK;
	uint64_t size_bytes = 0;
	bool ready = false;

	if (s->offset == 0) {
		receipt_free(h);
		h->receipt = mem_zalloc(sizeof(*h->receipt));
		h->receipt->id = s->id;
		buffer_init(&h->receipt->bytes, SIZE_MAX);
	}
	if (h->receipt == NULL || h->receipt->id != s->id || h->receipt->bytes.size != s->offset) {
		error = ERROR_INVALID_ARGUMENT;
	} else {
		CHECK(buffer_append(&h->receipt->bytes, s->data));
		size_bytes = h->receipt->bytes.size;
		ready = size_bytes == s->total_bytes;
	}
	if (ready)
		error = receipt_finish(h, s);
	if (ready || error != ERROR_OK)
		receipt_free(h);
	engine_snapshot_taken(h->engine, sim_host_time(h), s, size_bytes, ready, error, NULL);
	sim_host_drain(h);
}

void sim_snapshot_release(struct host *h)
{
	image_free(h);
	receipt_free(h);
}

void sim_snapshot_install(struct host *h)
{
	struct world *w = h->world;
	struct sim_disk *d = &h->disk;
	bool newer = d->ready.slot.n > d->state.slot.n && d->ready.slot.n > d->durable.chosen.n;

	if (newer && !d->blank && !sim_disk_is_damaged(d)) {
		sim_trace(w, "r%u installs a snapshot up to slot %llu", h->id.n,
			  (unsigned long long)d->ready.slot.n);
		sim_hash(w, h->index, d->ready.slot.n, d->newest.n);
		sim_disk_install(d, &d->ready);
		w->snapshots++;
	}
	sim_state_release(&d->ready);
}
