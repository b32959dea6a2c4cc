/* chubby doctor: reports the principals that are refused, are expiring, or cause the load. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/admin.h"
#include "base/check.h"
#include "doctor.h"

#define BUSIEST_MAX 3
#define TIME_BYTES 32
#define TEXT_OF(b) (int)(b).size, (b).size > 0 ? (const char *)(b).data : ""

static const char refused_advice[] =
	"check its ACLs, its quota, and the limits in the master's log (see ChubbyClientRefused in "
	"docs/alerts.md)";

/* Adds one replica's row to those of the other replicas. Returns the new number of rows. */
static uint32_t merge(struct wire_principal *all, uint32_t count, const struct wire_principal *p)
{
	struct wire_principal *sum = all;

	while (sum < all + count && !bytes_equal(sum->name, p->name))
		sum++;
	if (sum == all + count) {
		*sum = *p;
		return count + 1;
	}
	if (p->is_expiring && (!sum->is_expiring || p->until_unix_s < sum->until_unix_s)) {
		sum->is_expiring = true;
		sum->until_unix_s = p->until_unix_s;
		sum->host = p->host;
	}
	if (p->seen_unix_s > sum->seen_unix_s)
		sum->seen_unix_s = p->seen_unix_s;
	sum->is_refused |= p->is_refused;
	sum->sessions += p->sessions;
	sum->refusals += p->refusals;
	sum->recent_requests += p->recent_requests;
	return count;
}

/* The time comes from another process, and must not overflow. */
static const char *time_text(int64_t unix_s, char text[TIME_BYTES])
{
	time_format(unix_s > 0 && unix_s < INT64_MAX / 1000 ? unix_s * 1000 : 0, text, TIME_BYTES);
	return text;
}

static int busiest_first(const void *left, const void *right)
{
	const struct wire_principal *a = left, *b = right;

	if (a->recent_requests == b->recent_requests)
		return bytes_compare(a->name, b->name);
	return a->recent_requests > b->recent_requests ? -1 : 1;
}

static void report_problems(const struct wire_principal *p, doctor_reporter *report, void *context)
{
	char seen[TIME_BYTES], until[TIME_BYTES];

	if (p->is_refused)
		report(context, "refusals", refused_advice,
		       mem_format("%.*s is persistently refused: %" PRIu64
				  " requests so far; last seen %s",
				  TEXT_OF(p->name), p->refusals, time_text(p->seen_unix_s, seen)));
	if (p->is_expiring)
		report(context, "expiry", doctor_clients_advice,
		       mem_format("the certificate of %.*s at %.*s expires %s; last seen %s",
				  TEXT_OF(p->name), TEXT_OF(p->host),
				  time_text(p->until_unix_s, until),
				  time_text(p->seen_unix_s, seen)));
}

static void report_unlisted(const struct reply *r, doctor_reporter *report, void *context)
{
	int64_t refused = r->status.principals_refused, expiring = r->status.principals_expiring;

	for (uint32_t i = 0; i < r->status.principal_count; i++) {
		refused -= r->status.principals[i].is_refused;
		expiring -= r->status.principals[i].is_expiring;
	}
	if (refused > 0)
		report(context, "refusals", refused_advice,
		       mem_format("replica %" PRIu32 " refuses %" PRId64 " more principals",
				  r->status.replica.n, refused));
	if (expiring > 0)
		report(context, "expiry", doctor_clients_advice,
		       mem_format("replica %" PRIu32 " knows %" PRId64
				  " more expiring certificates",
				  r->status.replica.n, expiring));
}

void doctor_principals(const struct asked *asked, uint32_t count, doctor_reporter *report,
		       void *context)
{
	struct wire_principal *all = mem_zalloc(sizeof(*all) * WIRE_PRINCIPALS_MAX * count);
	uint32_t merged = 0;

	for (const struct asked *a = asked; a < asked + count; a++) {
		/* A replica may have answered at two addresses. */
		if (!a->answered || status_answer_of(asked, count, a->reply.status.replica) != a)
			continue;
		for (uint32_t i = 0; i < a->reply.status.principal_count; i++)
			merged = merge(all, merged, &a->reply.status.principals[i]);
	}
	for (uint32_t i = 0; i < merged; i++)
		report_problems(&all[i], report, context);
	for (uint32_t i = 0; i < count; i++)
		if (asked[i].answered)
			report_unlisted(&asked[i].reply, report, context);
	qsort(all, merged, sizeof(*all), busiest_first);
	for (uint32_t i = 0; i < merged && i < BUSIEST_MAX && all[i].recent_requests > 0; i++)
		report(context, "requests", NULL,
		       mem_format("%.*s: recent requests %" PRIu64 ", sessions %" PRIu32,
				  TEXT_OF(all[i].name), all[i].recent_requests, all[i].sessions));
	free(all);
}
