/*
 * An explicit-state model of the stamps that make late requests about a claim harmless.
 *
 * One job claims and releases a lock in turn, always with the same id. It may move to a new
 * connection at any time, and send its request again or give it up for the next one. The copies on
 * its earlier connections still arrive. The master may be replaced, and may forget the claim's
 * record. Whenever the job has no open call, the lock must be as the job left it.
 *
 * Workers renew the claim at any time, by extending it or by repeating its request, and the job may
 * extend it too. Extensions must not starve any request, and repeated claims no release. A late
 * extension must never reach a later claim.
 *
 * The model has no time: every stamp counts as recent. A pause of the renewals only refuses
 * requests, so for safety it may end at any moment, and for progress it lasts long enough.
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
static int passes = 1;   /* An extension passes the extensions that have overtaken it. */
static int alone = 1;    /* A claim or a release does not pass them. */
static int yields = 1;   /* Instead, extensions pause until it has been sent again. */
static int repeats = 1;  /* Repeated claims pause for a release. */
static int turns = 1;    /* A stamp that only repeated claims have overtaken begins a pause. */
static int bars = 1;     /* No stamp passes a claim or a release. */
static int inherits = 1; /* A new record takes the forgotten requests for claims or releases. */

static const struct search_option options[] = {
	{"compares", &compares, 1},
	{"bound", &bound, 1},
	{"floors", &floors, 1},
	{"early", &early, 1},
	{"streams", &streams, 1},
	{"passes", &passes, 1},
	{"alone", &alone, 1},
	{"yields", &yields, 1},
	{"bars", &bars, 1},
	{"inherits", &inherits, 1},
	{"repeats", &repeats, 1},
	{"turns", &turns, 1},
	{NULL, NULL, 0},
};

enum { STREAMS = 3, STEPS = 3, EPOCHS = 2, LOG = 2, COUNTS = 6 };
enum { NONE, CLAIM, RELEASE, EXTEND };

struct stamp {
	uint8_t epoch, count;
};

struct request {
	uint8_t kind, stream;
	uint8_t is_overtaken; /* A claim or a release was accepted after it was sent. */
	struct stamp stamp;
};

struct state {
	uint8_t is_held;
	struct stamp now;                     /* of the master */
	uint8_t record, record_stream, floor; /* The stream counts from 1; 0: there is no record. */
	uint8_t barrier;                      /* the count of the latest claim or release */
	uint8_t has_worker_renewed;
	struct request log[LOG], sent[STREAMS];
	/* The remaining fields belong to the job. */
	uint8_t step, kind, believes_held, has_call, is_sent, stream;
	struct stamp known;
};

static void visit(const struct state *s, const char *action, int stream)
{
	search_visit(s, "%s on stream %d", action, stream);
	if (!s->has_call && s->is_held != s->believes_held)
		search_violation(s->is_held ? "a released claim returns" : "a claim ends early");
}

static void job_sends(struct state s)
{
	static const char *const actions[] = {NULL, "a claim is sent", "a release is sent",
					      "an extension is sent"};

	s.is_sent = true;
	s.sent[s.stream] = (struct request){.kind = s.kind, .stream = s.stream, .stamp = s.known};
	visit(&s, actions[s.kind], s.stream);
}

static void job_begins(struct state s, uint8_t kind)
{
	s.stream += s.has_call; /* The sender abandons its open call. */
	s.step++;
	s.kind = kind;
	s.has_call = true;
	job_sends(s);
}

static void job_moves(struct state s)
{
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
	s->believes_held = s->is_held;
}

static bool is_current(const struct state *s, const struct request *r)
{
	if (s->record_stream != 0 && (s->record_stream == r->stream + 1 || !streams))
		return true;
	if (bound && r->stamp.epoch != s->now.epoch)
		return false;
	if (passes && s->record_stream != 0 && (r->stamp.count >= s->barrier || !bars) &&
	    (r->kind == EXTEND || !alone))
		return true;
	return !compares || r->stamp.count >= (s->record_stream != 0 ? s->record : s->floor);
}

static void record(struct state *s, int stream, int kind)
{
	if (s->record_stream == 0 && inherits)
		s->barrier = s->floor;
	s->record = ++s->now.count;
	s->record_stream = (uint8_t)(stream + 1);
	if (kind == EXTEND)
		return;
	s->barrier = s->record;
	for (int i = 0; i < STREAMS; i++)
		s->sent[i].is_overtaken = s->sent[i].kind == EXTEND;
}

/* A repeated claim changes only the record, because the worker's job already holds the lock. */
static void worker_renews(struct state s, int kind)
{
	s.has_worker_renewed = true;
	record(&s, STREAMS, kind);
	visit(&s, "a worker's renewal is accepted", STREAMS);
}

/* Workers renew before every attempt, unless they are paused. The first claim after a release is no
 * renewal, and the first overtaken attempt begins the pause, so the third attempt must succeed. An
 * extension among extensions needs no pause. */
static void progress_check(struct state s, struct request again, int renewal)
{
	const int attempts = again.kind == EXTEND && renewal == EXTEND ? 1 : 3;
	bool is_paused = false;
	uint8_t turn = s.barrier;

	for (int i = 0; i < attempts; i++) {
		again.stamp = s.now;
		if (!is_paused || !(renewal == EXTEND ? yields : repeats)) {
			record(&s, STREAMS, renewal);
			turn = renewal == CLAIM && (i == 0 || !turns) ? s.record : turn;
		}
		if (is_current(&s, &again))
			return;
		is_paused = is_paused || again.stamp.count >= turn;
	}
	search_violation("renewals starve a request");
}

static void request_arrives(struct state s, int stream)
{
	const struct request r = s.sent[stream];

	s.sent[stream] = (struct request){0};
	if (!is_current(&s, &r)) {
		answer(&s, stream, false);
		visit(&s, "a request is refused", stream);
		progress_check(s, r, EXTEND);
		if (r.kind == RELEASE)
			progress_check(s, r, CLAIM);
		return;
	}
	s.log[s.log[0].kind != NONE] = (struct request){.kind = r.kind, .stream = r.stream};
	if (early)
		record(&s, stream, r.kind);
	visit(&s, "a request is accepted", stream);
	if (r.is_overtaken)
		search_violation("a late extension reaches a later claim");
}

static void entry_applies(struct state s)
{
	const struct request r = s.log[0];

	s.log[0] = s.log[1];
	s.log[1] = (struct request){0};
	if (r.kind != EXTEND)
		s.is_held = r.kind == CLAIM;
	if (!early)
		record(&s, r.stream, r.kind);
	answer(&s, r.stream, true);
	visit(&s, "a request is applied", r.stream);
}

static void master_forgets(struct state s)
{
	s.floor = floors ? s.record : 0;
	s.record = s.record_stream = s.barrier = 0;
	visit(&s, "the record is forgotten, with the job", s.stream);
}

/* Entries of the former master that are not applied yet are void. */
static void master_changes(struct state s)
{
	for (int i = 0; i < LOG; i++)
		s.is_sent &= s.log[i].kind == NONE || s.log[i].stream != s.stream;
	memset(s.log, 0, sizeof(s.log));
	s.now = (struct stamp){.epoch = (uint8_t)(s.now.epoch + 1)};
	s.record = s.record_stream = s.floor = s.barrier = 0;
	visit(&s, "the master changes, with the job", s.stream);
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->has_call && !s->is_sent)
		job_sends(*s);
	if (s->step < STEPS && s->stream + s->has_call < STREAMS) {
		job_begins(*s, s->kind == CLAIM || s->kind == EXTEND ? RELEASE : CLAIM);
		job_begins(*s, EXTEND);
	}
	if (s->stream + 1 < STREAMS)
		job_moves(*s);
	if (!s->has_worker_renewed)
		worker_renews(*s, EXTEND);
	if (!s->has_worker_renewed && s->is_held && !s->has_call)
		worker_renews(*s, CLAIM);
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
