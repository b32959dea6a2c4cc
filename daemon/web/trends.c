#include "web/trends.h"

#include <inttypes.h>

#include "base/formats/json.h"

static struct trend_latency latency_between(const struct histogram *from,
					    const struct histogram *to)
{
	const int64_t sum_ns = to->sum_ns - from->sum_ns;
	struct trend_latency l = {.p99_ns = sum_ns}; /* no sample exceeds the sum */
	uint64_t within = 0;

	for (int i = 0; i <= HISTOGRAM_BOUNDS; i++) {
		if (to->counts[i] < from->counts[i])
			return (struct trend_latency){0}; /* the histogram was reset */
		l.count += to->counts[i] - from->counts[i];
	}
	if (l.count == 0)
		return l;
	l.mean_ns = sum_ns / (int64_t)l.count;
	for (int i = 0; i < HISTOGRAM_BOUNDS; i++) {
		within += to->counts[i] - from->counts[i];
		if (100 * within >= 99 * l.count)
			l.p99_ns = time_earlier(l.p99_ns, histogram_bound_ns(to, i));
	}
	return l;
}

void trends_observe(struct trends *t, const struct web_snapshot *s)
{
	const struct trend_totals *last = &t->last;

	if (last->at_ns != 0 && s->published_ns - last->at_ns < TRENDS_INTERVAL_NS)
		return;
	if (last->at_ns != 0 && s->requests >= last->requests &&
	    s->applied_entries >= last->entries)
		t->points[t->count++ % TRENDS_POINTS] = (struct trend_point){
			.began_ns = last->at_ns,
			.ended_ns = s->published_ns,
			.requests = s->requests - last->requests,
			.entries = s->applied_entries - last->entries,
			.commit = latency_between(&last->commit, &s->times.commit),
			.log_sync = latency_between(&last->log_sync, &s->times.log_sync),
		};
	t->last = (struct trend_totals){s->published_ns, s->requests, s->applied_entries,
					s->times.commit, s->times.log_sync};
}

static bool add_latency(struct buffer *b, const char *name, const struct trend_latency *l)
{
	if (l->count == 0)
		return json_add(b, ",\"%s\":null", name);
	return json_add(b, ",\"%s\":{\"mean_us\":%" PRId64 ",\"p99_us\":%" PRId64 "}", name,
			l->mean_ns / NS_PER_US, l->p99_ns / NS_PER_US);
}

bool trends_add_json(const struct trends *t, int64_t now_ns, struct buffer *b)
{
	const uint64_t first = t->count > TRENDS_POINTS ? t->count - TRENDS_POINTS : 0;
	bool fits = json_add(b, "[");

	for (uint64_t i = first; fits && i < t->count; i++) {
		const struct trend_point *p = &t->points[i % TRENDS_POINTS];

		fits = json_add(b,
				"%s{\"age_ms\":%" PRId64 ",\"length_ms\":%" PRId64
				",\"requests\":%" PRIu64 ",\"entries\":%" PRIu64,
				i > first ? "," : "", (now_ns - p->ended_ns) / NS_PER_MS,
				(p->ended_ns - p->began_ns) / NS_PER_MS, p->requests, p->entries) &&
		       add_latency(b, "commit", &p->commit) &&
		       add_latency(b, "log_sync", &p->log_sync) && json_add(b, "}");
	}
	return fits && json_add(b, "]");
}
