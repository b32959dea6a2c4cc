/*
 * Answers reads from copies, on the threads of the application. A read that finds a copy does not
 * enter the library (client_enter()), whose mutex all threads share: the store counts its readers.
 */
#include "driver/call.h"

#include <sched.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/cancellation.h"
#include "driver/forks.h"

#define PATH_PREFIX "/ls/"

/* ---- listings ------------------------------------------------------------------------------- */

/* The copy of a listing is the number of its names, and for each of them this and its bytes. */
struct packed_name {
	uint64_t instance;
	uint32_t kind;
	uint32_t size_bytes;
};

struct bytes cache_names_pack(const struct chubby_dir *dir)
{
	size_t size_bytes = sizeof(dir->count);
	uint8_t *data, *next;

	for (size_t i = 0; i < dir->count; i++)
		size_bytes += sizeof(struct packed_name) + strlen(dir->entries[i].name);
	data = mem_alloc(size_bytes);
	next = mempcpy(data, &dir->count, sizeof(dir->count));
	for (size_t i = 0; i < dir->count; i++) {
		const struct chubby_dir_entry *e = &dir->entries[i];
		const struct packed_name name = {e->stat.instance, e->stat.kind,
						 (uint32_t)strlen(e->name)};

		next = mempcpy(next, &name, sizeof(name));
		next = mempcpy(next, e->name, name.size_bytes);
	}
	return (struct bytes){data, size_bytes};
}

static struct chubby_dir names_unpack(struct bytes packed)
{
	const uint8_t *next = packed.data + sizeof(size_t);
	struct chubby_dir dir;

	memcpy(&dir.count, packed.data, sizeof(dir.count));
	dir.entries = mem_realloc_array(NULL, dir.count, sizeof(*dir.entries));
	for (size_t i = 0; i < dir.count; i++) {
		struct packed_name name;

		memcpy(&name, next, sizeof(name));
		next += sizeof(name);
		dir.entries[i] = (struct chubby_dir_entry){
			.name = bytes_to_text((struct bytes){next, name.size_bytes}),
			.stat = {.kind = (enum chubby_kind)name.kind, .instance = name.instance},
		};
		next += name.size_bytes;
	}
	return dir;
}

/* ---- finding a copy ------------------------------------------------------------------------- */

static uint32_t kinds_that_answer(enum message_kind kind)
{
	switch (kind) {
	case MESSAGE_READ:
		return COPY_CONTENTS | COPY_ABSENT_FOR_READ;
	case MESSAGE_GET_CONTENTS_AND_STAT:
		return COPY_CONTENTS;
	case MESSAGE_GET_STAT:
		return COPY_CONTENTS | COPY_STAT;
	case MESSAGE_READ_DIR:
		return COPY_NAMES | COPY_ABSENT_FOR_READ | COPY_ABSENT_FOR_OPEN;
	case MESSAGE_OPEN:
		return COPY_CONTENTS | COPY_STAT | COPY_ABSENT_FOR_READ | COPY_ABSENT_FOR_OPEN;
	default:
		CHECK_UNREACHABLE("no copy answers this request");
	}
}

/* The path need not be checked, which takes longer than the whole read: a wrong one has no copy. */
static const struct copy *find_by_path(struct copies_visit v, const char *full, uint32_t kinds)
{
	const struct copy *copy;
	const char *inner;
	struct bytes cell;

	if (full == NULL || strncmp(full, PATH_PREFIX, strlen(PATH_PREFIX)) != 0)
		return NULL;
	full += strlen(PATH_PREFIX);
	inner = strchrnul(full, '/');
	if (strcmp(inner, "/") == 0)
		return NULL; /* the root is written without a slash */
	cell = (struct bytes){(const uint8_t *)full, (size_t)(inner - full)};
	copy = copies_find(v, bytes_of_text(inner[0] != '\0' ? inner : "/"), kinds);
	/* Only the master knows whether another name is that of this cell. */
	if (copy == NULL ||
	    !(bytes_equal(cell, copy->cell) || bytes_equal(cell, bytes_of_text("local"))))
		return NULL;
	return copy;
}

/* The copy may be of a later node of that name. Then the master says HANDLE_STALE (rule 26). */
static const struct copy *find_by_handle(struct copies_visit v, const struct chubby_handle *h,
					 uint32_t kinds)
{
	const struct copy *copy = handle_may_use_copies(h) ? copies_find(v, h->inner, kinds) : NULL;

	return copy != NULL && copy->stat.instance == h->instance ? copy : NULL;
}

/* This comes before the copy is taken. The other way round, a new lease could arrive in between,
 * together with the invalidation of that copy (rule 2). */
static bool lease_runs(const struct cache *cache)
{
	const int64_t until_ns = atomic_load(&cache->until_ns);

	return until_ns != 0 && clock_now_ns() < until_ns;
}

bool cache_knows_node(const struct chubby_handle *h)
{
	struct copies *copies = atomic_load(&h->cell->cache.copies);
	struct copies_visit v;
	bool knows;

	if (copies == NULL || !lease_runs(&h->cell->cache))
		return false;
	v = copies_enter(copies);
	knows = find_by_handle(v, h, COPY_CONTENTS | COPY_STAT) != NULL;
	copies_leave(v);
	return knows;
}

/* ---- answering ------------------------------------------------------------------------------ */

/* Makes the same message as the call would. */
static enum chubby_code absence_report(const struct cache_read *read,
				       struct chubby_error *ret_error)
{
	return error_report(ret_error, CHUBBY_NOT_FOUND, "%s%.100s: %s",
			    read->kind == MESSAGE_READ ? "read " : "", read->path,
			    error_text(ERROR_NOT_FOUND));
}

static bool copy_answers(const struct cache_read *read, const struct copy *copy,
			 enum chubby_code *ret_code, struct chubby_error *ret_error)
{
	if (copy->kind == COPY_ABSENT_FOR_READ || copy->kind == COPY_ABSENT_FOR_OPEN) {
		*ret_code = absence_report(read, ret_error);
		return true;
	}
	if (read->kind == MESSAGE_OPEN) {
		/* The copy shows that the node is still there, and that this client may read it. */
		struct chubby_handle *h = spare_handle_take(read->cell, read->path,
							    copy->stat.instance);

		if (h == NULL)
			return false;
		*read->ret_handle = h;
	}
	if (read->ret_contents != NULL)
		*read->ret_contents = (struct chubby_contents){bytes_to_text(copy->data),
							       copy->data.size};
	if (read->ret_stat != NULL)
		*read->ret_stat = copy->stat;
	if (read->ret_dir != NULL)
		*read->ret_dir = names_unpack(copy->data);
	*ret_code = CHUBBY_OK;
	return true;
}

bool cache_answers(struct cache_read *read, enum chubby_code *ret_code,
		   struct chubby_error *ret_error)
{
	struct chubby *cell = read->cell;
	struct copies *copies = cell != NULL ? atomic_load(&cell->cache.copies) : NULL;
	const uint32_t kinds = kinds_that_answer(read->kind);
	const struct copy *copy = NULL;
	struct copies_visit v;
	bool answered;

	if (copies == NULL || cell->pid != forks_own_pid())
		return false;
	/* A thread that is cancelled asynchronously would stay counted as a reader for ever. */
	cancellation_disable();
	v = copies_enter(copies);
	if (lease_runs(&cell->cache))
		copy = read->handle != NULL ? find_by_handle(v, read->handle, kinds)
					    : find_by_path(v, read->path, kinds);
	answered = copy != NULL && copy_answers(read, copy, ret_code, ret_error);
	/* The thread enters the library before it leaves the store. In between,
	 * chubby_disconnect() on another thread could free the connection. */
	if (answered)
		copies_count_hit(v);
	else
		read->is_inside = client_enter(cell, NULL) == CHUBBY_OK;
	copies_leave(v);
	cancellation_restore();
	return answered;
}

void cache_read_end(struct cache_read *read)
{
	if (read->is_inside)
		client_leave(read->cell);
}

/* Readers cannot wake anybody without a line that all of them write. They stay only for a moment,
 * and wait for nothing. */
void cache_readers_await(const struct cache *cache)
{
	const struct copies *copies = atomic_load(&cache->copies);

	while (copies != NULL && copies_have_readers(copies))
		sched_yield();
}

uint64_t chubby_cache_statistic(const struct chubby *cell, enum chubby_cache_statistic which)
{
	const struct copies *copies;

	if (cell == NULL || cell->pid != forks_own_pid())
		return 0;
	if (which == CHUBBY_CACHE_MISSES)
		return atomic_load(&cell->cache.misses);
	copies = atomic_load(&cell->cache.copies);
	return copies != NULL ? copies_statistic(copies, which) : 0;
}
