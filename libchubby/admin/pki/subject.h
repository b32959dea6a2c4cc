/*
 * Checks the names that people give for a certificate, and makes the certificate's names from them.
 */
#ifndef CHUBBY_PKI_SUBJECT_H
#define CHUBBY_PKI_SUBJECT_H

#include "admin/pki/certificate.h"
#include "admin/pki/pki.h"

/* INVALID_ARGUMENT with a sentence that the caller frees, and no names. The caller frees the names
 * otherwise. */
MUST_USE enum error subject_names(const struct pki_subject *w, const char *cell,
				  char ret_uri[PKI_URI_BYTES], GENERAL_NAMES **ret_names,
				  char **ret_trouble);

#endif
