/* Calls that may end a hold, and that end without an answer: see several.c. */
#include "several.h"

enum way {
	RELEASE,
	DELETE,
	DELETE_BY_ANOTHER_HANDLE,
	MULTI_RELEASE,
	MULTI_DELETE,
	MULTI_DELETE_BY_PATH,
	WAYS,
};

struct subject {
	char path[64];
	struct chubby_handle *handle, *another;
	struct chubby_call *call;
	bool seemed_held;
};

struct client {
	struct chubby *cell;
	struct chubby_handle *kept;
	struct subject subjects[WAYS];
};

static void client_init(struct client *c, const char *name, const char *call_limit)
{
	struct chubby_config *config = chubby_config_new();
	char path[64];

	WANT(CHUBBY_OK, chubby_config_set(config, "lease", "60s", &e));
	WANT(CHUBBY_OK, chubby_config_set(config, "call", call_limit, &e));
	WANT(CHUBBY_OK, chubby_config_connect(config, NULL, NULL, &c->cell, &e));
	chubby_config_free(config);
	snprintf(path, sizeof(path), "/ls/local/%s", name);
	c->kept = opened(c->cell, path);
	WANT(CHUBBY_OK, chubby_acquire(c->kept, NULL, &e));
	for (int way = 0; way < WAYS; way++) {
		struct subject *s = &c->subjects[way];

		snprintf(s->path, sizeof(s->path), "/ls/local/%s-%d", name, way);
		s->handle = opened(c->cell, s->path);
		s->another = opened(c->cell, s->path);
		WANT(CHUBBY_OK, chubby_acquire(s->handle, NULL, &e));
	}
}

static void call_start(struct client *c, enum way way)
{
	struct subject *s = &c->subjects[way];
	const struct chubby_op ops[] = {
		{.kind = CHUBBY_OP_WRITE, .handle = c->kept, .data = "x", .size_bytes = 1},
		{.kind = way == MULTI_RELEASE ? CHUBBY_OP_RELEASE : CHUBBY_OP_DELETE,
		 .handle = way == MULTI_DELETE_BY_PATH ? NULL : s->handle,
		 .path = way == MULTI_DELETE_BY_PATH ? s->path : NULL},
	};

	if (way == RELEASE)
		WANT(CHUBBY_OK, chubby_release_start(s->handle, NULL, NULL, &s->call, &e));
	else if (way < MULTI_RELEASE)
		WANT(CHUBBY_OK, chubby_delete_start(way == DELETE ? s->handle : s->another, NULL,
						    NULL, &s->call, &e));
	else
		WANT(CHUBBY_OK, chubby_multi_start(c->cell, ops, 2, NULL, NULL, &s->call, &e));
}

static void call_finish(struct subject *s, enum way way, enum chubby_code expected)
{
	MUST(chubby_call_wait(s->call, 30000));
	WANT(expected, way == RELEASE        ? chubby_release_finish(s->call, &e)
		       : way < MULTI_RELEASE ? chubby_delete_finish(s->call, &e)
					     : chubby_multi_finish(s->call, NULL, NULL, &e));
	s->seemed_held = chubby_is_held(s->handle);
}

static void client_check(struct client *c)
{
	/* The session has survived, so only the calls can have ended the other holds. */
	WANT(CHUBBY_OK, chubby_set(c->kept, "y", 1, 0, NULL, &e));
	MUST(chubby_is_held(c->kept));
	for (int way = 0; way < WAYS; way++) {
		const struct subject *s = &c->subjects[way];

		if (s->seemed_held || chubby_is_held(s->handle))
			give_up(__FILE__, __LINE__, s->path, "counts as held");
	}
	chubby_disconnect(c->cell);
}

static void test_asked(const char *what)
{
	puts(what);
	fflush(stdout);
	MUST(getchar() == '\n');
}

void check_unanswered(void)
{
	struct client timed, cancelled;

	client_init(&timed, "timed", "3s");
	client_init(&cancelled, "cancelled", "60s");
	test_asked("pause");
	for (enum way way = 0; way < WAYS; way++) {
		call_start(&cancelled, way);
		call_start(&timed, way);
	}
	for (enum way way = 0; way < WAYS; way++) {
		call_finish(&timed.subjects[way], way, CHUBBY_OUTCOME_UNKNOWN);
		chubby_call_cancel(cancelled.subjects[way].call);
		call_finish(&cancelled.subjects[way], way, CHUBBY_CANCELLED);
	}
	test_asked("resume");
	client_check(&timed);
	client_check(&cancelled);
}
