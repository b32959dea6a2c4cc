/*
 * An explicit-state model of the stamps that make late requests about a claim harmless.
 *
 * One job claims and releases a lock in turn, always with the same id. It may move to a new
 * connection at any time, and send its request again or give it up for the next one. The copies on
 * its earlier connections still arrive. The master may be replaced, and may forget the claim's
 * record. Whenever the job has no open call, the lock must be as the job left it.
 *
 * usage: claim_stamps [NAME=NUMBER...], names as in the table `options`. Exit status 1: a
 * violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

static int compares = 1; /* The master refuses a stamp that is older than the claim's record. */
static int bound = 1;    /* A stamp is valid only in its epoch. */
static int floors = 1;   /* A forgotten record leaves a lower bound for stamps. */
static int early = 1;    /* The record is written when the request is accepted, not applied. */
static int streams = 1;  /* Only the stream of the latest accepted request needs no new stamp. */

static const struct search_option options[] = {
	{"compares", &compares, 1}, {"bound", &bound, 1},     {"floors", &floors, 1},
	{"early", &early, 1},       {"streams", &streams, 1}, {NULL, NULL, 0},
};

enum { STREAMS = 3, STEPS = 3, EPOCHS = 2, LOG = 2, COUNTS = 6 };
enum { NONE, CLAIM, RELEASE };

struct stamp {
	uint8_t epoch, count;
};

struct request {
	uint8_t kind, stream;
	struct stamp stamp;
};

struct state {
	uint8_t is_held;
	struct stamp now;                     /* of the master */
	uint8_t record, record_stream, floor; /* The stream counts from 1; 0: there is no record. */
	struct request log[LOG], sent[STREAMS];
	/* The remaining fields belong to the job. Its odd steps are claims. */
	uint8_t step, has_call, is_sent, stream;
	struct stamp known;
};

static void visit(const struct state *s, const char *action, int stream)
{
	search_visit(s, "%s on stream %d", action, stream);
	if (!s->has_call && s->is_held != s->step % 2)
		search_violation(s->is_held ? "a released claim returns" : "a claim ends early");
}

static void job_sends(struct state s)
{
	s.step += !s.has_call;
	s.has_call = s.is_sent = true;
	s.sent[s.stream] = (struct request){s.step % 2 ? CLAIM : RELEASE, s.stream, s.known};
	visit(&s, s.step % 2 ? "a claim is sent" : "a release is sent", s.stream);
}

static void job_moves(struct state s, bool gives_up)
{
	s.step += gives_up;
	s.is_sent = false;
	visit(&s, "the job continues", ++s.stream);
}

static void answer(struct state *s, int stream, bool is_final)
{
	if (stream != s->stream)
		return;
	s->known = s->now;
	s->is_sent = false;
	s->has_call = !is_final;
}

static bool is_current(const struct state *s, const struct request *r)
{
	if (s->record_stream != 0 && (s->record_stream == r->stream + 1 || !streams))
		return true;
	if (bound && r->stamp.epoch != s->now.epoch)
		return false;
	return !compares || r->stamp.count >= (s->record_stream != 0 ? s->record : s->floor);
}

static void record(struct state *s, int stream)
{
	s->record = ++s->now.count;
	s->record_stream = (uint8_t)(stream + 1);
}

static void request_arrives(struct state s, int stream)
{
	const struct request r = s.sent[stream];

	s.sent[stream] = (struct request){0};
	if (!is_current(&s, &r)) {
		answer(&s, stream, false);
		visit(&s, "a request is refused", stream);
		return;
	}
	s.log[s.log[0].kind != NONE] = (struct request){.kind = r.kind, .stream = r.stream};
	if (early)
		record(&s, stream);
	visit(&s, "a request is accepted", stream);
}

static void entry_applies(struct state s)
{
	const struct request r = s.log[0];

	s.log[0] = s.log[1];
	s.log[1] = (struct request){0};
	s.is_held = r.kind == CLAIM;
	if (!early)
		record(&s, r.stream);
	answer(&s, r.stream, true);
	visit(&s, "a request is applied", r.stream);
}

static void master_forgets(struct state s)
{
	s.floor = floors ? s.record : 0;
	s.record = s.record_stream = 0;
	visit(&s, "the record is forgotten, with the job", s.stream);
}

/* Entries of the former master that are not applied yet are void. */
static void master_changes(struct state s)
{
	for (int i = 0; i < LOG; i++)
		s.is_sent &= s.log[i].kind == NONE || s.log[i].stream != s.stream;
	memset(s.log, 0, sizeof(s.log));
	s.now = (struct stamp){.epoch = (uint8_t)(s.now.epoch + 1)};
	s.record = s.record_stream = s.floor = 0;
	visit(&s, "the master changes, with the job", s.stream);
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->has_call ? !s->is_sent : s->step < STEPS)
		job_sends(*s);
	if (s->stream + 1 < STREAMS)
		job_moves(*s, false);
	if (s->stream + 1 < STREAMS && s->has_call && s->step < STEPS)
		job_moves(*s, true);
	for (int i = 0; i < STREAMS; i++) {
		if (s->sent[i].kind != NONE && s->log[LOG - 1].kind == NONE &&
		    s->now.count < COUNTS)
			request_arrives(*s, i);
	}
	if (s->log[0].kind != NONE)
		entry_applies(*s);
	if (s->record_stream != 0)
		master_forgets(*s);
	if (s->now.epoch + 1 < EPOCHS)
		master_changes(*s);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
