#include "driver/searches.h"

#include "driver/driver.h"

#include "base/check.h"
#include "base/table.h"
#include "session/shared_search.h"

struct search_entry {
	uint64_t key;
	struct shared_search search;
	UT_hash_handle hh;
};

void searches_join(struct search_entry **table, struct chubby *cell, uint64_t key)
{
	struct search_entry *e;

	searches_leave(table, cell);
	HASH_FIND(hh, *table, &key, sizeof(key), e);
	if (e == NULL) {
		e = mem_zalloc(sizeof(*e));
		e->key = key;
		HASH_ADD(hh, *table, key, sizeof(e->key), e);
	}
	cell->member.search = e;
	session_share_search(cell->session, &e->search);
}

void searches_leave(struct search_entry **table, struct chubby *cell)
{
	struct search_entry *e = cell->member.search;

	if (e == NULL)
		return;
	cell->member.search = NULL;
	session_share_search(cell->session, NULL);
	if (e->search.members > 0)
		return;
	HASH_DEL(*table, e);
	free(e);
}
