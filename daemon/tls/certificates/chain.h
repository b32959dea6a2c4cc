/* chain: what follows from a port's own certificates and its CAs. */
#ifndef CHUBBY_TLS_CHAIN_H
#define CHUBBY_TLS_CHAIN_H

#include "tls/certificates/credentials.h"

/* Sets the expiry and the stages, from the chain to a CA in ca.crt, or else from all of tls.crt.
 * Each certificate is judged by its own lifetime, so a short-lived one does not hide its CA. */
void chain_find_expiry(struct credentials *c);
/* Sets `trust`. */
void chain_describe_trust(struct credentials *c);
/* Returns whether the own certificate leads to a CA in ca.crt. */
bool chain_is_trusted(const struct credentials *c);
/* Returns NULL, or a message that the caller frees if a CA of clients can also certify peers. */
char *chain_shared_root_notice(const struct credentials *clients, const struct credentials *peers);

#endif
