/*
 * discovery: registers the members of a service, and follows their list. It is a recipe that
 * outlives its sessions, so it connects by itself. docs/recipes/node-layouts.md has the steps.
 *
 *   service.c        what both sides share: the connection, retries and the log
 *   registration.c   keeps one entry published
 *   members.c        mirrors the directory
 */
#ifndef CHUBBY_DISCOVERY_SERVICE_H
#define CHUBBY_DISCOVERY_SERVICE_H

#include "recipes/recipe.h"

struct service {
	struct recipe recipe;               /* its cell is owned, and NULL between sessions */
	const struct chubby_config *config; /* borrowed; may be NULL */
	chubby_discovery_log *log;          /* may be NULL */
	void *log_context;
	bool is_failing; /* the latest failure has been logged */
	int64_t retry_at_ns;
};

CHUBBY_MUST_USE enum chubby_code service_check_path(const char *path,
						    struct chubby_error *ret_error);
/* Opens a session unless there is one, after the pause that follows a failure. */
CHUBBY_MUST_USE enum chubby_code service_connect(struct service *s, struct attempt *a);
/* Tells whether the session has ended. The caller then drops its handles and calls. */
bool service_is_expired(const struct service *s);
void service_disconnect(struct service *s);
void service_log(const struct service *s, const char *message);
/* Logs the first failure of a series, and delays the next service_connect(). */
void service_note_failure(struct service *s, const struct attempt *a);

#endif
