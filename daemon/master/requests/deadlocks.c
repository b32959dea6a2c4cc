/* Puts the cycle for which an acquire was refused into words. The cell finds it: circles.c. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "wire/path.h"

/* The library has 512 bytes for a message, and begins it with the path. */
#define ENOUGH_BYTES 330
#define PATH_SHOWN_BYTES 100
#define HOST_SHOWN_BYTES 40
#define SHOWN(b) (int)(b).size, (const char *)(b).data

struct message_text {
	char *text; /* WIRE_TEXT_MAX_BYTES */
	size_t size;
};

__attribute__((format(printf, 2, 3))) static void add(struct message_text *s, const char *format,
						      ...)
{
	va_list arguments;
	int size;

	va_start(arguments, format);
	size = vsnprintf(s->text + s->size, WIRE_TEXT_MAX_BYTES - s->size, format, arguments);
	va_end(arguments);
	CHECK(size >= 0 && s->size + (size_t)size < WIRE_TEXT_MAX_BYTES);
	s->size += (size_t)size;
}

/* Adds what one session of the cycle waits for, and which one comes next; NULL: the caller. The
 * caller learns only the number of a session that it could not see in a list of locks. */
static void add_link(struct master *m, struct message_text *s, struct read_check *check,
		     uint64_t instance, const struct session *next)
{
	const struct node *n = instance != 0 ? cell_node(m->cell, instance) : NULL;
	const bool is_seen = may_look(m, check->principal) ||
			     (n != NULL && may_see_lock(m, check, n));

	if (n != NULL && is_seen) {
		const struct bytes path = text_shown(output_path(m, n->path), PATH_SHOWN_BYTES);

		add(s, "%.*s behind ", SHOWN(path));
	} else {
		add(s, n != NULL ? "another lock behind " : "its command, ");
	}
	if (next == NULL) {
		add(s, "you");
	} else if (is_seen && next->host.size > 0) {
		const struct bytes host = text_shown(next->host, HOST_SHOWN_BYTES);

		add(s, "pid %" PRIu32 " at %.*s", next->pid, SHOWN(host));
	} else {
		add(s, "session %" PRIu64, next->id.n);
	}
}

const char *explain_deadlock(struct master *m, const struct open_call *c, enum error error)
{
	const struct session *caller = cell_session(m->cell, c->session);
	struct message_text s = {.text = output_alloc(m, WIRE_TEXT_MAX_BYTES)};
	struct read_check check = {0};
	struct circle circle;
	uint32_t i = 0;

	if (error == ERROR_TOO_LARGE) {
		add(&s,
		    "the search for a deadlock stops after %d holds and waits, or as many outer "
		    "sessions, and more depend on this session: ask without that search",
		    CIRCLE_STEPS_MAX);
		return s.text;
	}
	/* A request that was sent again gets its stored result, whatever has changed since. */
	if (caller == NULL || c->mode == LOCK_FREE ||
	    cell_circle_find(m->cell, c->session, c->instance, c->mode, &circle) != ERROR_DEADLOCK)
		return "waiting would have been a deadlock, but that cycle is gone now";
	check.principal = caller->principal;
	for (; i < circle.length && s.size < ENOUGH_BYTES; i++) {
		if (i + 1 == CIRCLE_LINKS_MAX && i + 1 < circle.length)
			break;
		add(&s, i == 0 ? "a deadlock: you would wait for " : ", which waits for ");
		add_link(m, &s, &check, circle.links[i].instance,
			 i + 1 < circle.length ? cell_session(m->cell, circle.links[i + 1].session)
					       : NULL);
	}
	if (i < circle.length)
		add(&s, ", and so on: the cycle has %" PRIu32 " sessions", circle.length);
	return s.text;
}
