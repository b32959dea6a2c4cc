/* chubby session: parses both subcommands. `end` also says what became of the session's locks. */
#include "inspect.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "overlap.h"

/* Finds what there is to say about a session before it ends;
 * *ret_session is NULL if there is none. */
static int session_find(const struct cli *c, struct chubby_operator *o, uint64_t id,
			struct overlap *overlap, json_t **ret_session)
{
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct reply reply = {0};
	struct arena arena;
	int status;

	r.list_sessions.after = id - 1;
	r.list_sessions.limit = 1;
	*ret_session = NULL;
	status = operator_ask(c, o, &r, &arena, &reply);
	if (status == 0 && reply.list_sessions.count > 0 &&
	    reply.list_sessions.sessions[0].session.n == id) {
		*ret_session = json_of_session(&reply, 0);
		overlap_add_session(overlap, &reply.list_sessions.sessions[0]);
	}
	arena_release(&arena);
	return status;
}

struct held_locks {
	uint64_t session;
	json_t *held;
	struct overlap *overlap;
};

static void add_locks_of(const struct held_locks *of, const struct wire_lock_status *l)
{
	for (uint32_t i = 0; i < l->holder_count; i++) {
		if (l->holders[i].session.n != of->session)
			continue;
		overlap_add_holder(of->overlap, &l->holders[i]);
		json_array_append_new(of->held,
				      json_pack("{s:o, s:s, s:I}", "path", json_of_bytes(l->path),
						"mode", mode_name(l->holders[i].mode), "token",
						(json_int_t)l->holders[i].fencing_token));
	}
}

/* Adds what became of the locks that the session held: a waiter may have one of them by now. */
static void add_fate_of(const struct wire_lock_status *l, json_t *held)
{
	json_t *path = json_of_bytes(l->path), *lock;
	size_t i;

	json_array_foreach(held, i, lock)
	{
		if (!json_equal(json_object_get(lock, "path"), path))
			continue;
		json_object_set_new(lock, "taken", json_boolean(l->holder_count > 0));
		json_object_set_new(lock, "lock_delay_left_ms",
				    json_integer(l->lock_delay_left_ns / NS_PER_MS));
	}
	json_decref(path);
}

static int lock_note(const struct lock_walk *w, const struct wire_lock_status *l)
{
	const struct held_locks *of = w->context;

	if (of->session != 0)
		add_locks_of(of, l);
	else
		add_fate_of(l, of->held);
	return 0;
}

/* Lists what the session holds, before its end; with session 0, what became of that. */
static int locks_of(const struct cli *c, struct chubby_operator *o, struct held_locks of)
{
	struct lock_walk w = {.visit = lock_note, .context = &of};

	return locks_walk(c, o, &w);
}

static int end_session(const struct cli *c, struct chubby_operator *o, uint64_t id,
		       struct overlap *overlap)
{
	struct request r = {.kind = MESSAGE_END_SESSION_OF};
	struct reply reply = {0};
	struct chubby_error e;
	struct arena arena;
	int status = 0;

	r.end_session_of.session = (struct session_id){id};
	arena_init(&arena, (size_t)1 << 20);
	/* The session was there a moment ago. If it is gone, that is what was wanted, whoever did
	 * it: perhaps an attempt of ours whose answer was lost. */
	if (operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &reply, &e) !=
		    ERROR_OK &&
	    e.code != CHUBBY_NOT_FOUND)
		status = failure(&e);
	overlap_answered(overlap, reply.end_session_of.lease_left_ns);
	arena_release(&arena);
	return status;
}

static const char *text_of(const json_t *j, const char *key)
{
	const char *text = json_string_value(json_object_get(j, key));

	return text != NULL ? text : "?";
}

static void print_text_of(const json_t *j, const char *key)
{
	print_bytes(bytes_of_text(text_of(j, key)));
}

static void print_ended(const json_t *session, const json_t *held)
{
	const json_int_t pid = json_integer_value(json_object_get(session, "pid"));
	json_int_t left_ms;
	size_t i;
	json_t *lock;

	printf("session %" JSON_INTEGER_FORMAT " is ended: ",
	       json_integer_value(json_object_get(session, "session")));
	print_text_of(session, "principal");
	printf(" at ");
	print_text_of(session, "host");
	if (pid != 0)
		printf(", pid %" JSON_INTEGER_FORMAT, pid);
	printf(" (");
	print_text_of(session, "command");
	printf(")\n");
	json_array_foreach(held, i, lock)
	{
		printf("  held ");
		print_text_of(lock, "path");
		left_ms = json_integer_value(json_object_get(lock, "lock_delay_left_ms"));
		printf(", %s, token %" JSON_INTEGER_FORMAT ": ", text_of(lock, "mode"),
		       json_integer_value(json_object_get(lock, "token")));
		if (left_ms > 0)
			printf("its lock-delay ends in %.1f s\n", (double)left_ms / 1000);
		else
			printf("%s\n", json_is_true(json_object_get(lock, "taken"))
					       ? "others hold it"
					       : "free now");
	}
	if (json_array_size(held) == 0)
		printf("  held no locks\n");
}

int session_missing(uint64_t id)
{
	say("there is no session %" PRIu64 " (`chubby sessions` lists them)", id);
	return error_exit_code(ERROR_NOT_FOUND);
}

static int end_and_show(const struct cli *c, struct chubby_operator *o, uint64_t id)
{
	struct overlap overlap = {0};
	json_t *session, *held;
	int status = session_find(c, o, id, &overlap, &session);
	bool may_hold;

	if (status != 0)
		return status;
	if (session == NULL)
		return session_missing(id);
	held = json_array();
	status = locks_of(c, o, (struct held_locks){id, held, &overlap});
	/* The list omits some holders of a crowded lock. */
	if (json_integer_value(json_object_get(session, "held_count")) > overlap.hold_count)
		overlap_add_unknown_hold(&overlap);
	/* Not every lock of a ZooKeeper client is known to the cell as a lock. */
	may_hold = overlap.hold_count > 0 || overlap.has_guests;
	if (status == 0)
		status = end_session(c, o, id, &overlap);
	if (status == 0)
		status = locks_of(c, o, (struct held_locks){.held = held});
	if (status == 0 && !c->json)
		print_ended(session, held);
	if (status == 0 && may_hold)
		overlap_say_after(&overlap, false);
	if (status == 0 && c->json) {
		overlap_describe(&overlap, session);
		json_object_set(session, "held", held);
		status = print_json(json_incref(session));
	}
	json_decref(held);
	json_decref(session);
	return status;
}

/* ZooKeeper's clients and the gateway's log show the numbers of sessions in hexadecimal. */
static bool session_number_parse(const char *text, uint64_t *ret_number)
{
	size_t digits;

	if (strncasecmp(text, "0x", 2) != 0)
		return number_parse(text, ret_number);
	digits = strspn(text + 2, "0123456789abcdefABCDEF");
	if (digits == 0 || digits > 16 || text[2 + digits] != '\0')
		return false;
	*ret_number = strtoull(text + 2, NULL, 16);
	return true;
}

static int session_main(const struct cli *c)
{
	const bool shows = strcmp(c->arguments[0], "show") == 0;
	struct chubby_operator *o;
	uint64_t id;
	int status;

	if (!shows && strcmp(c->arguments[0], "end") != 0) {
		say("chubby session accepts \"show\" and \"end\" only, not \"%s\"",
		    c->arguments[0]);
		return EXIT_USAGE;
	}
	if (!shows && c->argument_count > 2) {
		say("too many arguments; usage: chubby session end ID");
		return EXIT_USAGE;
	}
	if (!session_number_parse(c->arguments[1], &id) || id == 0) {
		say("\"%s\" is not a session ID; `chubby sessions` lists them", c->arguments[1]);
		return EXIT_USAGE;
	}
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	status = shows ? session_show(c, o, id) : end_and_show(c, o, id);
	operator_close(o);
	return status;
}

static const struct word verb_words[] = {
	{.name = "show", .help = "list the locks that a session holds or waits for"},
	{.name = "end", .help = "end a session"},
	{0},
};

const struct command command_session = {
	.name = "session",
	.group = "Cell",
	.synopsis = "show ID [PATH] | end ID",
	.summary = "show a session's locks, or terminate it",
	.details = "show lists the locks that the session holds or waits for, optionally\n"
		   "only those under PATH. Without the role `look`, it lists only the locks\n"
		   "that you may read or acquire.\n"
		   "\n"
		   "end cancels the session's pending calls and deletes its ephemeral nodes.\n"
		   "Its locks become available after their lock-delay. It does not ask for\n"
		   "confirmation. A client that is not notified may run beside the next holder,\n"
		   "and the command prints until when. After the lock-delay, only a fence\n"
		   "protects your data.\n"
		   "\n"
		   "The exit status is 2 if the session does not exist.\n",
	.least = 2,
	.most = 3,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_SESSION_ID, ARGUMENT_PATH},
	.run = session_main,
};
