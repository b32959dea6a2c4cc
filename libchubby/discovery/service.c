#include "discovery/service.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/error_report.h"

#define RETRY_NS NS_PER_S

enum chubby_code service_check_path(const char *path, struct chubby_error *ret_error)
{
	const enum chubby_code code = recipe_check_path("service", path, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (strncmp(path, "/ls/", 4) == 0 && strchr(path + 4, '/') != NULL &&
	    path[strlen(path) - 1] != '/')
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_PATH,
			    "service %.100s: name a directory below the cell's root, such as "
			    "/ls/local/web, without a final slash",
			    path);
}

enum chubby_code service_connect(struct service *s, struct attempt *a)
{
	const int64_t until_ns = time_earlier(s->retry_at_ns, a->until_ns);

	if (recipe_sleep(&s->recipe, NULL, 0, until_ns) == CHUBBY_CANCELLED)
		return attempt_fail(a, CHUBBY_CANCELLED, "it was cancelled");
	if (clock_now_ns() < s->retry_at_ns)
		return attempt_fail(a, CHUBBY_DEADLINE_EXCEEDED, "the wait timed out");
	if (s->recipe.cell != NULL)
		return CHUBBY_OK;
	return chubby_config_connect_start(s->config, NULL, NULL, &s->recipe.cell, &a->error);
}

bool service_is_expired(const struct service *s)
{
	return s->recipe.cell != NULL && chubby_session_is_expired(s->recipe.cell);
}

void service_disconnect(struct service *s)
{
	chubby_disconnect(s->recipe.cell);
	s->recipe.cell = NULL;
}

void service_log(const struct service *s, const char *message)
{
	if (s->log != NULL)
		s->log(s->log_context, message);
}

void service_note_failure(struct service *s, const struct attempt *a)
{
	char *message = mem_format("%s; retrying", a->error.message);

	/* The first retry is immediate, because a new session usually succeeds. */
	if (s->is_failing)
		s->retry_at_ns = clock_now_ns() + RETRY_NS;
	else
		service_log(s, message);
	s->is_failing = true;
	free(message);
}
