/* Selects the rows that an operator should see. */
#include "principals/table.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define SHORT_WARNING_S 86400

struct ranked {
	const struct principal_row *row;
	int64_t score;
};

/* The rows with the highest scores, in descending order. */
struct ranking {
	struct ranked *top;
	uint32_t max, count;
};

static void ranking_offer(struct ranking *k, const struct principal_row *r, int64_t score)
{
	uint32_t at;

	if (k->count < k->max)
		k->count++;
	else if (k->max == 0 || score <= k->top[k->max - 1].score)
		return;
	for (at = k->count - 1; at > 0 && k->top[at - 1].score < score; at--)
		k->top[at] = k->top[at - 1];
	k->top[at] = (struct ranked){r, score};
}

/* An expired certificate is not reported: its client is either retired, or counted as rejected. */
static bool is_expiring(const struct principal_row *r, const struct principals_query *q,
			int64_t now_unix_s)
{
	const int64_t until_unix_s = principal_certificate(r)->until_unix_s;
	const int64_t life_s = principal_certificate(r)->life_s;

	if (until_unix_s < now_unix_s || until_unix_s - now_unix_s >= q->warning_s)
		return false;
	/* Such a certificate would be reported from the start, and so would its successor. */
	if (life_s > 0 && life_s <= q->warning_s)
		return false;
	if (r->connected.until_unix_s != 0)
		return true;
	/* Short-lived certificates rotate between two runs of a job, unseen by the replica. */
	return q->is_master &&
	       (q->warning_s >= SHORT_WARNING_S || until_unix_s - r->seen_unix_s < q->warning_s);
}

static struct principal_summary summary_of(const struct principal_row *r,
					   const struct principals_query *q, int64_t now_unix_s)
{
	struct principal_summary s = {
		.certificate = *principal_certificate(r),
		.seen_unix_s = r->seen_unix_s,
		.requests = r->requests,
		.refusals = r->refusals,
		.recent_requests = (uint64_t)principal_recent_requests(r, now_unix_s),
		.is_expiring = is_expiring(r, q, now_unix_s),
		.is_refused = q->is_master && principal_is_refused(r, now_unix_s),
	};

	memcpy(s.name, r->name, sizeof(s.name));
	return s;
}

static bool is_repeated(const struct ranked *all, uint32_t at)
{
	for (uint32_t i = 0; i < at; i++)
		if (all[i].row == all[at].row)
			return true;
	return false;
}

struct principals_report *principals_report(struct principals *t, const struct principals_query *q)
{
	const uint32_t max = q->refused_max + q->expiring_max + q->busiest_max;
	struct principals_report *out = mem_zalloc(sizeof(*out) + max * sizeof(out->rows[0]));
	struct ranked *all = mem_zalloc((max + 1) * sizeof(*all));
	struct ranking refused = {all, q->refused_max, 0};
	struct ranking expiring = {refused.top + refused.max, q->expiring_max, 0};
	struct ranking busiest = {expiring.top + expiring.max, q->busiest_max, 0};
	struct ranking connected = {all + max, 1, 0};

	pthread_mutex_lock(&t->mutex);
	for (uint32_t set = 0; set < SETS; set++) {
		for (uint32_t i = 0; i < t->used[set]; i++) {
			const struct principal_row *r = &t->rows[set][i];

			out->tracked++;
			if (q->is_master && principal_is_refused(r, t->now_unix_s)) {
				out->refused++;
				ranking_offer(&refused, r, (int64_t)r->refusals);
			}
			if (is_expiring(r, q, t->now_unix_s)) {
				out->expiring++;
				ranking_offer(&expiring, r,
					      -principal_certificate(r)->until_unix_s);
			}
			if (r->connected.until_unix_s != 0)
				ranking_offer(&connected, r, -r->connected.until_unix_s);
			ranking_offer(&busiest, r, principal_recent_requests(r, t->now_unix_s));
		}
	}
	for (uint32_t i = 0; i < max; i++)
		if (all[i].row != NULL && !is_repeated(all, i))
			out->rows[out->count++] = summary_of(all[i].row, q, t->now_unix_s);
	if (all[max].row != NULL)
		out->first_connected = summary_of(all[max].row, q, t->now_unix_s);
	out->evictions = t->evictions;
	pthread_mutex_unlock(&t->mutex);
	free(all);
	return out;
}
