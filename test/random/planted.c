/* Switches on the bug of mutants.txt that the variable CHUBBY_MUTANT names. */
#include "planted.h"

#include <stdlib.h>

__attribute__((constructor)) static void plant(void)
{
	const char *number = getenv("CHUBBY_MUTANT");

	mutant_planted = number != NULL ? (int)strtol(number, NULL, 10) : 0;
}
