/*
 * Decides when a worker whose work keeps failing should step aside for the other members.
 *
 * The worker announces its failures one attempt before it may leave, and leaves only if some member
 * has not done so. An outage that affects all workers therefore does not move any shards.
 */
#include "recipes/shards.h"

#include <string.h>

#include "base/check.h"

#define FAILURES_TO_ANNOUNCE 2
#define FAILURES_TO_LEAVE 3

static bool most_have_failed(const struct membership *m, uint32_t times)
{
	uint32_t assigned = 0, failed = 0;

	for (uint32_t k = 0; k < m->worker->count; k++) {
		assigned += m->shards[k].is_wanted;
		failed += m->shards[k].failures >= times;
	}
	return failed > 0 && 4 * failed >= 3 * assigned;
}

bool shards_is_listed(const struct chubby_dir *listing, const char *name)
{
	for (size_t i = 0; i < listing->count; i++) {
		if (listing->entries[i].stat.ephemeral &&
		    strcmp(listing->entries[i].name, name) == 0)
			return true;
	}
	return false;
}

static bool has_healthy_peer(struct membership *m, const struct chubby_dir *failing)
{
	const char *names[CHUBBY_SHARDS_MAX_WORKERS];
	const size_t count = shards_members(&m->listing, names);

	for (size_t i = 0; i < count; i++) {
		if (!shards_is_listed(failing, names[i]))
			return true;
	}
	return false;
}

static void health_reset(struct health *h)
{
	chubby_call_discard(h->call);
	chubby_close_start(h->file);
	chubby_close_start(h->directory);
	*h = (struct health){0};
}

static enum chubby_code call_finish(struct membership *m, struct chubby_call *call)
{
	struct health *h = &m->health;
	struct chubby_dir failing;
	enum chubby_code code;

	if (h->file == NULL)
		return chubby_open_finish(call, h->directory == NULL ? &h->directory : &h->file,
					  NULL, NULL);
	code = chubby_read_dir_finish(call, &failing, NULL);
	if (code != CHUBBY_OK)
		return code;
	/* An operator may have deleted this worker's file. */
	if (shards_is_listed(&failing, m->worker->name))
		h->steps_aside = has_healthy_peer(m, &failing);
	else
		code = CHUBBY_HANDLE_STALE;
	chubby_dir_free(&failing);
	return code;
}

static enum chubby_code call_start(struct membership *m)
{
	struct chubby_shards *w = m->worker;
	struct health *h = &m->health;
	const bool is_file = h->directory != NULL;
	const int flags = CHUBBY_READ | CHUBBY_CREATE |
			  (is_file ? CHUBBY_EPHEMERAL : CHUBBY_DIRECTORY);
	enum chubby_code code;
	char *path;

	if (h->file != NULL) {
		h->is_due = false;
		if (!most_have_failed(m, FAILURES_TO_LEAVE))
			return CHUBBY_OK;
		return chubby_read_dir_start(h->directory, shards_on_done, w, &h->call, NULL);
	}
	path = is_file ? mem_format("%s/" SHARDS_FAILING "/%s", w->recipe.path, w->name)
		       : mem_format("%s/" SHARDS_FAILING, w->recipe.path);
	code = chubby_open_start(w->recipe.cell, path, flags, NULL, 0, shards_on_done, w, &h->call,
				 NULL);
	free(path);
	return code;
}

void health_advance(struct membership *m)
{
	struct health *h = &m->health;
	struct chubby_call *call;

	if (!most_have_failed(m, FAILURES_TO_ANNOUNCE))
		health_reset(h);
	call = shards_call_take(&h->call);
	if (call != NULL && call_finish(m, call) != CHUBBY_OK)
		health_reset(h);
	if (h->is_due && h->call == NULL && !h->steps_aside && call_start(m) != CHUBBY_OK)
		health_reset(h);
}
