/*
 * lookups: the questions that pages have asked, and the answers of the replica's loop.
 *
 * An answer keeps its row for LOOKUP_KEPT_NS, and serves everybody who asks meanwhile. So the loop
 * makes at most LOOKUPS_MAX answers in that time, however often pages ask. The caller locks.
 */
#ifndef CHUBBY_WEB_LOOKUPS_H
#define CHUBBY_WEB_LOOKUPS_H

#include "base/bytes.h"
#include "base/time.h"
#include "web/web.h"

#define LOOKUPS_MAX 64
#define LOOKUP_KEPT_NS (2 * NS_PER_S)

struct lookup {
	enum { LOOKUP_FREE, LOOKUP_ASKED, LOOKUP_ANSWERED } state;
	struct web_question question; /* its texts are in the next two fields */
	uint8_t subject[WEB_ARGUMENT_MAX_BYTES], after[WEB_ARGUMENT_MAX_BYTES];
	int64_t at_ns; /* when it got its state */
	bool good;     /* otherwise the text is a refusal */
	struct buffer text;
};

/* All zero is empty. */
struct lookups {
	struct lookup rows[LOOKUPS_MAX];
};

/* Returns the row of the question, which may be new. NULL: all rows are in use. */
const struct lookup *lookups_ask(struct lookups *l, const struct web_question *q, int64_t now_ns);
/* Returns the oldest row without an answer; NULL: none. It stays as it is until it is answered. */
struct lookup *lookups_next(struct lookups *l);
/* The buffer passes to the row. */
void lookup_answer(struct lookup *row, bool good, struct buffer text, int64_t now_ns);
void lookups_release(struct lookups *l);

#endif
