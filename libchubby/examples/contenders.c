/*
 * Takes a lock for an order; if it is busy, says for which orders.
 *
 *   contenders /ls/local/stock "order 4711"
 */
#include <chubby.h>
#include <stdio.h>

static enum chubby_code show_others(struct chubby_handle *h, struct chubby_error *error)
{
	struct chubby_contenders all;
	enum chubby_code code = chubby_contenders(h, &all, error);

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < all.count; i++)
		printf("%s %s\n", all.items[i]->token != 0 ? "held for" : "awaited for",
		       all.items[i]->owner);
	chubby_contenders_free(&all);
	return CHUBBY_OK;
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/stock";
	struct chubby_acquire_options options = chubby_acquire_options_default();
	struct chubby_error error;
	struct chubby *cell = NULL;
	struct chubby_handle *h;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	options.wait_ms = -1;
	if (code == CHUBBY_OK)
		code = chubby_open(cell, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, &h, NULL,
				   &error);
	if (code == CHUBBY_OK)
		code = chubby_set_owner(h, argc > 2 ? argv[2] : "order 4711", &error);
	if (code == CHUBBY_OK) {
		code = chubby_acquire(h, &options, &error);
		if (code == CHUBBY_OK || code == CHUBBY_BUSY)
			code = show_others(h, &error);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "contenders: %s\n", error.message);
	chubby_disconnect(cell);
	return code != CHUBBY_OK;
}
