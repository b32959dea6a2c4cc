/* Records connections and requests, and evicts rows. */
#include "principals/table.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* A refusal adds 2 to the level, and a served request subtracts 1. The level therefore rises while
 * more than a third of the requests are refused, at any request rate. */
#define LEVEL_PER_REFUSAL 2
#define LEVEL_REFUSED 20
#define LEVEL_MAX 30
#define REFUSED_FOR_S 900
#define LEVEL_KEPT_S 7200
/* In a full set, only one in this many requests without a row pays for an eviction. */
#define MISSES_PER_EVICTION 17

_Static_assert(sizeof(struct principals) <= PRINCIPALS_MAX_BYTES, "the documented size");

struct principals *principals_new(int64_t now_unix_s)
{
	struct principals *t = mem_zalloc(sizeof(*t));

	pthread_mutex_init(&t->mutex, NULL);
	t->now_unix_s = now_unix_s;
	return t;
}

void principals_free(struct principals *t)
{
	if (t != NULL)
		pthread_mutex_destroy(&t->mutex);
	free(t);
}

void principals_tick(struct principals *t, int64_t now_unix_s)
{
	pthread_mutex_lock(&t->mutex);
	t->now_unix_s = now_unix_s;
	pthread_mutex_unlock(&t->mutex);
}

const struct principal_certificate *principal_certificate(const struct principal_row *r)
{
	return r->connected.until_unix_s != 0 ? &r->connected : &r->latest;
}

bool principal_is_refused(const struct principal_row *r, int64_t now_unix_s)
{
	return r->refusal_level >= LEVEL_REFUSED && now_unix_s - r->refused_unix_s < REFUSED_FOR_S;
}

int64_t principal_recent_requests(const struct principal_row *r, int64_t now_unix_s)
{
	if (r->minute == now_unix_s / 60)
		return (int64_t)r->in_minute + r->in_previous_minute;
	return r->minute + 1 == now_unix_s / 60 ? r->in_minute : 0;
}

/* ---- eviction ------------------------------------------------------------------------------- */

static int64_t urgency(const struct principal_certificate *c, int64_t now_unix_s)
{
	return c->until_unix_s >= now_unix_s ? INT64_MAX - c->until_unix_s : 0;
}

static int64_t connected_urgency(const struct principal_row *r, int64_t now_unix_s)
{
	return urgency(r->census.until_unix_s != 0 ? &r->census : &r->connected, now_unix_s);
}

static int64_t expiry_urgency(const struct principal_row *r, int64_t now_unix_s)
{
	return urgency(principal_certificate(r), now_unix_s);
}

static int64_t refusal_level(const struct principal_row *r, int64_t now_unix_s)
{
	return now_unix_s - r->refused_unix_s < LEVEL_KEPT_S ? r->refusal_level : 0;
}

static int64_t all_requests(const struct principal_row *r, int64_t now_unix_s)
{
	return (int64_t)r->requests;
}

/* Each criterion protects its own share of a set, so that a flood of one kind of principal cannot
 * displace the other kinds. The shares add up to less than SET_ROWS. */
static const struct {
	int64_t (*score)(const struct principal_row *r, int64_t now_unix_s);
	uint32_t rows;
} shares[] = {
	{refusal_level, 3},  {connected_urgency, 2},
	{expiry_urgency, 4}, {principal_recent_requests, 2},
	{all_requests, 2},
};

/* Returns the unprotected row with the highest score. */
static uint32_t highest(const int64_t scores[SET_ROWS], const bool is_protected[SET_ROWS])
{
	uint32_t best = 0;

	for (uint32_t i = 1; i < SET_ROWS; i++)
		if (!is_protected[i] && (is_protected[best] || scores[i] > scores[best]))
			best = i;
	return best;
}

/* Returns the least recently seen row that no share protects. */
static uint32_t victim(const struct principal_row rows[SET_ROWS], int64_t now_unix_s)
{
	bool is_protected[SET_ROWS] = {0};
	int64_t scores[SET_ROWS];

	for (size_t s = 0; s < sizeof(shares) / sizeof(shares[0]); s++) {
		for (uint32_t i = 0; i < SET_ROWS; i++)
			scores[i] = shares[s].score(&rows[i], now_unix_s);
		for (uint32_t n = 0; n < shares[s].rows; n++) {
			const uint32_t best = highest(scores, is_protected);

			is_protected[best] = scores[best] > 0;
		}
	}
	for (uint32_t i = 0; i < SET_ROWS; i++)
		scores[i] = -rows[i].seen_unix_s;
	return highest(scores, is_protected);
}

/* ---- recording ------------------------------------------------------------------------------ */

/* Finds or creates the row. Returns NULL if the name is invalid, or if there is no room. */
static struct principal_row *row_of(struct principals *t, struct bytes name, bool may_evict)
{
	const uint64_t hash = bytes_hash(name), set = hash % SETS;
	struct principal_row *rows = t->rows[set];
	uint32_t i;

	if (name.size == 0 || name.size >= PRINCIPAL_NAME_BYTES)
		return NULL;
	for (i = 0; i < t->used[set]; i++)
		if (t->hashes[set][i] == hash && bytes_equal(name, bytes_of_text(rows[i].name)))
			return &rows[i];
	if (i < SET_ROWS) {
		t->used[set]++;
	} else if (may_evict) {
		i = victim(rows, t->now_unix_s);
		t->evictions++;
	} else {
		return NULL;
	}
	t->hashes[set][i] = hash;
	rows[i] = (struct principal_row){.seen_unix_s = t->now_unix_s};
	memcpy(rows[i].name, name.data, name.size);
	return &rows[i];
}

static void keep_earlier(struct principal_certificate *c, struct bytes host,
			 struct principal_validity v)
{
	if (c->until_unix_s != 0 && c->until_unix_s <= v.until_unix_s)
		return;
	*c = (struct principal_certificate){.until_unix_s = v.until_unix_s, .life_s = v.life_s};
	memcpy(c->host, host.data, host.size < sizeof(c->host) ? host.size : sizeof(c->host) - 1);
}

void principals_connect(struct principals *t, struct bytes name, struct bytes host,
			struct principal_validity validity)
{
	struct principal_row *r;

	pthread_mutex_lock(&t->mutex);
	r = row_of(t, name, true);
	if (r != NULL) {
		r->seen_unix_s = t->now_unix_s;
		r->latest.until_unix_s = 0;
		keep_earlier(&r->latest, host, validity);
		keep_earlier(&r->connected, host, validity);
	}
	pthread_mutex_unlock(&t->mutex);
}

static bool expires_first_in_set(const struct principals *t, struct bytes name,
				 int64_t until_unix_s)
{
	const struct principal_row *rows = t->rows[bytes_hash(name) % SETS];

	for (uint32_t i = 0; i < SET_ROWS; i++)
		if (connected_urgency(&rows[i], t->now_unix_s) >= INT64_MAX - until_unix_s)
			return false;
	return true;
}

void principals_census_add(struct principals *t, struct bytes name, struct bytes host,
			   struct principal_validity validity)
{
	const int64_t until_unix_s = validity.until_unix_s;
	struct principal_row *r;

	pthread_mutex_lock(&t->mutex);
	/* An idle connection keeps its expired identity, although its client may have a new one. */
	if (until_unix_s >= t->now_unix_s) {
		r = row_of(t, name, false);
		if (r == NULL && expires_first_in_set(t, name, until_unix_s))
			r = row_of(t, name, true);
		if (r != NULL)
			keep_earlier(&r->census, host, validity);
	}
	pthread_mutex_unlock(&t->mutex);
}

void principals_census_end(struct principals *t)
{
	pthread_mutex_lock(&t->mutex);
	for (uint32_t set = 0; set < SETS; set++) {
		for (uint32_t i = 0; i < t->used[set]; i++) {
			struct principal_row *r = &t->rows[set][i];

			r->connected = r->census;
			r->census.until_unix_s = 0;
			if (r->latest.until_unix_s == 0)
				r->latest = r->connected;
		}
	}
	pthread_mutex_unlock(&t->mutex);
}

static void row_count(struct principal_row *r, enum principal_outcome outcome, int64_t now_unix_s)
{
	const int64_t minute = now_unix_s / 60;

	if (r->minute != minute) {
		r->in_previous_minute = r->minute + 1 == minute ? r->in_minute : 0;
		r->in_minute = 0;
		r->minute = minute;
	}
	r->in_minute++;
	r->requests++;
	r->seen_unix_s = now_unix_s;
	if (outcome == PRINCIPAL_REFUSED) {
		const int64_t level = refusal_level(r, now_unix_s) + LEVEL_PER_REFUSAL;

		r->refusal_level = level < LEVEL_MAX ? (uint32_t)level : LEVEL_MAX;
		r->refused_unix_s = now_unix_s;
		r->refusals++;
	} else if (outcome == PRINCIPAL_SERVED && r->refusal_level > 0) {
		r->refusal_level--;
	}
}

void principals_count(struct principals *t, struct bytes name, enum principal_outcome outcome)
{
	struct principal_row *r;

	pthread_mutex_lock(&t->mutex);
	r = row_of(t, name, outcome == PRINCIPAL_REFUSED);
	if (r == NULL && ++t->misses % MISSES_PER_EVICTION == 0)
		r = row_of(t, name, true);
	if (r != NULL)
		row_count(r, outcome, t->now_unix_s);
	pthread_mutex_unlock(&t->mutex);
}
