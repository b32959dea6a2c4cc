/*
 * Counts how long operations took, in buckets whose bounds are 1, 2, 5, 10, 20, 50… times a
 * smallest one. Adding costs a few nanoseconds. Threads that share a histogram must lock it.
 */
#ifndef CHUBBY_BASE_HISTOGRAM_H
#define CHUBBY_BASE_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_BOUNDS 16

struct histogram {
	int64_t least_ns;                      /* the first bound; set it before anything else */
	uint64_t counts[HISTOGRAM_BOUNDS + 1]; /* the last: beyond all bounds */
	int64_t sum_ns;
};

static inline int64_t histogram_bound_ns(const struct histogram *h, int i)
{
	static const int64_t times[HISTOGRAM_BOUNDS] = {1,     2,     5,     10,    20,   50,
							100,   200,   500,   1000,  2000, 5000,
							10000, 20000, 50000, 100000};

	return h->least_ns * times[i];
}

static inline void histogram_add(struct histogram *h, int64_t took_ns)
{
	int i = 0;

	while (i < HISTOGRAM_BOUNDS && took_ns > histogram_bound_ns(h, i))
		i++;
	h->counts[i]++;
	h->sum_ns += took_ns > 0 ? took_ns : 0;
}

#endif
