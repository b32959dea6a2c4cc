/* Takes one of two slots, and keeps it until standard input ends. */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>

int main(void)
{
	struct chubby_semaphore *semaphore = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK)
		code = chubby_semaphore_new(cell, "/ls/local/downloads", 2, &semaphore, &error);
	if (code == CHUBBY_OK)
		code = chubby_semaphore_acquire(semaphore, NULL, &error);
	if (code == CHUBBY_OK) {
		struct chubby_handle *lock = chubby_semaphore_handle(semaphore);

		printf("in slot %" PRIu32 " with token %" PRIu64 "\n",
		       chubby_semaphore_slot(semaphore), chubby_token(lock));
		fflush(stdout);
		while (chubby_is_held(lock) && getchar() != EOF)
			; /* Here the work is done. */
		chubby_semaphore_release(semaphore);
	} else {
		fprintf(stderr, "semaphore: %s\n", error.message);
	}
	chubby_semaphore_free(semaphore);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
