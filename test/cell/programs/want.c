/* See want.h. */
#include "want.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

_Thread_local struct chubby_error error;

void want(const char *file, int line, bool holds, const char *what)
{
	if (holds)
		return;
	fprintf(stderr, "%s:%d: not so: %s\n", file, line, what);
	_exit(1);
}

void want_code(const char *file, int line, enum chubby_code code, enum chubby_code wanted)
{
	if (code == wanted)
		return;
	fprintf(stderr, "%s:%d: %s instead of %s: %s\n", file, line, chubby_code_name(code),
		chubby_code_name(wanted), code != CHUBBY_OK ? error.message : "");
	_exit(1);
}

void ask(const char *format, ...)
{
	va_list arguments;
	char line[16];

	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	printf("\n");
	fflush(stdout);
	WANT(fgets(line, sizeof(line), stdin) != NULL);
}
