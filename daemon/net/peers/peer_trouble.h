/*
 * peer_trouble: why a peer cannot be reached, for the log. Attempts go round the addresses of the
 * peer again and again; people want to read the reason once.
 *
 * A failure that is soon over is not written. One that lasts is written again after growing pauses,
 * for people who see only the end of the log; another reason is written soon.
 */
#ifndef CHUBBY_NET_PEER_TROUBLE_H
#define CHUBBY_NET_PEER_TROUBLE_H

#include <stdbool.h>
#include <stdint.h>

#include "support/log_limit.h"

#define PEER_TROUBLE_BYTES 256
/* The time after which another reason may be written. */
#define PEER_TROUBLE_CHANGE_NS (5 * NS_PER_S)

struct peer_trouble {
	int64_t least_ns; /* a failure must last this long to be written */
	bool failing;
	int64_t since_ns; /* the first failure in a row */
	struct log_pause pause;
	char round[PEER_TROUBLE_BYTES];   /* why each address of this round failed */
	char written[PEER_TROUBLE_BYTES]; /* empty: nothing was */
};

/* Returns those words of gRPC's status which say why a channel failed. `in_time`: the attempt ended
 * before its time had run out. */
const char *peer_trouble_reason(const char *status_text, bool in_time);
void peer_trouble_init(struct peer_trouble *t, int64_t least_ns);
/* Adds the reason why an address failed; `where` may be empty. */
void peer_trouble_add(struct peer_trouble *t, const char *why, const char *where);
/* Ends a round, in which each address had its turn. True: t->written is to be written now. */
bool peer_trouble_round(struct peer_trouble *t, int64_t now_ns);
/* The peer is reached, or another line reports the failure. */
void peer_trouble_end(struct peer_trouble *t);

#endif
