#include "base/table.h"

#include <stdlib.h>

/* A session has fewer open handles. */
#define LARGE_ENTRIES 12000u
/* These take 2 MiB, and suit a million entries. */
#define FINAL_BUCKETS_LOG2 17u
#define FINAL_BUCKETS (1u << FINAL_BUCKETS_LOG2)

void table_doubled(UT_hash_table *t)
{
	UT_hash_bucket *buckets;

	if (t->num_items < LARGE_ENTRIES)
		return;
	buckets = mem_zalloc(FINAL_BUCKETS * sizeof(*buckets));
	for (unsigned i = 0; i < t->num_buckets; i++) {
		for (UT_hash_handle *h = t->buckets[i].hh_head, *next; h != NULL; h = next) {
			UT_hash_bucket *to = &buckets[h->hashv & (FINAL_BUCKETS - 1)];

			next = h->hh_next;
			h->hh_prev = NULL;
			h->hh_next = to->hh_head;
			if (to->hh_head != NULL)
				to->hh_head->hh_prev = h;
			to->hh_head = h;
			to->count++;
		}
	}
	free(t->buckets);
	t->buckets = buckets;
	t->num_buckets = FINAL_BUCKETS;
	t->log2_num_buckets = FINAL_BUCKETS_LOG2;
	t->noexpand = 1;
}
