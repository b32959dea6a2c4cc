#include "support/error_report.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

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

enum chubby_code error_report_refusal(struct chubby_error *ret_error, const char *what,
				      enum error e, struct bytes message, bool is_whole)
{
	const struct bytes text = bytes_of_text(error_text(e));
	/* A daemon that has nothing to add to the code ends its message with the code's text
	 * (wire_error_reply(), and a refused multi). Once is enough. */
	const bool has_text = message.size >= text.size &&
			      memcmp(message.data + message.size - text.size, text.data,
				     text.size) == 0;
	/* The messages of these codes always name the cause, and more exactly. */
	const bool is_alone = message.size > 0 && (is_whole || has_text || e == ERROR_UNAVAILABLE ||
						   e == ERROR_DEADLOCK || e == ERROR_STORAGE_FULL ||
						   e == ERROR_GUARD_FAILED);

	return error_report(ret_error, (enum chubby_code)e, "%s%s%s%s%.*s",
			    what != NULL ? what : "", what != NULL ? ": " : "",
			    is_alone ? "" : error_text(e),
			    is_alone || message.size == 0 ? "" : ": ", (int)message.size,
			    message.size > 0 ? (const char *)message.data : "");
}
