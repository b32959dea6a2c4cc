/* Increments the number in a fenced file: fenced_file FILE */
#include <chubby_hold.h>
#include <stdio.h>
#include <stdlib.h>

static enum chubby_code increment(const char *path, const char *name, uint64_t token,
				  struct chubby_error *error)
{
	struct chubby_contents old;
	enum chubby_code code = chubby_file_read(path, name, token, 10000, &old, error);
	const long value = code == CHUBBY_OK ? strtol(old.data, NULL, 10) + 1 : 1;
	char text[32];
	const int size = snprintf(text, sizeof(text), "%ld\n", value);

	chubby_contents_free(&old);
	if (code == CHUBBY_OK || code == CHUBBY_NOT_FOUND)
		code = chubby_file_write(path, name, token, text, (size_t)size, 10000, error);
	return code;
}

int main(int argc, char **argv)
{
	struct chubby_client *client = chubby_client_new(NULL);
	struct chubby_error error;
	struct chubby_hold *hold;
	enum chubby_code code = chubby_hold_acquire(client, "/ls/local/counter", -1, NULL, &hold,
						    &error);

	if (code == CHUBBY_OK)
		code = increment(argc > 1 ? argv[1] : "count", chubby_hold_fence_name(hold),
				 chubby_hold_token(hold), &error);
	if (code != CHUBBY_OK)
		fprintf(stderr, "fenced_file: %s\n", error.message);
	chubby_hold_free(hold);
	chubby_client_free(client);
	return code == CHUBBY_OK ? 0 : 1;
}
