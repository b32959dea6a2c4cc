#include "cli.h"

#include "base/check.h"
#include "base/clock.h"
#include "wire/path.h"

#define REPLY_MAX_BYTES ((size_t)16 << 20)

int64_t timeout_ms(const struct cli *c)
{
	return c->settings.timeout_ms >= 0 ? c->settings.timeout_ms : TIMEOUT_DEFAULT_MS;
}

bool lock_is_tried(const struct cli *c)
{
	return c->try_only || ((c->command->takes & TAKES_TRY) != 0 && c->settings.timeout_ms == 0);
}

int64_t connect_timeout_ms(const struct cli *c)
{
	if (c->settings.timeout_ms > 0)
		return c->settings.timeout_ms;
	return lock_is_tried(c) ? TIMEOUT_TRY_MS : TIMEOUT_DEFAULT_MS;
}

const char *cell_in_paths(const struct settings *s)
{
	return s->cell != NULL && s->cell[0] != '\0' ? s->cell : "local";
}

bool same_node(struct bytes a, struct bytes b)
{
	struct bytes cell, inner_a, inner_b;
	const char *trouble;

	return path_parse(a, &cell, &inner_a, &trouble) == ERROR_OK &&
	       path_parse(b, &cell, &inner_b, &trouble) == ERROR_OK &&
	       bytes_equal(inner_a, inner_b);
}

static struct chubby_options options_of(const struct cli *c, const char *shown,
					chubby_session_callback *on_session, void *context)
{
	struct chubby_options o = chubby_options_default();

	o.servers = c->settings.servers;
	o.cell = c->settings.cell;
	o.connect_ms = connect_timeout_ms(c);
	o.lease_ms = c->lease_ms;
	o.command = shown;
	/* Waiting for a lock has a limit of its own, and a session survives what it can. */
	o.call_ms = c->follow || (c->command->takes & (TAKES_COMMAND | TAKES_WATCH | TAKES_WAIT)) !=
					    0
			    ? 0
			    : o.connect_ms;
	o.on_session = on_session;
	o.context = context;
	return o;
}

int cell_connect(const struct cli *c, const char *shown, chubby_session_callback *on_session,
		 void *context, struct chubby **ret_cell)
{
	struct chubby_options o = options_of(c, shown, on_session, context);
	struct chubby_error e;

	return chubby_connect(&o, ret_cell, &e) == CHUBBY_OK ? 0 : failure(&e);
}

int cell_connect_start(const struct cli *c, const char *shown, chubby_session_callback *on_session,
		       void *context, struct chubby **ret_cell)
{
	struct chubby_options o = options_of(c, shown, on_session, context);
	struct chubby_error e;

	return chubby_connect_start(&o, ret_cell, &e) == CHUBBY_OK ? 0 : failure(&e);
}

int operator_connect(const struct cli *c, struct chubby_operator **ret_operator)
{
	struct chubby_error e;

	if (operator_open(c->settings.servers, c->settings.cell, ret_operator, &e) != ERROR_OK)
		return failure(&e);
	return 0;
}

int operator_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		 struct arena *ret_arena, struct reply *ret_reply)
{
	struct chubby_error e;

	arena_init(ret_arena, REPLY_MAX_BYTES);
	if (operator_call(o, r, false, timeout_ms(c) * NS_PER_MS, ret_arena, ret_reply, &e) ==
	    ERROR_OK)
		return 0;
	return failure(&e);
}
