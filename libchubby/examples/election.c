/*
 * An election by the recipe.
 *
 *   election lead ADDRESS    waits to be elected, and leads until its standard input ends
 *   election follow          prints the leader's address whenever it changes
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static enum chubby_code lead(struct chubby_election *election, const char *address,
			     struct chubby_error *error)
{
	enum chubby_code code = chubby_election_await(election, address, NULL, error);
	struct chubby_handle *lock = chubby_election_handle(election);

	if (code != CHUBBY_OK)
		return code;
	printf("leading with token %" PRIu64 "\n", chubby_token(lock));
	fflush(stdout);
	while (chubby_is_held(lock) && getchar() != EOF)
		; /* Here the leader works, and gives its token to the storage. */
	chubby_election_resign(election);
	return CHUBBY_OK;
}

static enum chubby_code follow(struct chubby_election *election, struct chubby_error *error)
{
	struct chubby_contents address;
	uint64_t token;
	enum chubby_code code = chubby_election_get_leader(election, &address, &token, error);

	while (code == CHUBBY_OK) {
		printf("%s leads\n", token != 0 ? (char *)address.data : "nobody");
		fflush(stdout);
		chubby_contents_free(&address);
		code = chubby_election_next_leader(election, token, -1, &address, &token, error);
	}
	return code;
}

int main(int argc, char **argv)
{
	struct chubby_election *election = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code;

	if (!(argc == 3 && strcmp(argv[1], "lead") == 0) &&
	    !(argc == 2 && strcmp(argv[1], "follow") == 0)) {
		fprintf(stderr, "usage: election lead ADDRESS | follow\n");
		return 64;
	}
	code = chubby_connect(NULL, &cell, &error);
	if (code == CHUBBY_OK)
		code = chubby_election_new(cell, "/ls/local/database", &election, &error);
	if (code == CHUBBY_OK)
		code = argc == 3 ? lead(election, argv[2], &error) : follow(election, &error);
	if (code != CHUBBY_OK)
		fprintf(stderr, "election: %s\n", error.message);
	chubby_election_free(election);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
