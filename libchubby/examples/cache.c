/*
 * Reads a file for each line of its input, as a server would for each request. It needs no watch
 * and no copy of its own: it never gets old contents, and most reads send no message.
 *
 *   cache /ls/local/greeting
 */
#include <chubby.h>
#include <stdio.h>

static enum chubby_code greet(struct chubby *cell, const char *path, const char *name,
			      struct chubby_error *error)
{
	struct chubby_contents contents;
	enum chubby_code code = chubby_read(cell, path, &contents, NULL, error);

	if (code != CHUBBY_OK)
		return code;
	printf("%s, %s", (const char *)contents.data, name);
	fflush(stdout);
	chubby_contents_free(&contents);
	return CHUBBY_OK;
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/greeting";
	struct chubby_error error;
	struct chubby *cell = NULL;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);
	char name[256];

	while (code == CHUBBY_OK && fgets(name, sizeof(name), stdin) != NULL)
		code = greet(cell, path, name, &error);
	if (code == CHUBBY_OK)
		printf("%llu from the cache, %llu from the master\n",
		       (unsigned long long)chubby_cache_statistic(cell, CHUBBY_CACHE_HITS),
		       (unsigned long long)chubby_cache_statistic(cell, CHUBBY_CACHE_MISSES));
	else
		fprintf(stderr, "cache: %s\n", error.message);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
