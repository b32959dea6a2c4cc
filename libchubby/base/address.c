#include "base/units.h"
#include "base/address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/un.h>

static const char *port_trouble(struct bytes port)
{
	uint64_t number;

	if (port.size == 0 || port.size >= ADDRESS_PORT_MAX_BYTES ||
	    number_scan(port, 65535, &number) != port.size)
		return "a port is a number from 1 to 65535";
	return NULL;
}

static const char *host_trouble(struct bytes host, bool in_brackets)
{
	char text[ADDRESS_HOST_MAX_BYTES];
	struct in6_addr v6;

	if (host.size == 0)
		return "the host before the port is missing";
	if (host.size >= ADDRESS_HOST_MAX_BYTES)
		return "the host is longer than 255 bytes";
	for (size_t i = 0; i < host.size; i++) {
		if (host.data[i] <= ' ' || host.data[i] == 127 || host.data[i] == '/')
			return "a host is a name or an address, without blanks and slashes";
	}
	memcpy(text, host.data, host.size);
	text[host.size] = '\0';
	/* The text may name the interface as well, as "fe80::1%eth0" does. */
	text[strcspn(text, "%")] = '\0';
	if (in_brackets)
		return inet_pton(AF_INET6, text, &v6) == 1
			       ? NULL
			       : "what is in brackets is no IPv6 address";
	if (memchr(host.data, ':', host.size) != NULL)
		return "an IPv6 address goes in brackets, as in [::1]:7401";
	return NULL;
}

const char *address_parse(struct bytes text, struct address *ret_address)
{
	const uint8_t *colon = text.size > 0 ? memrchr(text.data, ':', text.size) : NULL;
	struct bytes host, port;
	const char *trouble;
	bool in_brackets;

	if (colon == NULL)
		return "the port is missing: want host:port";
	host = (struct bytes){text.data, (size_t)(colon - text.data)};
	port = (struct bytes){colon + 1, text.size - host.size - 1};
	in_brackets = host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
	if (in_brackets) {
		host.data++;
		host.size -= 2;
	}
	trouble = host_trouble(host, in_brackets);
	if (trouble == NULL)
		trouble = port_trouble(port);
	if (trouble != NULL)
		return trouble;
	memset(ret_address, 0, sizeof(*ret_address));
	memcpy(ret_address->host, host.data, host.size);
	memcpy(ret_address->port, port.data, port.size);
	return NULL;
}

const char *address_unix_path(struct bytes text)
{
	const size_t scheme = sizeof("unix:") - 1;

	if (text.size <= scheme + 1 || memcmp(text.data, "unix:/", scheme + 1) != 0 ||
	    text.size - scheme >= sizeof(((struct sockaddr_un *)NULL)->sun_path))
		return NULL;
	return (const char *)text.data + scheme;
}

bool address_is_number(const struct address *a)
{
	struct in6_addr v6;
	struct in_addr v4;

	return inet_pton(AF_INET, a->host, &v4) == 1 || strchr(a->host, ':') != NULL ||
	       inet_pton(AF_INET6, a->host, &v6) == 1;
}

bool address_is_loopback(const struct address *a)
{
	struct in6_addr v6;
	struct in_addr v4;

	if (strcasecmp(a->host, "localhost") == 0)
		return true;
	if (inet_pton(AF_INET, a->host, &v4) == 1)
		return ntohl(v4.s_addr) >> 24 == 127;
	return inet_pton(AF_INET6, a->host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

static unsigned long port_of(const struct address *a)
{
	return strtoul(a->port, NULL, 10);
}

const char *address_call_trouble(const struct address *a)
{
	struct in6_addr v6;
	struct in_addr v4;

	if ((inet_pton(AF_INET, a->host, &v4) == 1 && v4.s_addr == htonl(INADDR_ANY)) ||
	    (inet_pton(AF_INET6, a->host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6)) ||
	    port_of(a) == 0)
		return "one can listen there, but nobody can call it";
	return NULL;
}

bool address_equal(const struct address *a, const struct address *b)
{
	return strcasecmp(a->host, b->host) == 0 && port_of(a) == port_of(b);
}
