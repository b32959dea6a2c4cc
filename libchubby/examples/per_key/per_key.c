/*
 * Locks one key after the other, and leaves no node behind.
 *
 *   per_key /ls/local/orders 42 https://example.org/cart
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
	struct chubby_error error;
	struct chubby *cell = NULL;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	for (int i = 2; i < argc && code == CHUBBY_OK; i++) {
		char name[CHUBBY_NAME_MAX_BYTES + 1], path[2048];
		struct chubby_lock *lock;

		snprintf(path, sizeof(path), "%s/%s", argv[1],
			 chubby_key_name(argv[i], strlen(argv[i]), name));
		code = chubby_lock_ephemeral(cell, path, NULL, 0, NULL, &lock, &error);
		if (code != CHUBBY_OK)
			break;
		printf("holding %s with token %" PRIu64 "\n", path, chubby_lock_token(lock));
		chubby_unlock(lock);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "per_key: %s\n", error.message);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
