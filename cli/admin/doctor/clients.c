/* chubby doctor: finds the connected client whose certificate expires first. */
#include "admin/admin.h"
#include "base/check.h"
#include "doctor.h"

const char doctor_clients_advice[] =
	"renew it with `chubby pki renew`; this note remains until the client reconnects (see "
	"ChubbyClientCertificateExpires in docs/alerts.md)";

/* Replicas may have different thresholds, so a client that is due comes first. */
static bool is_more_urgent(const struct wire_expiring_client *c,
			   const struct wire_expiring_client *other)
{
	return c->is_due != other->is_due ? c->is_due : c->until_unix_s < other->until_unix_s;
}

char *doctor_expiring_client(const struct asked *asked, uint32_t count, bool *ret_is_due)
{
	const struct wire_expiring_client *first = NULL;
	char until[32];

	for (uint32_t i = 0; i < count; i++) {
		const struct wire_expiring_client *c = &asked[i].reply.status.expiring_client;

		/* The time comes from another process, and must not overflow below. */
		if (asked[i].answered && c->until_unix_s > 0 &&
		    c->until_unix_s < INT64_MAX / 1000 &&
		    (first == NULL || is_more_urgent(c, first)))
			first = c;
	}
	if (first == NULL)
		return NULL;
	time_format(first->until_unix_s * 1000, until, sizeof(until));
	*ret_is_due = first->is_due;
	return mem_format("the first certificate of a connected client expires %s: %.*s at %.*s",
			  until, (int)first->principal.size, (const char *)first->principal.data,
			  (int)first->host.size, (const char *)first->host.data);
}
