/*
 * Chooses whether connections speak TLS, and with which files, by chubby_use_tls() and $CHUBBY_TLS.
 */
#ifndef CHUBBY_TLS_CHOICE_H
#define CHUBBY_TLS_CHOICE_H

#include "chubby.h"
#include "support/server_list.h"

/* Returns the directory for connections that begin now; the caller frees it. NULL: no TLS.
 * `wanted` is the directory that was set for this connection; NULL: none; empty: no TLS. */
char *tls_choice(const char *wanted);
/* Returns whether chubby_use_tls() or the environment has made a choice. */
bool tls_is_chosen(void);
/* Call this in the child of a fork(). */
void tls_choice_forked(void);
/* Checks the files in `tls`, which may be NULL. INVALID_ARGUMENT: they cannot be used, and some
 * of the servers need them. */
MUST_USE enum error tls_choice_check(const char *tls, const struct server_list *servers,
				     struct chubby_error *ret_error);

#endif
