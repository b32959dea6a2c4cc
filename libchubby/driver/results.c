/*
 * Turns answers into the results of chubby.h, and frees those. The library thread collects the
 * pages of a listing, and the cache makes results from its copies.
 */
#include "driver/call.h"

#include <string.h>

#include "base/check.h"

#define READ_DIR_MAX_ENTRIES ((size_t)10000000)
/* A lock has at most this many holders and waiters. A list that changes all the time ends here. */
#define CONTENDERS_MAX ((size_t)200000)

void stat_from_wire(const struct wire_stat *w, struct chubby_stat *ret_stat)
{
	*ret_stat = (struct chubby_stat){
		.kind = w->znode                         ? CHUBBY_ZNODE
			: w->kind == WIRE_NODE_DIRECTORY ? CHUBBY_DIR
							 : CHUBBY_FILE,
		.ephemeral = w->ephemeral,
		.instance = w->instance,
		.contents_generation = w->contents_generation,
		.lock_generation = w->lock_generation,
		.acl_generation = w->acl_generation,
		.checksum = w->checksum,
		.size_bytes = w->size_bytes,
		.child_count = w->child_count,
		.lock_mode = (enum chubby_mode)w->lock_mode,
		.lock_holders = w->holder_count,
		.lock_waiters = w->waiter_count,
		.created_unix_ms = w->created_unix_ms,
		.modified_unix_ms = w->modified_unix_ms,
	};
}

void stat_forget_lock(struct chubby_stat *stat)
{
	stat->lock_generation = 0;
	stat->lock_mode = CHUBBY_FREE;
	stat->lock_holders = stat->lock_waiters = 0;
}

void chubby_contents_free(struct chubby_contents *contents)
{
	free(contents->data);
	*contents = (struct chubby_contents){0};
}

bool read_dir_take(struct chubby_call *call)
{
	const struct reply *r = &call->reply;
	struct chubby_dir *dir = &call->dir;
	size_t count = dir->count + r->read_dir.count;

	dir->entries = mem_realloc_array(dir->entries, count, sizeof(*dir->entries));
	for (uint32_t i = 0; i < r->read_dir.count; i++) {
		struct chubby_dir_entry *e = &dir->entries[dir->count++];

		e->name = bytes_to_text(r->read_dir.entries[i].name);
		stat_from_wire(&r->read_dir.entries[i].stat, &e->stat);
	}
	/* A request with a limit wants one page. */
	if (!r->read_dir.more || r->read_dir.count == 0 || call->request.read_dir.limit != 0 ||
	    count >= READ_DIR_MAX_ENTRIES)
		return false;
	call->request.read_dir.after = bytes_of_text(dir->entries[count - 1].name);
	return true;
}

void chubby_dir_free(struct chubby_dir *dir)
{
	for (size_t i = 0; i < dir->count; i++)
		free((void *)(uintptr_t)dir->entries[i].name);
	free(dir->entries);
	*dir = (struct chubby_dir){0};
}

static const char *text_put(char **at, struct bytes text)
{
	char *copy = *at;

	if (text.size > 0)
		memcpy(copy, text.data, text.size);
	*at += text.size + 1;
	return copy;
}

struct listed_contender {
	struct chubby_contender visible; /* first, so that both have the same address */
	int64_t claim_left_ms;
};

int64_t chubby_contender_claim_left_ms(const struct chubby_contender *contender)
{
	return ((const struct listed_contender *)contender)->claim_left_ms;
}

/* Makes a contender with its texts in one block. */
static struct chubby_contender *contender_new(const struct wire_lock_party *p)
{
	struct listed_contender *l = mem_zalloc(sizeof(*l) + p->owner.size + p->principal.size +
						p->host.size + p->command.size + 4);
	struct chubby_contender *c = &l->visible;
	char *at = (char *)(l + 1);

	c->owner = text_put(&at, p->owner);
	c->principal = text_put(&at, p->principal);
	c->host = text_put(&at, p->host);
	c->command = text_put(&at, p->command);
	c->session = p->session.n;
	c->token = p->fencing_token;
	c->since_unix_ms = p->since_unix_ms;
	c->pid = p->pid;
	l->claim_left_ms = p->claim ? p->claim_left_ns / NS_PER_MS : -1;
	c->mode = (enum chubby_mode)p->mode;
	return c;
}

bool contenders_take(struct chubby_call *call)
{
	const struct reply *r = &call->reply;
	struct chubby_contenders *list = &call->contenders;
	const struct bytes next = r->contenders.next;

	list->items = mem_realloc_array(list->items, list->count + r->contenders.count,
					sizeof(struct chubby_contender *));
	for (uint32_t i = 0; i < r->contenders.count; i++)
		list->items[list->count++] = contender_new(&r->contenders.parties[i]);
	if (next.size == 0 || r->contenders.count == 0 || list->count >= CONTENDERS_MAX)
		return false;
	arena_release(&call->arguments);
	arena_init(&call->arguments, CALL_ARGUMENTS_MAX_BYTES);
	CHECK(arena_copy(&call->arguments, next, &call->request.contenders.after));
	return true;
}

void chubby_contenders_free(struct chubby_contenders *contenders)
{
	for (size_t i = 0; i < contenders->count; i++)
		free(contenders->items[i]);
	free(contenders->items);
	*contenders = (struct chubby_contenders){0};
}
