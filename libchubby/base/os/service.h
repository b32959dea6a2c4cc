/*
 * service: asks DNS for the SRV records of a name (RFC 2782). lookup_service_begin() of names.h
 * does that on a thread of its own. Only functions that both glibc and musl have are used.
 */
#ifndef CHUBBY_BASE_SERVICE_H
#define CHUBBY_BASE_SERVICE_H

#include "base/address.h"

#define SERVICE_SERVERS_MAX 16
#define SERVICE_ADDRESS_BYTES (ADDRESS_HOST_MAX_BYTES + ADDRESS_PORT_MAX_BYTES)

enum service_result {
	SERVICE_UNANSWERED, /* no DNS server gave an answer that can be read */
	SERVICE_FOUND,
	SERVICE_UNKNOWN,  /* DNS says that there is no such record */
	SERVICE_TOO_MANY, /* there are more than SERVICE_SERVERS_MAX */
	SERVICE_BAD_HOST, /* a record names no host, or port 0 */
	SERVICE_NO_THREAD,
};

struct service_found {
	enum service_result result;
	/* "host:port,host:port" in the order of strcmp(). Priorities and weights do not count. */
	char servers[SERVICE_SERVERS_MAX * SERVICE_ADDRESS_BYTES];
};

/* Blocks for as long as the resolver of this thread waits. */
void service_ask(const char *name, struct service_found *ret_found);
/* Reads the message of a DNS server. */
void service_parse(struct bytes answer, struct service_found *ret_found);

#endif
