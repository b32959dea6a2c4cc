/*
 * Claims a lock for ten minutes in one process, and extends and releases it in another.
 *
 *   id=$(claim /ls/local/export)
 *   claim /ls/local/export "$id"
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>

#define LIFE_MS 600000

int main(int argc, char **argv)
{
	struct chubby_claim *claim = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK && argc < 3) {
		code = chubby_claim(cell, argv[1], NULL, LIFE_MS, NULL, 0, NULL, &claim, &error);
		if (code == CHUBBY_OK)
			puts(chubby_claim_id(claim));
	} else if (code == CHUBBY_OK) {
		code = chubby_claim_extend(cell, argv[1], argv[2], LIFE_MS, 0, &claim, &error);
		if (code == CHUBBY_OK) {
			printf("working with token %" PRIu64 "\n", chubby_claim_token(claim));
			code = chubby_claim_release(cell, argv[1], argv[2], NULL, &error);
		}
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "claim: %s\n", error.message);
	chubby_claim_free(claim);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
