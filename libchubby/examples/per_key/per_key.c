/*
 * Locks one path after the other, and leaves no node behind.
 *
 *   per_key /ls/local/order-1 /ls/local/order-2
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	struct chubby_error error;
	struct chubby *cell = NULL;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	for (int i = 1; i < argc && code == CHUBBY_OK; i++) {
		struct chubby_lock *lock;

		code = chubby_lock_ephemeral(cell, argv[i], NULL, 0, NULL, &lock, &error);
		if (code != CHUBBY_OK)
			break;
		printf("holding %s with token %" PRIu64 "\n", argv[i], chubby_lock_token(lock));
		chubby_unlock(lock);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "per_key: %s\n", error.message);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
