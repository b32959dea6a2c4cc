#include "master/master_internal.h"
#include "wire/path.h"

static void hit(struct limit_hits *hits, enum limit_kind kind, uint32_t max, struct bytes client)
{
	struct limit_hit *h = &hits->of[kind];

	hits->any = true;
	if (h->count++ > 0)
		return;
	h->max = max;
	client = text_shown(client, sizeof(h->client) - 1);
	if (client.size > 0)
		memcpy(h->client, client.data, client.size);
	h->client[client.size] = '\0';
}

void hit_by_request(struct limit_hits *hits, enum limit_kind kind, uint32_t max,
		    const struct request *r)
{
	hit(hits, kind, max, r->principal.size > 0 ? r->principal : r->from);
}

void hit_by_client(struct limit_hits *hits, enum limit_kind kind, uint32_t max,
		   const struct quota *q)
{
	hit(hits, kind, max, q != NULL ? (struct bytes){q->name, q->name_size} : BYTES_NONE);
}

struct limit_hits *master_limit_hits(struct master *m)
{
	return &m->limit_hits;
}
