/*
 * Keeps the application up to date about one file. A thread waits for changes of the path, and
 * reads the file after each. It holds no handle, so the file may be deleted and made again, and the
 * watch does not make the session expire while the cell is away.
 */
#include "recipes/recipe.h"

#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/error_report.h"

/* Pause after a failure, which may come back at once. */
#define RETRY_NS NS_PER_S

struct chubby_data_watch {
	struct recipe recipe;
	chubby_data_callback *on_data;
	void *context;
	pthread_t thread;
	pid_t pid;           /* of the process that has the thread */
	uint64_t after;      /* all changes up to this revision are known */
	uint64_t generation; /* that was told last, as in wait_file(); unknown after a failure */
	bool is_orphan;      /* the callback has freed the watch */
};

enum chubby_code wait_file(struct attempt *a, uint64_t known, uint64_t *after,
			   struct chubby_contents *ret_contents, struct chubby_stat *ret_stat)
{
	for (;;) {
		struct chubby_contents contents = {0};
		struct chubby_stat s = {0};
		enum chubby_code code = CHUBBY_OK;

		if (known != VERSION_UNKNOWN)
			code = wait_change(a, a->recipe->path, after);
		if (code != CHUBBY_OK)
			return code;
		code = step_read(a, a->recipe->path, &contents, &s);
		if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND)
			return code;
		if (s.contents_generation > *after)
			*after = s.contents_generation;
		if (s.contents_generation != known) {
			*ret_contents = contents;
			*ret_stat = s;
			return CHUBBY_OK;
		}
		chubby_contents_free(&contents);
	}
}

/* Waits until the file is not what the application knows, and calls it. */
static enum chubby_code refresh(struct chubby_data_watch *w, struct attempt *a)
{
	struct chubby_contents contents = {0};
	struct chubby_stat s = {0};
	const enum chubby_code code = wait_file(a, w->generation, &w->after, &contents, &s);
	const bool is_there = s.contents_generation != 0;

	if (code != CHUBBY_OK)
		return code;
	w->generation = s.contents_generation;
	w->on_data(w->context, is_there ? &contents : NULL, is_there ? &s : NULL, NULL);
	chubby_contents_free(&contents);
	return CHUBBY_OK;
}

static void watch_destroy(struct chubby_data_watch *w)
{
	recipe_release(&w->recipe);
	free(w);
}

static void *follow(void *watch)
{
	struct chubby_data_watch *w = watch;
	enum chubby_code code = CHUBBY_OK, told = CHUBBY_OK;
	struct attempt a;

	attempt_begin(&a, &w->recipe, -1);
	while (!w->is_orphan && code != CHUBBY_CANCELLED && code != CHUBBY_SESSION_EXPIRED) {
		if (code != CHUBBY_OK &&
		    recipe_sleep(&w->recipe, NULL, 0, clock_now_ns() + RETRY_NS) ==
			    CHUBBY_CANCELLED)
			break;
		code = refresh(w, &a);
		/* Every call of a session that has outlived its grace period says UNAVAILABLE. */
		if (code == CHUBBY_UNAVAILABLE && chubby_session_is_expired(w->recipe.cell))
			code = attempt_fail(&a, CHUBBY_SESSION_EXPIRED,
					    "the session has expired, since no master answered "
					    "within the grace period: connect again");
		if (code != CHUBBY_OK && code != CHUBBY_CANCELLED && code != told) {
			w->generation = VERSION_UNKNOWN;
			w->on_data(w->context, NULL, NULL, &a.error);
		}
		told = code;
	}
	(void)attempt_end(&a, CHUBBY_OK, NULL);
	if (w->is_orphan)
		watch_destroy(w);
	return NULL;
}

static enum chubby_code begin(struct chubby_data_watch *w, struct attempt *a,
			      struct chubby_data_watch **ret_watch)
{
	enum chubby_code code = refresh(w, a);
	int error;

	if (code != CHUBBY_OK)
		return code;
	/* The thread's first step takes the mutex, so its callbacks find both results set. */
	pthread_mutex_lock(&w->recipe.mutex);
	error = pthread_create(&w->thread, NULL, follow, w);
	if (error == 0)
		*ret_watch = w;
	pthread_mutex_unlock(&w->recipe.mutex);
	if (error != 0)
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED, "no thread can be started: %s",
				    strerror(error));
	return CHUBBY_OK;
}

enum chubby_code chubby_data_watch_new(struct chubby *cell, const char *path,
				       chubby_data_callback *on_data, void *context,
				       struct chubby_data_watch **ret_watch,
				       struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "data watch", path, ret_error);
	struct chubby_data_watch *w;
	struct attempt a;

	if (code != CHUBBY_OK)
		return code;
	if (on_data == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "data watch %.100s: the callback is NULL", path);
	w = mem_alloc(sizeof(*w));
	*w = (struct chubby_data_watch){.on_data = on_data,
					.context = context,
					.pid = getpid(),
					.generation = VERSION_UNKNOWN};
	recipe_init(&w->recipe, cell, "data watch", path);
	attempt_begin(&a, &w->recipe, -1);
	code = begin(w, &a, ret_watch);
	if (code != CHUBBY_OK)
		watch_destroy(w);
	return attempt_end(&a, code, ret_error);
}

void chubby_data_watch_free(struct chubby_data_watch *w)
{
	int cancel_state;

	if (w == NULL || w->pid != getpid())
		return;
	recipe_cancel(&w->recipe);
	if (pthread_equal(pthread_self(), w->thread)) {
		w->is_orphan = true;
		pthread_detach(w->thread);
		return;
	}
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	pthread_join(w->thread, NULL);
	watch_destroy(w);
	pthread_setcancelstate(cancel_state, NULL);
}
