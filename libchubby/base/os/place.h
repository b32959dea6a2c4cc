/*
 * place: an address in digits with its port, as a lookup found it (names.h). These functions print
 * it, examine it, and listen there.
 */
#ifndef CHUBBY_BASE_PLACE_H
#define CHUBBY_BASE_PLACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/os/names.h"

/* "[IPv6%interface]:port", the longest. */
#define PLACE_TEXT_BYTES 80

/* "127.0.0.1:7401", "[::1]:7401". */
void place_format(const struct names_place *p, char ret_text[PLACE_TEXT_BYTES]);
/* 127.0.0.0/8 and ::1. */
bool place_is_loopback(const struct names_place *p);
uint16_t place_port(const struct names_place *p);
void place_set_port(struct names_place *p, uint16_t port);
/* Makes [::ffff:127.0.0.1] 127.0.0.1. A socket for both families reports the former. */
void place_unmap(struct names_place *p);

/* Makes a socket that listens there; [::] also accepts IPv4, unless `v6_only`. Returns 0, or the
 * errno that says why there is none. */
int place_listen(const struct names_place *p, bool v6_only, int *ret_fd);
/* Whether such an errno says that this machine does not have the address, or its whole family.
 * If a name has several addresses, it is enough to listen at one. */
bool place_is_elsewhere(int listen_errno);

/* Replaces port 0, which means any port, by one that is free now at all addresses. */
void places_choose_port(struct names_found *f);

/* Looks up a host and waits for the result, for programs that start. If this machine has just
 * got such an IPv6 address, as at boot, it waits until programs can listen there, 5 seconds at
 * most. */
void places_find(const struct address *a, int timeout_s, struct names_found *ret_found);

#endif
