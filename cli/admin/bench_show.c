/* Prints the result of a measurement: percentiles of all samples, as a table or as JSON. */
#include "admin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* ---- samples -------------------------------------------------------------------------------- */

static void samples_reserve(struct samples *s, size_t capacity)
{
	uint32_t *us = mem_alloc(capacity * sizeof(*us));

	if (s->count > 0)
		memcpy(us, s->us, s->count * sizeof(*us));
	free(s->us);
	s->us = us;
	s->capacity = capacity;
}

bool samples_add(struct samples *s, int64_t ns)
{
	int64_t us = ns / 1000;

	if (s->count == SAMPLES_MAX)
		return false;
	if (s->count == s->capacity)
		samples_reserve(s, s->capacity == 0 ? 1024 : s->capacity * 2);
	s->us[s->count++] = us < 0 ? 0 : us > UINT32_MAX ? UINT32_MAX : (uint32_t)us;
	return true;
}

void samples_release(struct samples *s)
{
	free(s->us);
	*s = (struct samples){0};
}

void samples_move(struct samples *s, struct samples *from)
{
	if (from->count > 0) {
		samples_reserve(s, s->count + from->count);
		memcpy(s->us + s->count, from->us, from->count * sizeof(*s->us));
		s->count += from->count;
	}
	samples_release(from);
}

static int us_compare(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

void samples_sort(struct samples *s)
{
	if (s->count > 0)
		qsort(s->us, s->count, sizeof(*s->us), us_compare);
}

uint32_t samples_percentile(const struct samples *s, double percent)
{
	double rank = percent / 100 * (double)s->count;
	size_t i = (size_t)rank;

	if (s->count == 0)
		return 0;
	/* Take the nearest rank: of 100 samples the 99th for 99 %, which has the index 98. */
	if ((double)i < rank)
		i++;
	i = i > s->count ? s->count : i;
	return s->us[i > 0 ? i - 1 : 0];
}

/* ---- showing -------------------------------------------------------------------------------- */

static double rate_of(const struct measure *m)
{
	return m->elapsed_ns > 0 ? (double)m->count * NS_PER_S / (double)m->elapsed_ns : 0;
}

static double ms_of(const struct samples *s, double percent)
{
	return samples_percentile(s, percent) / 1000.0;
}

static void add_samples(json_t *j, const char *name, const struct samples *s)
{
	json_object_set_new(j, name,
			    json_pack("{s:I, s:f, s:f, s:f}", "count", (json_int_t)s->count,
				      "p50_ms", ms_of(s, 50), "p99_ms", ms_of(s, 99), "longest_ms",
				      ms_of(s, 100)));
}

static json_t *json_of_measure(const struct measure *m)
{
	json_t *j = json_pack("{s:s, s:s, s:I, s:I, s:f, s:f}", "name", m->name, "unit", m->unit,
			      "clients", (json_int_t)m->clients, "count", (json_int_t)m->count,
			      "elapsed_ms", (double)m->elapsed_ns / NS_PER_MS, "per_second",
			      rate_of(m));

	add_samples(j, m->first_name, &m->first);
	if (m->second_name != NULL)
		add_samples(j, m->second_name, &m->second);
	return j;
}

static const struct column columns[] = {
	{"", 26, false, 0},      {"clients", 7, true, 0}, {"rate", 18, true, 1},
	{"", 9, false, 1},       {"p50 ms", 9, true, 0},  {"p99 ms", 9, true, 0},
	{"longest", 9, true, 0}, {"samples", 9, true, 0},
};

static void print_samples(FILE *f, const char *name, const struct samples *s)
{
	fprintf(f, "\t%s\t%.2f\t%.2f\t%.2f\t%zu\n", name, ms_of(s, 50), ms_of(s, 99), ms_of(s, 100),
		s->count);
}

static void print_measure(FILE *f, const struct measure *m)
{
	fprintf(f, "%s\t%" PRIu64 "\t%.0f %s/s", m->title, m->clients, rate_of(m), m->unit);
	print_samples(f, m->first_name, &m->first);
	if (m->second_name != NULL) {
		fputs("\t\t", f);
		print_samples(f, m->second_name, &m->second);
	}
}

int bench_show(const struct cli *c, const char *cell, uint64_t seconds, uint64_t clients,
	       const struct measure m[], size_t count)
{
	struct table table;
	json_t *parts;

	if (!c->json) {
		table_begin(&table, columns, sizeof(columns) / sizeof(columns[0]));
		for (size_t i = 0; i < count; i++)
			print_measure(table.rows, &m[i]);
		table_end(&table);
		return 0;
	}
	parts = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(parts, json_of_measure(&m[i]));
	return print_json(json_pack("{s:s, s:I, s:I, s:o}", "cell", cell, "seconds",
				    (json_int_t)seconds, "clients", (json_int_t)clients, "parts",
				    parts));
}
