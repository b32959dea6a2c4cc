#include "support/error_report.h"

#include <stdarg.h>
#include <stdio.h>

enum chubby_code error_report(struct chubby_error *ret_error, enum chubby_code code,
			      const char *format, ...)
{
	va_list arguments;

	if (ret_error == NULL)
		return code;
	ret_error->code = code;
	va_start(arguments, format);
	vsnprintf(ret_error->message, sizeof(ret_error->message), format, arguments);
	va_end(arguments);
	return code;
}
