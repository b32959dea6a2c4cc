#include "web/viewers.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

struct viewer {
	char *principal; /* owned; NULL: this row and all later ones are unused */
	enum viewer_access access;
	uint64_t last_use;
};

struct viewers {
	pthread_mutex_t mutex;
	uint64_t uses;
	struct viewer rows[VIEWERS_MAX];
};

struct viewers *viewers_new(void)
{
	struct viewers *v = mem_zalloc(sizeof(*v));

	CHECK(pthread_mutex_init(&v->mutex, NULL) == 0);
	return v;
}

void viewers_free(struct viewers *v)
{
	if (v == NULL)
		return;
	for (size_t i = 0; i < VIEWERS_MAX; i++)
		free(v->rows[i].principal);
	pthread_mutex_destroy(&v->mutex);
	free(v);
}

static struct viewer *find_or_add(struct viewers *v, const char *principal)
{
	struct viewer *oldest = &v->rows[0];

	for (size_t i = 0; i < VIEWERS_MAX; i++) {
		struct viewer *row = &v->rows[i];

		if (row->principal != NULL && strcmp(row->principal, principal) == 0)
			return row;
		if (row->last_use < oldest->last_use)
			oldest = row;
	}
	free(oldest->principal);
	*oldest = (struct viewer){.principal = mem_strdup(principal), .access = VIEWER_UNDECIDED};
	return oldest;
}

enum viewer_access viewers_access(struct viewers *v, const char *principal)
{
	enum viewer_access access;
	struct viewer *row;

	pthread_mutex_lock(&v->mutex);
	row = find_or_add(v, principal);
	row->last_use = ++v->uses;
	access = row->access;
	pthread_mutex_unlock(&v->mutex);
	return access;
}

void viewers_review(struct viewers *v, web_role_check *may_look, void *context)
{
	pthread_mutex_lock(&v->mutex);
	for (size_t i = 0; i < VIEWERS_MAX && v->rows[i].principal != NULL; i++) {
		const bool is_allowed = may_look(context, bytes_of_text(v->rows[i].principal));

		v->rows[i].access = is_allowed ? VIEWER_ALLOWED : VIEWER_DENIED;
	}
	pthread_mutex_unlock(&v->mutex);
}
