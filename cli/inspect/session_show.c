/* chubby session show: lists the locks that one session holds or waits for. */
#include "inspect.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/time.h"
#include "line.h"

#define ROW_INDENT 13

struct showing {
	const struct cli *cli;
	struct chubby_operator *master;
	uint64_t id;
	json_t *session;        /* owned; NULL until the session or one of its locks is found */
	json_t *held, *awaited; /* owned */
	uint64_t count;
};

static void print_heading(const struct wire_lock_party *p)
{
	line_add("session %" PRIu64 ": ", p->session.n);
	line_add_process(p);
	line_end(2);
}

static void print_status(const struct wire_session_status *s, int64_t now_unix_ms)
{
	print_heading(&(struct wire_lock_party){.session = s->session,
						.principal = s->principal,
						.host = s->host,
						.pid = s->pid,
						.command = s->command});
	line_add("  %screated ", s->claim ? "claim, " : s->guest ? "guest, " : "");
	line_add_age(now_unix_ms - s->created_unix_ms);
	line_add(" ago, expires in ");
	line_add_age(s->left_ns / NS_PER_MS);
	line_add(" unless it is %s", s->claim ? "extended" : "renewed");
	line_end(2);
}

/* Without the role `look`, this succeeds and leaves `session` NULL. */
static int status_show(struct showing *s)
{
	const struct request r = {.kind = MESSAGE_LIST_SESSIONS,
				  .list_sessions = {.after = s->id - 1, .limit = 1}};
	struct reply reply = {0};
	struct chubby_error e;
	struct arena arena;
	int status = 0;

	lock_arena_init(&arena);
	if (operator_call(s->master, &r, false, timeout_ms(s->cli) * NS_PER_MS, &arena, &reply,
			  &e) != ERROR_OK) {
		status = e.code == CHUBBY_PERMISSION_DENIED ? 0 : failure(&e);
	} else if (reply.list_sessions.count == 0 ||
		   reply.list_sessions.sessions[0].session.n != s->id) {
		status = session_missing(s->id);
	} else {
		s->session = json_of_session(&reply, 0);
		if (!s->cli->json)
			print_status(reply.list_sessions.sessions, reply.list_sessions.now_unix_ms);
	}
	arena_release(&arena);
	return status;
}

static void party_show(struct showing *s, const struct wire_lock_status *l,
		       const struct wire_lock_party *p, bool holds, int64_t now_unix_ms)
{
	const char *kind = l->kind == WIRE_KIND_SEMAPHORE ? "semaphore"
			   : l->kind == WIRE_KIND_QUEUE   ? "queue"
							  : NULL;

	if (p->session.n != s->id)
		return;
	s->count++;
	if (s->session == NULL) {
		s->session = json_pack("{s:I, s:o, s:o, s:I, s:o}", "session", (json_int_t)s->id,
				       "principal", json_of_bytes(p->principal), "host",
				       json_of_bytes(p->host), "pid", (json_int_t)p->pid, "command",
				       json_of_bytes(p->command));
		if (!s->cli->json)
			print_heading(p);
	}
	if (s->cli->json) {
		json_t *j = json_of_party(p, now_unix_ms, holds);

		json_object_set_new(j, "path", json_of_bytes(l->path));
		json_object_set_new(j, "kind", json_string(kind != NULL ? kind : "lock"));
		json_array_append_new(holds ? s->held : s->awaited, j);
		return;
	}
	line_add("  %-9s  ", holds ? "holds" : "waits for");
	line_add_path(l->path);
	if (holds) {
		line_add_mode(p, false, now_unix_ms);
		line_add(", token %" PRIu64, p->fencing_token);
	} else {
		line_add(", %s, has waited ", kind != NULL ? kind : mode_name(p->mode));
		line_add_age(now_unix_ms - p->since_unix_ms);
	}
	line_add_owner(p);
	line_end(ROW_INDENT);
	print_overdue(p, ROW_INDENT);
}

static int lock_show(const struct lock_walk *w, const struct wire_lock_status *listed)
{
	struct showing *s = w->context;
	struct whole_lock whole = {.status = *listed};
	const struct wire_lock_status *l = &whole.status;
	struct arena arena;
	int status;

	/* A master of an earlier version lists all locks, and may omit some of their parties. */
	lock_arena_init(&arena);
	status = w->has_details ? 0 : lock_complete(s->cli, s->master, listed, &arena, &whole);
	for (uint32_t i = 0; i < l->holder_count; i++)
		party_show(s, l, &l->holders[i], true, w->now_unix_ms);
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		party_show(s, l, &l->waiters[i], false, w->now_unix_ms);
	arena_release(&arena);
	return status != 0 ? status : output_status();
}

/* The caller frees the result. A request without a path would need the role `look`. */
static char *path_searched(const struct cli *c)
{
	size_t size;

	if (c->argument_count < 3)
		return mem_format("/ls/%s", cell_in_paths(&c->settings));
	size = strlen(c->arguments[2]);
	if (size > 1 && c->arguments[2][size - 1] == '/')
		size--;
	return mem_format("%.*s", (int)size, c->arguments[2]);
}

static int locks_show(struct showing *s, const char *path)
{
	const bool is_limited = s->cli->argument_count > 2;
	struct lock_walk w = {.path = path, .session = {s->id}, .visit = lock_show, .context = s};
	const bool sees_all = s->session != NULL;
	const int status = locks_walk(s->cli, s->master, &w);

	if (status == error_exit_code(ERROR_PERMISSION_DENIED) && !sees_all && !is_limited)
		line_say("name a directory that you may read: `chubby session show %" PRIu64
			 " DIR`",
			 s->id);
	if (status != 0)
		return status;
	if (!w.has_details)
		say_upgrade_shows("overdue renewals and waits for semaphores and queues");
	if (s->session == NULL) {
		line_say("session %" PRIu64 " does not exist, or has no locks that you may see",
			 s->id);
		return error_exit_code(ERROR_NOT_FOUND);
	}
	if (s->cli->json) {
		json_object_set(s->session, "held", s->held);
		json_object_set(s->session, "awaited", s->awaited);
		json_object_set_new(s->session, "complete",
				    json_boolean(sees_all && w.has_details));
		json_object_set_new(s->session, "now_unix_ms", json_integer(w.now_unix_ms));
		return print_json(json_incref(s->session));
	}
	if (s->count == 0)
		printf("  does not hold or wait for any lock%s\n",
		       is_limited ? " under that path" : "");
	if (!sees_all)
		line_say(
			"without the role `look`, you see only locks that you may read or acquire");
	return 0;
}

int session_show(const struct cli *c, struct chubby_operator *o, uint64_t id)
{
	struct showing s = {
		.cli = c, .master = o, .id = id, .held = json_array(), .awaited = json_array()};
	char *path = path_searched(c);
	int status = status_show(&s);

	if (status == 0)
		status = locks_show(&s, path);
	free(path);
	json_decref(s.session);
	json_decref(s.held);
	json_decref(s.awaited);
	return status;
}
