/* Three processes work in two phases. None begins a phase before all are ready for it. */
#include <chubby.h>
#include <stdio.h>

int main(void)
{
	struct chubby_barrier *barrier = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK)
		code = chubby_barrier_new(cell, "/ls/local/phases", 3, &barrier, &error);
	for (int phase = 1; phase <= 2 && code == CHUBBY_OK; phase++) {
		code = chubby_barrier_wait(barrier, 60000, &error);
		if (code == CHUBBY_OK)
			printf("phase %d\n", phase);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "barrier: %s\n", error.message);
	chubby_barrier_free(barrier);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
