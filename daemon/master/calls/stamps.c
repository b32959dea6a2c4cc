#include "master/calls/stamps.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"

#define NS_PER_COUNT 1000
#define PAUSE_SLACK_NS (100 * NS_PER_MS)

/* Two claims with the same key share a record, which can cause a needless refusal, or let a waiter
 * join the queue again as if its position had expired. */
struct claim_stamp_record {
	uint64_t key, count;
	uint64_t barrier; /* Only extensions were accepted after this count. */
	uint64_t turn;    /* Only extensions and repeated claims were accepted after this one. */
	struct stream_id stream;
	uint64_t paused_until : 60; /* the count until which no extension is accepted */
	bool pauses_claims : 1;     /* Neither is a claim. */
	bool is_claimed : 1;        /* No release has followed the latest claim. */
	unsigned fate : 2;          /* an enum claim_fate */
};

/* The oldest record is replaced, so its count is at least that of every forgotten one. */
struct claim_stamp_set {
	struct claim_stamp_record ways[CLAIM_STAMP_WAYS];
};

uint64_t claim_stamp_key(const struct claim_change *claim)
{
	const struct bytes parts[] = {claim->path, claim->principal, claim->realm, claim->id};
	uint64_t key = 0;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		key = XXH3_64bits_withSeed(parts[i].data, parts[i].size, key);
	return key;
}

/* Returns the record of that key, or else the oldest one in its set. */
static struct claim_stamp_record *record_for(const struct claim_stamps *s, uint64_t key)
{
	struct claim_stamp_record *ways = s->sets[key % CLAIM_STAMP_SETS].ways, *oldest = ways;

	for (int i = 0; i < CLAIM_STAMP_WAYS; i++) {
		if (ways[i].key == key)
			return &ways[i];
		if (ways[i].count < oldest->count)
			oldest = &ways[i];
	}
	return oldest;
}

static struct claim_stamp_record *record_find(const struct claim_stamps *s, uint64_t key)
{
	struct claim_stamp_record *r = s->sets != NULL ? record_for(s, key) : NULL;

	return r != NULL && r->key == key ? r : NULL;
}

static struct claim_stamp_record *record_of(const struct claim_stamps *s,
					    const struct claim_change *claim)
{
	return record_find(s, claim_stamp_key(claim));
}

void claim_stamps_reset(struct claim_stamps *s, struct epoch epoch)
{
	free(s->sets);
	*s = (struct claim_stamps){.epoch = epoch};
}

void claim_stamps_advance(struct claim_stamps *s, int64_t now_ns)
{
	if (now_ns / NS_PER_COUNT > (int64_t)s->count)
		s->count = (uint64_t)(now_ns / NS_PER_COUNT);
}

struct wire_stamp claim_stamp_now(const struct claim_stamps *s)
{
	return (struct wire_stamp){.present = true, .epoch = s->epoch, .count = s->count};
}

bool claim_stamp_is_current(const struct claim_stamps *s, const struct claim_change *claim,
			    struct stream_id stream, struct wire_stamp stamp)
{
	const uint64_t key = claim_stamp_key(claim);
	const struct claim_stamp_record *r = s->sets != NULL ? record_for(s, key) : NULL;

	if (!stamp.present)
		return true;
	if (r != NULL && r->key == key && stream.n != 0 && r->stream.n == stream.n)
		return true;
	if (stamp.epoch.n != s->epoch.n || stamp.count > s->count)
		return false;
	return r == NULL || stamp.count >= r->count;
}

static bool is_recent(const struct claim_stamps *s, struct wire_stamp stamp, uint64_t since)
{
	return stamp.epoch.n == s->epoch.n && stamp.count >= since && stamp.count <= s->count &&
	       s->count - stamp.count < CLAIM_STAMP_RECENT_NS / NS_PER_COUNT;
}

bool claim_stamp_trails_extensions(const struct claim_stamps *s, const struct claim_change *claim,
				   struct wire_stamp stamp)
{
	const struct claim_stamp_record *r = record_of(s, claim);

	return r != NULL && is_recent(s, stamp, r->barrier);
}

/* The age of the stamp is at least its sender's round-trip time. */
void claim_renewals_pause(struct claim_stamps *s, enum entry_kind kind,
			  const struct claim_change *claim, struct wire_stamp stamp,
			  int64_t limit_ns)
{
	struct claim_stamp_record *r = record_of(s, claim);
	const bool is_release = kind == ENTRY_UNCLAIM;
	int64_t age_ns, pause_ns;

	if (r == NULL || !is_recent(s, stamp, is_release ? r->turn : r->barrier) ||
	    claim_renewals_are_paused(s, is_release ? ENTRY_CLAIM : ENTRY_EXTEND, claim))
		return;
	age_ns = (int64_t)(s->count - stamp.count) * NS_PER_COUNT;
	pause_ns = time_earlier(age_ns + age_ns / 2 + PAUSE_SLACK_NS, limit_ns);
	if (pause_ns <= 0)
		return;
	r->paused_until = s->count + (uint64_t)pause_ns / NS_PER_COUNT;
	r->pauses_claims = is_release;
}

bool claim_renewals_are_paused(const struct claim_stamps *s, enum entry_kind kind,
			       const struct claim_change *claim)
{
	const struct claim_stamp_record *r = record_of(s, claim);

	return r != NULL && r->paused_until > s->count &&
	       (kind == ENTRY_EXTEND || r->pauses_claims);
}

bool claim_stamp_is_latest(const struct claim_stamps *s, const struct claim_change *claim,
			   struct wire_stamp stamp)
{
	const struct claim_stamp_record *r = record_of(s, claim);

	return r != NULL && stamp.epoch.n == s->epoch.n && stamp.count == r->count;
}

void claim_stamps_note(struct claim_stamps *s, enum entry_kind kind,
		       const struct claim_change *claim, struct stream_id stream)
{
	const uint64_t key = claim_stamp_key(claim);
	struct claim_stamp_record *r;

	if (s->sets == NULL)
		s->sets = mem_zalloc(CLAIM_STAMP_SETS * sizeof(s->sets[0]));
	r = record_for(s, key);
	/* A forgotten request may have been a release. */
	if (r->key != key)
		*r = (struct claim_stamp_record){.key = key, .barrier = r->count, .turn = r->count};
	r->count = ++s->count;
	r->stream = stream;
	r->paused_until = 0;
	if (kind == ENTRY_EXTEND)
		return;
	r->barrier = r->count;
	if (kind == ENTRY_UNCLAIM || !r->is_claimed)
		r->turn = r->count;
	r->is_claimed = kind == ENTRY_CLAIM;
}

void claim_fate_note(struct claim_stamps *s, uint64_t key, enum claim_fate fate)
{
	struct claim_stamp_record *r = record_find(s, key);

	if (r != NULL && (fate != CLAIM_FATE_DELETED || r->fate == CLAIM_FATE_QUEUED))
		r->fate = fate & 3;
}

enum claim_fate claim_fate(const struct claim_stamps *s, uint64_t key)
{
	const struct claim_stamp_record *r = record_find(s, key);

	return r != NULL ? (enum claim_fate)r->fate : CLAIM_FATE_UNKNOWN;
}
