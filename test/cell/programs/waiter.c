/* See waiter.h. */
#include "waiter.h"

#include <stdio.h>
#include <unistd.h>

#include "want.h"

#define PATIENCE_MS 60000

static void *waiter_main(void *waiter)
{
	struct waiter *w = waiter;

	w->id = gettid();
	w->code = w->function(w->argument);
	w->is_over = true;
	return NULL;
}

static bool is_asleep(const struct waiter *w)
{
	char path[64], state = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/self/task/%d/stat", w->id);
	f = fopen(path, "r");
	if (f == NULL)
		return false;
	if (fscanf(f, "%*d (%*[^)]) %c", &state) != 1)
		state = 0;
	fclose(f);
	return state == 'S';
}

void waiter_begin(struct waiter *w, enum chubby_code (*function)(void *), void *argument)
{
	int asleep = 0;

	*w = (struct waiter){.function = function, .argument = argument};
	WANT(pthread_create(&w->thread, NULL, waiter_main, w) == 0);
	/* A thread also sleeps for a moment at a mutex, so one look is not enough. */
	for (int looks = 0; asleep < 10 && !w->is_over; looks++) {
		WANT(looks < PATIENCE_MS);
		asleep = is_asleep(w) ? asleep + 1 : 0;
		usleep(1000);
	}
}

enum chubby_code waiter_end(struct waiter *w)
{
	WANT(pthread_join(w->thread, NULL) == 0);
	return w->code;
}
