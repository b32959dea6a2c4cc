/* When an assertion fails, the steps that led to it are still in the buffer of stdout. */
#include <stdio.h>

_Noreturn void __real_abort(void);
_Noreturn void __wrap_abort(void);

void __wrap_abort(void)
{
	fflush(stdout);
	__real_abort();
}
