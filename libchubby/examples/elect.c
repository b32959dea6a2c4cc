/*
 * Waits to be elected, publishes an address, and leads until its standard input ends.
 * `chubby leader /ls/local/leader` prints the address.
 *
 *   elect ADDRESS
 */
#include <chubby_hold.h>
#include <inttypes.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	const struct chubby_hold_options options = {.address = argc > 1 ? argv[1] : "localhost:80",
						    .lock_delay_ms = 5000};
	struct chubby_config *config = chubby_config_new();
	struct chubby_hold *hold = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_config_set(config, "lease", "5s", &error);
	struct chubby_client *client = chubby_client_new(config);

	chubby_config_free(config);
	if (code == CHUBBY_OK)
		code = chubby_hold_acquire(client, "/ls/local/leader", -1, &options, &hold, &error);
	if (code == CHUBBY_OK) {
		printf("leading with token %" PRIu64 "\n", chubby_hold_token(hold));
		fflush(stdout);
		while (getchar() != EOF && chubby_hold_is_held(hold))
			continue; /* Pass the fence, then read and write. */
		code = chubby_hold_release(hold, &error);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "elect: %s\n", error.message);
	chubby_hold_free(hold);
	chubby_client_free(client);
	return code == CHUBBY_OK ? 0 : 1;
}
