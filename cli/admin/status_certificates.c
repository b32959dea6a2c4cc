/* Tells from status replies whether the replicas could connect to each other again. A replica that
 * does not judge its certificates, such as one of 0.7.0, counts as good. */
#include <inttypes.h>
#include <string.h>

#include "admin.h"
#include "base/check.h"

/* An unknown list matches. */
static bool accepts(const struct asked *judge, const struct asked *peer)
{
	const struct bytes trusted = judge->reply.status.certificates.peer_authorities;
	const struct bytes issuers = peer->reply.status.certificates.peer_issuers;
	const size_t step = WIRE_AUTHORITY_ID_BYTES;

	for (size_t i = 0; i + step <= trusted.size; i += step) {
		for (size_t k = 0; k + step <= issuers.size; k += step) {
			if (memcmp(trusted.data + i, issuers.data + k, step) == 0)
				return true;
		}
	}
	return trusted.size == 0 || issuers.size == 0;
}

static bool is_member(const struct asked *a)
{
	return a->answered && !a->removed;
}

char *status_peer_fault_of(const struct asked asked[], uint32_t count, const struct asked *a)
{
	const struct bytes fault = a->reply.status.certificates.peer_fault;

	if (fault.size > 0)
		return mem_format("replica %" PRIu32 ": %.*s", a->reply.status.replica.n,
				  (int)fault.size, (const char *)fault.data);
	/* The comparison means nothing if it fails even for the replica's own CAs. */
	for (uint32_t i = 0; i < count && accepts(a, a); i++) {
		if (is_member(&asked[i]) && !accepts(&asked[i], a))
			return mem_format("replica %" PRIu32 " will refuse the peer certificate of "
					  "replica %" PRIu32 ": its tls-peer directory lacks that "
					  "certificate's CA in ca.crt",
					  asked[i].reply.status.replica.n,
					  a->reply.status.replica.n);
	}
	return NULL;
}

const char *status_distrust(const struct asked asked[], uint32_t count, struct bytes address)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!asked[i].answered && bytes_equal(bytes_of_text(asked[i].address), address) &&
		    operator_certificate_failed(asked[i].o, asked[i].server))
			return asked[i].error.message;
	}
	return NULL;
}

/* A renewal that is wrong for both ports keeps the tool from asking that replica. Its peers still
 * pass on its notice, which daemon/tls/health.c words. */
static char *relayed_fault(const struct asked asked[], uint32_t count, const struct reply *r)
{
	static const char begins[] = "other replicas will refuse this one";

	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];

		if (s->trouble.size >= strlen(begins) &&
		    memcmp(s->trouble.data, begins, strlen(begins)) == 0 &&
		    status_distrust(asked, count, s->address) != NULL)
			return mem_format("replica %" PRIu32 ": %.*s", s->id.n,
					  (int)s->trouble.size, (const char *)s->trouble.data);
	}
	return NULL;
}

char *status_peer_fault(const struct asked asked[], uint32_t count)
{
	char *fault = NULL;

	for (uint32_t i = 0; i < count && fault == NULL; i++) {
		if (is_member(&asked[i]))
			fault = status_peer_fault_of(asked, count, &asked[i]);
		if (fault == NULL && is_member(&asked[i]))
			fault = relayed_fault(asked, count, &asked[i].reply);
	}
	return fault;
}
