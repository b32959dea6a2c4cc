#include "cli.h"

#include "base/clock.h"
#include "wire/path.h"

#define REPLY_MAX_BYTES ((size_t)16 << 20)

int64_t timeout_ms(const struct cli *c)
{
	return c->settings.timeout_ms >= 0 ? c->settings.timeout_ms : TIMEOUT_DEFAULT_MS;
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

struct chubby_options cell_options(const struct cli *c)
{
	struct chubby_options o = chubby_options_default();

	o.servers = c->settings.servers;
	o.cell = c->settings.cell;
	/* "Do not wait" does not mean that the cell need not be found. */
	o.connect_ms = c->settings.timeout_ms > 0 ? c->settings.timeout_ms : TIMEOUT_DEFAULT_MS;
	o.call_ms = o.connect_ms;
	return o;
}

int cell_connect_with(const struct chubby_options *o, struct chubby **ret_cell)
{
	struct chubby_error e;

	return chubby_connect(o, ret_cell, &e) == CHUBBY_OK ? 0 : failure(&e);
}

int cell_connect(const struct cli *c, struct chubby **ret_cell)
{
	const struct chubby_options o = cell_options(c);

	return cell_connect_with(&o, ret_cell);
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
