/* Prints which of two slots the master offers, without taking it. */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>

int main(void)
{
	struct chubby_call *call = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	bool has_older_waiters = false;
	uint32_t slot = 0;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK)
		code = chubby_offer_start(cell, "/ls/local/downloads", 2, NULL, 0, 0, 0, NULL, NULL,
					  &call, &error);
	if (code == CHUBBY_OK && chubby_call_wait(call, -1))
		code = chubby_offer_finish(call, &slot, &has_older_waiters, &error);
	if (code == CHUBBY_OK)
		printf("offered slot %" PRIu32 "\n", slot);
	else
		fprintf(stderr, "offer: %s\n", error.message);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
