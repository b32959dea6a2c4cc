/*
 * Locks one key after the other, and leaves no node behind.
 *
 *   per_key /ls/local/orders 42 https://example.org/cart
 */
#include <chubby_hold.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
	const struct chubby_hold_options options = {.ephemeral = true};
	struct chubby_client *client = chubby_client_new(NULL);
	enum chubby_code code = CHUBBY_OK;

	for (int i = 2; i < argc && code == CHUBBY_OK; i++) {
		char name[CHUBBY_NAME_MAX_BYTES + 1], path[2048];
		struct chubby_error error;
		struct chubby_hold *hold;

		snprintf(path, sizeof(path), "%s/%s", argv[1],
			 chubby_key_name(argv[i], strlen(argv[i]), name));
		code = chubby_hold_acquire(client, path, 30000, &options, &hold, &error);
		if (code == CHUBBY_OK)
			printf("%s has token %" PRIu64 "\n", path, chubby_hold_token(hold));
		else
			fprintf(stderr, "per_key: %s\n", error.message);
		chubby_hold_free(hold);
	}
	chubby_client_free(client);
	return code == CHUBBY_OK ? 0 : 1;
}
