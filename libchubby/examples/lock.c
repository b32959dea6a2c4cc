/*
 * Takes a lock, shows its fencing token, and gives it back.
 *
 *   lock /ls/local/example
 *
 * The servers come from CHUBBY_SERVERS ("host:port,host:port").
 */
#include <chubby_hold.h>
#include <inttypes.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/example";
	struct chubby_client *client = chubby_client_new(NULL);
	struct chubby_error error;
	struct chubby_hold *hold;
	enum chubby_code code = chubby_hold_acquire(client, path, 30000, NULL, &hold, &error);

	if (code == CHUBBY_OK) {
		/* Present the token to the storage before reading, and with each write. */
		printf("holding %s with token %" PRIu64 "\n", path, chubby_hold_token(hold));
		code = chubby_hold_release(hold, &error);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "lock: %s\n", error.message);
	chubby_hold_free(hold);
	chubby_client_free(client);
	return code == CHUBBY_OK ? 0 : 1;
}
