/*
 * support: what the client and the operator's calls stand on, and what knows no session: settings
 * (config.h, server_list.h, tls_choice.h), the application's threads (callback_threads.h,
 * cancellation.h, signal_mask.h), and, in this header, errors for callers of chubby.h.
 */
#ifndef CHUBBY_ERROR_REPORT_H
#define CHUBBY_ERROR_REPORT_H

#include "base/bytes.h"
#include "base/error.h"
#include "chubby.h"

/* Fills in `ret_error` (may be NULL) and returns the code. */
__attribute__((format(printf, 3, 4))) enum chubby_code error_report(struct chubby_error *ret_error,
								    enum chubby_code code,
								    const char *format, ...);
/* Reports "what: text of the code: message" for an answer. `what` may be NULL, and `message` empty.
 * `is_whole`: the message needs no text of the code. */
enum chubby_code error_report_refusal(struct chubby_error *ret_error, const char *what,
				      enum error e, struct bytes message, bool is_whole);

/* The message for UNIMPLEMENTED, since an older master cannot name the methods of claims. */
#define CLAIMS_UNSUPPORTED                                                                         \
	"this cell does not support claims yet: upgrade every replica, then run `chubby upgrade "  \
	"finish`"

#endif
