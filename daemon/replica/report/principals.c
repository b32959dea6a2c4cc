/* Reads the table of principals, and decides who may see their names. */
#include "replica/replica_internal.h"

/* The refused, the expiring and the busiest principals each get a third of the names. */
#define NAMED_MAX (WEB_PRINCIPALS_MAX / 3)
#define STATUS_REFUSED_MAX 46

static struct principals_report *report_of(const struct replica *r, struct principals_query q)
{
	const struct master *master = engine_master(r->engine);
	struct principals_report *report;

	q.warning_s = r->config->client_expiry_warning_s;
	q.is_master = master != NULL && master_serving(master);
	report = principals_report(net_principals(r->net), &q);
	for (uint32_t i = 0; master != NULL && i < report->count; i++)
		report->rows[i].sessions = master_sessions_of(master,
							      bytes_of_text(report->rows[i].name));
	return report;
}

void replica_publish_principals(const struct replica *r, struct web_principals *ret_principals)
{
	const bool are_named = web_is_authenticated(r->web) || r->config->web_principals;
	const uint32_t max = are_named ? NAMED_MAX : 0;
	struct principals_report *report = report_of(r,
						     (struct principals_query){.refused_max = max,
									       .expiring_max = max,
									       .busiest_max = max});

	ret_principals->tracked = report->tracked;
	ret_principals->refused = report->refused;
	ret_principals->expiring = report->expiring;
	ret_principals->evictions = report->evictions;
	ret_principals->first_connected = report->first_connected;
	ret_principals->count = report->count;
	memcpy(ret_principals->rows, report->rows, report->count * sizeof(report->rows[0]));
	free(report);
}

struct principals_report *replica_status_principals(const struct replica *r, bool may_look,
						    struct wire_principal rows[WIRE_PRINCIPALS_MAX],
						    struct reply *reply)
{
	const struct principals_query q = {
		.refused_max = STATUS_REFUSED_MAX,
		.expiring_max = WIRE_PRINCIPALS_MAX - STATUS_REFUSED_MAX - NAMED_MAX,
		.busiest_max = NAMED_MAX,
	};
	struct principals_report *report = report_of(r, q);
	const struct principal_summary *first = &report->first_connected;

	reply->status.expiring_client = (struct wire_expiring_client){
		.principal = bytes_of_text(first->name),
		.host = bytes_of_text(first->certificate.host),
		.until_unix_s = first->certificate.until_unix_s,
		.is_due = first->is_expiring,
	};
	if (!may_look)
		return report;
	for (uint32_t i = 0; i < report->count; i++) {
		const struct principal_summary *s = &report->rows[i];

		rows[i] = (struct wire_principal){
			.name = bytes_of_text(s->name),
			.host = bytes_of_text(s->certificate.host),
			.seen_unix_s = s->seen_unix_s,
			.until_unix_s = s->certificate.until_unix_s,
			.requests = s->requests,
			.recent_requests = s->recent_requests,
			.refusals = s->refusals,
			.sessions = s->sessions,
			.is_expiring = s->is_expiring,
			.is_refused = s->is_refused,
		};
	}
	reply->status.principals = rows;
	reply->status.principal_count = report->count;
	reply->status.principals_refused = report->refused;
	reply->status.principals_expiring = report->expiring;
	return report;
}
