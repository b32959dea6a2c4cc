#include "base/os/service.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define ANSWER_MAX_BYTES 65535
#define SRV_FIXED_BYTES 6 /* priority, weight and port */
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

struct targets {
	uint32_t count;
	char addresses[SERVICE_SERVERS_MAX][SERVICE_ADDRESS_BYTES];
};

static unsigned number_at(struct bytes b, size_t at)
{
	return (unsigned)b.data[at] << 8 | b.data[at + 1];
}

/* Reads the name at *at, and moves behind it. False: it is malformed, or fewer than `more` bytes
 * follow it. */
static bool name_read(struct bytes b, size_t *at, size_t more, char ret_name[NS_MAXDNAME])
{
	const int size = *at < b.size ? dn_expand(b.data, b.data + b.size, b.data + *at, ret_name,
						  NS_MAXDNAME)
				      : -1;

	if (size < 0 || *at + (size_t)size + more > b.size)
		return false;
	*at += (size_t)size;
	return true;
}

static enum service_result target_add(struct targets *t, struct bytes b, size_t at, size_t end)
{
	size_t name_at = at + SRV_FIXED_BYTES;
	char host[NS_MAXDNAME];

	if (!name_read(b, &name_at, 0, host) || name_at != end)
		return SERVICE_UNANSWERED;
	/* The root says that the service is not offered. */
	if (host[0] == '\0' || strcmp(host, ".") == 0)
		return SERVICE_FOUND;
	if (host[strspn(host, HOST_CHARACTERS)] != '\0' || strlen(host) >= ADDRESS_HOST_MAX_BYTES ||
	    number_at(b, at + 4) == 0)
		return SERVICE_BAD_HOST;
	if (t->count == SERVICE_SERVERS_MAX)
		return SERVICE_TOO_MANY;
	snprintf(t->addresses[t->count++], SERVICE_ADDRESS_BYTES, "%.255s:%hu", host,
		 (unsigned short)number_at(b, at + 4));
	return SERVICE_FOUND;
}

static enum service_result targets_read(struct targets *t, struct bytes b)
{
	enum service_result result = SERVICE_FOUND;
	char name[NS_MAXDNAME];
	size_t at = NS_HFIXEDSZ;

	/* A truncated answer could lack servers. */
	if (b.size < NS_HFIXEDSZ || (b.data[2] & 2) != 0)
		return SERVICE_UNANSWERED;
	if ((b.data[3] & 15) != ns_r_noerror)
		return (b.data[3] & 15) == ns_r_nxdomain ? SERVICE_UNKNOWN : SERVICE_UNANSWERED;
	for (unsigned left = number_at(b, 4); left > 0; left--, at += NS_QFIXEDSZ) {
		if (!name_read(b, &at, NS_QFIXEDSZ, name))
			return SERVICE_UNANSWERED;
	}
	for (unsigned left = number_at(b, 6); left > 0 && result == SERVICE_FOUND; left--) {
		size_t end;

		if (!name_read(b, &at, NS_RRFIXEDSZ, name))
			return SERVICE_UNANSWERED;
		end = at + NS_RRFIXEDSZ + number_at(b, at + 8);
		if (end > b.size)
			return SERVICE_UNANSWERED;
		/* Other records are aliases that led here. */
		if (number_at(b, at) == ns_t_srv)
			result = target_add(t, b, at + NS_RRFIXEDSZ, end);
		at = end;
	}
	return result == SERVICE_FOUND && t->count == 0 ? SERVICE_UNKNOWN : result;
}

static int address_compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

void service_parse(struct bytes answer, struct service_found *ret_found)
{
	struct targets t = {.count = 0};
	size_t used = 0;

	*ret_found = (struct service_found){.result = targets_read(&t, answer)};
	/* DNS servers change the order with each answer. */
	qsort(t.addresses, t.count, sizeof(t.addresses[0]), address_compare);
	for (uint32_t i = 0; i < t.count && ret_found->result == SERVICE_FOUND; i++)
		used += (size_t)snprintf(ret_found->servers + used,
					 sizeof(ret_found->servers) - used, "%s%s",
					 i > 0 ? "," : "", t.addresses[i]);
}

void service_ask(const char *name, struct service_found *ret_found)
{
	uint8_t *answer = mem_alloc(ANSWER_MAX_BYTES);
	const int size = res_query(name, ns_c_in, ns_t_srv, answer, ANSWER_MAX_BYTES);

	*ret_found = (struct service_found){.result = SERVICE_UNANSWERED};
	if (size >= 0 && size <= ANSWER_MAX_BYTES)
		service_parse((struct bytes){answer, (size_t)size}, ret_found);
	else if (size < 0 && (h_errno == HOST_NOT_FOUND || h_errno == NO_DATA))
		ret_found->result = SERVICE_UNKNOWN;
	free(answer);
}
