/*
 * uthash, with the allocation of this project: without memory the process stops with a sentence
 * (base/check.h). By itself uthash would call exit() without one.
 */
#ifndef CHUBBY_BASE_TABLE_H
#define CHUBBY_BASE_TABLE_H

#include "base/check.h"

#include <uthash.h>

/* The macros of uthash use this name where they are expanded. */
#undef uthash_malloc
#define uthash_malloc(size_bytes) mem_alloc(size_bytes)

/* Every session and every connection has tables, most of them with one entry. They begin small,
 * and double when ten entries share a bucket. */
#undef HASH_INITIAL_NUM_BUCKETS
#undef HASH_INITIAL_NUM_BUCKETS_LOG2
#define HASH_INITIAL_NUM_BUCKETS 4U
#define HASH_INITIAL_NUM_BUCKETS_LOG2 2U

/* A table moves all its entries when it doubles, which takes too long for a large one. So it takes
 * its final size early. The macros of uthash call this after they have doubled it. */
#undef uthash_expand_fyi
#define uthash_expand_fyi(table) table_doubled(table)
void table_doubled(UT_hash_table *t);

#endif
