/*
 * Decides which page is removed when the history exceeds its size.
 *
 * Each path counts for the share of the principal that held it last. The largest share loses its
 * oldest page. So a program that ends very many holds evicts its own history, and that of another
 * principal only while that one uses more.
 *
 * A hold with a long path or long texts takes up to ten times the usual room. Such holds are a
 * second share of their principal, since all clients of a cell without certificates are one.
 *
 * Each crowd of one-off names (history_crowds.c) is a further share, and competes only with other
 * crowds. The paths that have left a principal's crowds are one more ordinary share.
 *
 * The retained holds of a principal (history_series.c) are a share that competes only with those of
 * other principals.
 *
 * All of this is derived from the pages, and is not stored.
 */
#include "cell/history.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

#define USUAL_HOLD_MAX_BYTES 384

struct history_share {
	RB_ENTRY(history_share) by_name;
	RB_ENTRY(history_share) by_size;
	struct bytes principal; /* follows in the same memory */
	bool has_long_holds, is_retained;
	uint32_t crowd;
	uint64_t size_bytes;
	struct share_path_tree paths; /* by the age of their first pages */
};

static int compare_names(const struct history_share *a, const struct history_share *b)
{
	if (a->is_retained != b->is_retained)
		return a->is_retained ? 1 : -1;
	if (a->crowd != b->crowd)
		return a->crowd < b->crowd ? -1 : 1;
	if (a->has_long_holds != b->has_long_holds)
		return a->has_long_holds ? 1 : -1;
	return bytes_compare(a->principal, b->principal);
}

static int compare_sizes(const struct history_share *a, const struct history_share *b)
{
	if (a->size_bytes != b->size_bytes)
		return a->size_bytes < b->size_bytes ? -1 : 1;
	return compare_names(a, b);
}

static int compare_ages(const struct path_history *a, const struct path_history *b)
{
	return a->counted.oldest < b->counted.oldest ? -1 : a->counted.oldest > b->counted.oldest;
}

RB_PROTOTYPE(share_name_tree, history_share, by_name, compare_names)
RB_PROTOTYPE(share_size_tree, history_share, by_size, compare_sizes)
RB_PROTOTYPE(share_path_tree, path_history, in_share, compare_ages)
RB_GENERATE(share_name_tree, history_share, by_name, compare_names)
RB_GENERATE(share_size_tree, history_share, by_size, compare_sizes)
RB_GENERATE(share_path_tree, path_history, in_share, compare_ages)

static struct share_size_tree *rivals_of(struct history *h, const struct history_share *s)
{
	if (s->is_retained)
		return &h->retained_by_size;
	return s->crowd >= CROWD_FIRST ? &h->crowds_by_size : &h->shares_by_size;
}

static struct history_share *share_ensure(struct history *h, struct history_share *key)
{
	struct history_share *s = RB_FIND(share_name_tree, &h->shares, key);

	if (s != NULL)
		return s;
	s = mem_zalloc(sizeof(*s) + key->principal.size);
	if (key->principal.size > 0)
		memcpy(s + 1, key->principal.data, key->principal.size);
	s->principal = (struct bytes){(const uint8_t *)(s + 1), key->principal.size};
	s->has_long_holds = key->has_long_holds;
	s->is_retained = key->is_retained;
	s->crowd = key->crowd;
	RB_INSERT(share_name_tree, &h->shares, s);
	RB_INSERT(share_size_tree, rivals_of(h, s), s);
	return s;
}

/* Lets the path count for that size. A share without a size is freed. */
static void count_size(struct history *h, struct path_history *of, uint64_t size_bytes)
{
	struct history_share *s = of->counted.share;

	RB_REMOVE(share_size_tree, rivals_of(h, s), s);
	s->size_bytes += size_bytes - of->counted.size_bytes;
	if (s->is_retained)
		h->retained_size_bytes += size_bytes - of->counted.size_bytes;
	else if (s->crowd >= CROWD_FIRST)
		h->crowds_size_bytes += size_bytes - of->counted.size_bytes;
	of->counted.size_bytes = size_bytes;
	if (s->size_bytes > 0) {
		RB_INSERT(share_size_tree, rivals_of(h, s), s);
		return;
	}
	RB_REMOVE(share_name_tree, &h->shares, s);
	free(s);
}

void share_leave(struct history *h, struct path_history *of)
{
	if (of->counted.share == NULL)
		return;
	RB_REMOVE(share_path_tree, &of->counted.share->paths, of);
	count_size(h, of, 0);
	of->counted.share = NULL;
}

void share_update(struct history *h, struct path_history *of)
{
	struct share_path_tree *paths = &of->counted.share->paths;
	const uint64_t oldest = TAILQ_FIRST(&of->pages)->last.number;

	if (oldest != of->counted.oldest) {
		RB_REMOVE(share_path_tree, paths, of);
		of->counted.oldest = oldest;
		RB_INSERT(share_path_tree, paths, of);
	}
	count_size(h, of, of->size_bytes);
}

void share_assign(struct history *h, struct path_history *of, const struct past_hold *last)
{
	const size_t size = of->path.size + last->principal.size + last->host.size +
			    last->command.size + last->owner.size;
	struct history_share key = {.principal = last->principal,
				    .crowd = TAILQ_LAST(&of->pages, page_list)->page.crowd,
				    .is_retained = of->series != SERIES_RECENT,
				    .has_long_holds = size > USUAL_HOLD_MAX_BYTES};

	if (of->counted.share == NULL || compare_names(of->counted.share, &key) != 0) {
		share_leave(h, of);
		of->counted.share = share_ensure(h, &key);
		of->counted.oldest = TAILQ_FIRST(&of->pages)->last.number;
		RB_INSERT(share_path_tree, &of->counted.share->paths, of);
	}
	share_update(h, of);
}

struct page_entry *largest_share_oldest_page(struct share_size_tree *shares)
{
	struct history_share *largest = RB_MAX(share_size_tree, shares);

	CHECK(largest != NULL);
	return TAILQ_FIRST(&RB_MIN(share_path_tree, &largest->paths)->pages);
}
