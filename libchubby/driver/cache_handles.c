/*
 * Spare handles: the application has closed them, but they stay open in the cell, so that its next
 * open of the same path needs no message. Only a handle with which nothing was done but to read is
 * kept, so nobody can tell it from a new one.
 *
 * A session with an open handle never rests, and can expire. Spare handles must not cause that. A
 * session cannot end while its cache lease runs (rule 12). So they are kept only during that lease,
 * and the driver closes them before it tells the core of any later time.
 */
#include "driver/call.h"

#include <string.h>
#include <utlist.h>

#include "base/check.h"

/* They count among the handles of which the cell allows a client only so many. */
#define SPARE_HANDLES_MAX 128

/* Called with the users_mutex. */
static void spare_remove(struct cache *cache, struct chubby_handle *h)
{
	DL_DELETE2(cache->spares, h, spare_previous, spare_next);
	cache->spare_count--;
}

bool spare_handle_keep(struct chubby_handle *h)
{
	struct chubby *cell = h->cell;
	struct cache *cache = &cell->cache;
	struct chubby_handle *oldest = NULL;
	bool is_kept;

	if (!atomic_load(&h->is_as_new) || !cache_knows_node(h))
		return false;
	pthread_mutex_lock(&cell->users_mutex);
	is_kept = cache->takes_spares;
	if (is_kept) {
		DL_PREPEND2(cache->spares, h, spare_previous, spare_next);
		cache->spare_count++;
	}
	if (is_kept && cache->spare_count > SPARE_HANDLES_MAX) {
		oldest = cache->spares->spare_previous;
		spare_remove(cache, oldest);
	}
	pthread_mutex_unlock(&cell->users_mutex);
	if (oldest != NULL)
		handle_give_back(oldest);
	return is_kept;
}

struct chubby_handle *spare_handle_take(struct chubby *cell, const char *path, uint64_t instance)
{
	struct chubby_handle *h;

	pthread_mutex_lock(&cell->users_mutex);
	h = cell->cache.spares;
	while (h != NULL && (h->instance != instance || strcmp(h->path, path) != 0))
		h = h->spare_next;
	if (h != NULL)
		spare_remove(&cell->cache, h);
	pthread_mutex_unlock(&cell->users_mutex);
	return h;
}

void spare_handles_allow(struct chubby *cell)
{
	pthread_mutex_lock(&cell->users_mutex);
	cell->cache.takes_spares = true;
	pthread_mutex_unlock(&cell->users_mutex);
}

int64_t spare_handles_due_ns(const struct chubby *cell)
{
	return cell->cache.takes_spares ? atomic_load(&cell->cache.until_ns) : TIME_NEVER;
}

struct chubby_call *spare_handle_closing(struct chubby *cell)
{
	struct client_request ask = {.request.kind = MESSAGE_CLOSE, .deadline_ns = TIME_NEVER};
	struct chubby_handle *h;
	struct chubby_call *call;

	pthread_mutex_lock(&cell->users_mutex);
	cell->cache.takes_spares = false;
	h = cell->cache.spares;
	if (h != NULL)
		spare_remove(&cell->cache, h);
	pthread_mutex_unlock(&cell->users_mutex);
	if (h == NULL)
		return NULL;
	ask.request.handle = (struct bytes){h->token, h->token_size};
	call = client_call_new(cell, NULL, &ask);
	call->discarded = true;
	handle_unlink_free(h);
	return call;
}
