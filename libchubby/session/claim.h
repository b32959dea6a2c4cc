/*
 * The calls Claim, Extend and Unclaim (docs/claims.md). They are idempotent and only use the
 * session's link, so they have no numbers and no order. Instead, each attempt carries the session's
 * latest stamp, by which the master refuses copies that arrive late.
 *
 * The first attempt of a Claim on each link asks for an immediate answer. It therefore counts
 * toward the calls in flight, and reveals a silent master as quickly as any other call. While the
 * claim is queued, the session repeats it as a held call, which keeps its place in the queue.
 */
#ifndef CHUBBY_SESSION_CLAIM_H
#define CHUBBY_SESSION_CLAIM_H

#include "session/calls.h"

bool call_is_about_claim(const struct call *c);
void claim_call_begin(struct session *s, struct call *c, const struct session_request *r);
/* Sets the hold time of the attempt that is about to be sent, and puts the call in its list. */
void claim_call_place(struct session *s, struct call *c);
/* Treats a held call whose answer is late like any other unanswered call. */
void claim_call_overdue(struct session *s, struct call *c);
/* Takes the stamp of any answer. Returns true if the call must be sent again with that stamp. */
bool claim_call_stamped(struct session *s, struct call *c, const struct reply *r);
void claim_call_answered(struct session *s, struct call *c, const struct reply *r);
/* Implements call_abandon() for a Claim. */
void claim_call_abandon(struct session *s, struct call *c, enum error e, const char *text);
/* Sends the background Unclaims again without stamps, because a closing session could not repeat
 * them. */
void claim_calls_flush(struct session *s);

#endif
