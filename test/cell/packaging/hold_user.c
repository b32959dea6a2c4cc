/* Holds a lock with only the installed header and library. */
#include <chubby_hold.h>
#include <stdio.h>

int main(void)
{
	struct chubby_client *client = chubby_client_new(NULL);
	struct chubby_error error;
	struct chubby_hold *hold;
	const enum chubby_code code = chubby_hold_acquire(client, "/ls/local/c/job", 60000, NULL,
							  &hold, &error);

	puts(code == CHUBBY_OK ? "held" : error.message);
	chubby_client_free(client);
	chubby_hold_free(hold);
	return code != CHUBBY_OK;
}
