/*
 * An explicit-state model of watches (daemon/master/watch/watches.c, libchubby/session/watch.c):
 * every replica keeps the latest changes, a watch is a place in this list, and a client goes on by
 * naming the last revision that it knows.
 *
 * One session watches two files, and reads. Its link carries messages in order, as late as it
 * likes, and loses all of them when it breaks. A master that was replaced goes on pushing what it
 * has. The next master is the same replica, or another one, which may have just started. Every
 * state within the bounds is visited, breadth first. A violation is printed as one of the shortest
 * stories.
 *
 * usage: watch [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WATCHES = 2, CHANGES_MAX = 5, QUEUE_MAX = 3 };

static int changes = 3, failovers = 1;
static int breaks = 1; /* of the link, beside those that a failover causes */
static int reads = 1;
static int kept = 2; /* changes that a replica keeps */
/* The rule, and what goes wrong without one of its parts. */
static int applied = 1;  /* an event is made when its change is applied, not when it is proposed */
static int resume = 1;   /* on a new link to the same master the client names its revision */
static int failover = 1; /* so it does at a new master. 0: it begins anew; 2: and says so first */
static int full = 1;     /* a watch whose changes the list has dropped gets EVENT_LOST */
static int started = 1;  /* a replica knows that its list begins at its own start */
static int answered = 1; /* the revision of a push holds only for watches that were answered */
static int behind = 1;   /* and not for a watch that has begun behind it since */
static int until = 1;    /* a push names the revision of the watch that knows least */
static int epoch = 1;    /* a new epoch on the same link makes the client ask again */
static int before = 1;   /* events are pushed before an answer */
static int millions = 8;

static const struct {
	const char *name;
	int *value;
	int most;
} options[] = {
	{"changes", &changes, CHANGES_MAX},
	{"failovers", &failovers, 3},
	{"breaks", &breaks, 3},
	{"reads", &reads, 3},
	{"kept", &kept, CHANGES_MAX},
	{"applied", &applied, 1},
	{"resume", &resume, 1},
	{"failover", &failover, 2},
	{"full", &full, 1},
	{"started", &started, 1},
	{"answered", &answered, 1},
	{"behind", &behind, 1},
	{"until", &until, 1},
	{"epoch", &epoch, 1},
	{"before", &before, 1},
	{"millions", &millions, 400},
};

enum kind { WATCH = 1, READ, PUSH, EPOCH_CHANGED };
enum { UNASKED, ASKED, TOLD };
enum { FROM_NOW = UINT8_MAX };

/* Revisions count from 1. A KeepAlive's answer is a PUSH without events. */
struct message {
	uint8_t kind; /* 0: none */
	uint8_t watch, epoch, revision;
	uint8_t events; /* bits of revisions */
	uint8_t lost;   /* bits of watches */
	uint8_t more;
};

struct state {
	uint8_t head;         /* revision of the cell */
	uint8_t proposed;     /* 1: the next change is in the master's log, and not applied */
	uint8_t files;        /* bits of revisions: the change is of the second file */
	uint8_t epoch, start; /* of the master, and the revision at which its process began */
	/* The other end of the link. */
	uint8_t linked;
	uint8_t replaced, replaced_head, replaced_start;
	uint8_t watching[WATCHES], told[WATCHES];
	struct message up[QUEUE_MAX], down[QUEUE_MAX];
	/* The session. */
	uint8_t known_epoch, until;
	uint8_t state[WATCHES], after[WATCHES], told_epoch[WATCHES];
	/* The application: its last event, and up to where it knows all by events or by reading. */
	uint8_t last[WATCHES], knows[WATCHES];
	uint8_t breaks, reads;
};

struct step {
	struct state state;
	uint32_t from;
	uint8_t number;
	const char *text; /* with one %d, for the number */
};

static struct step *steps; /* in the order in which they were found */
static uint32_t *seen;     /* a hash table of their indexes, from 1 */
static uint32_t seen_size, step_count, current;
static const char *violation;

/* ---- the search ----------------------------------------------------------------------------- */

static uint32_t *place_of(const struct state *s)
{
	const uint8_t *bytes = (const uint8_t *)s;
	uint64_t h = 0;
	uint32_t at;

	for (size_t i = 0; i < sizeof(*s); i += sizeof(h)) {
		uint64_t word = 0;

		memcpy(&word, bytes + i, sizeof(*s) - i < sizeof(h) ? sizeof(*s) - i : sizeof(h));
		h = (h ^ word ^ h >> 29) * UINT64_C(0xff51afd7ed558ccd);
	}
	at = (uint32_t)(h >> 32) & (seen_size - 1);
	while (seen[at] != 0 && memcmp(&steps[seen[at] - 1].state, s, sizeof(*s)) != 0)
		at = (at + 1) & (seen_size - 1);
	return &seen[at];
}

static void tell_story(uint32_t last)
{
	const struct step *step = &steps[last];
	const char *number = last > 0 ? strstr(step->text, "%d") : NULL;

	if (last == 0)
		return;
	tell_story(step->from);
	if (number == NULL)
		printf("  %s\n", step->text);
	else
		printf("  %.*s%d%s\n", (int)(number - step->text), step->text, step->number,
		       number + 2);
}

static void visit(const struct state *s, const char *text, int number)
{
	uint32_t *place = place_of(s);

	if (*place != 0 && violation == NULL)
		return;
	if (step_count == (uint32_t)millions * 1000000) {
		fprintf(stderr, "more states than fit: raise millions\n");
		exit(2);
	}
	steps[step_count++] = (struct step){*s, current, (uint8_t)number, text};
	*place = step_count;
	if (violation == NULL)
		return;
	printf("VIOLATION: %s\n", violation);
	tell_story(step_count - 1);
	exit(1);
}

/* ---- the link ------------------------------------------------------------------------------- */

static bool has_room(const struct message *queue, int count)
{
	return queue[QUEUE_MAX - count].kind == 0;
}

static void send(struct message *queue, struct message m)
{
	int i = 0;

	while (i < QUEUE_MAX - 1 && queue[i].kind != 0)
		i++;
	if (queue[i].kind != 0)
		abort();
	queue[i] = m;
}

static struct message receive(struct message *queue)
{
	struct message m = queue[0];

	memmove(queue, queue + 1, (QUEUE_MAX - 1) * sizeof(m));
	queue[QUEUE_MAX - 1] = (struct message){0};
	return m;
}

/* ---- the application ------------------------------------------------------------------------ */

static int file_of(const struct state *s, int revision)
{
	return s->files >> revision & 1;
}

static void check_knows(const struct state *s, int w, int revision, const char *otherwise)
{
	for (int r = s->knows[w] + 1; r <= revision; r++) {
		if (file_of(s, r) == w)
			violation = otherwise;
	}
}

/* After EVENT_LOST the application reads. The worst moment for that is at once. */
static void reads_again(struct state *s, int w)
{
	s->knows[w] = s->head;
}

static void takes_events(struct state *s, const struct message *m)
{
	for (int r = 1; r <= changes; r++) {
		int w = file_of(s, r);

		if ((m->events >> r & 1) == 0)
			continue;
		check_knows(s, w, r - 1, "a change was passed over without a word");
		if (r > s->head)
			violation = "a read after an event would not show its change";
		if (r <= s->last[w])
			violation = "an event came twice, or late";
		s->last[w] = (uint8_t)r;
		if (s->knows[w] < r)
			s->knows[w] = (uint8_t)r;
	}
	for (int w = 0; w < WATCHES; w++) {
		if ((m->lost >> w & 1) != 0)
			reads_again(s, w);
	}
}

/* ---- the session ---------------------------------------------------------------------------- */

static void settle(struct state *s)
{
	for (int w = 0; w < WATCHES; w++) {
		if ((s->state[w] == TOLD || !answered) && s->after[w] < s->until)
			s->after[w] = s->until;
	}
	s->until = 0;
}

static void ask_all(struct state *s)
{
	settle(s);
	for (int w = 0; w < WATCHES; w++) {
		bool is_same = s->told_epoch[w] == s->known_epoch;
		bool names = is_same ? resume : failover == 1;

		if (!is_same && failover == 2)
			reads_again(s, w);
		s->state[w] = ASKED;
		send(s->up, (struct message){.kind = WATCH,
					     .watch = (uint8_t)w,
					     .epoch = s->known_epoch,
					     .revision = names ? s->after[w] : FROM_NOW});
	}
}

static void link_drop(struct state *s)
{
	settle(s);
	s->linked = s->replaced = s->replaced_head = s->replaced_start = 0;
	memset(s->watching, 0, sizeof(s->watching));
	memset(s->told, 0, sizeof(s->told));
	memset(s->state, 0, sizeof(s->state));
	memset(s->up, 0, sizeof(s->up));
	memset(s->down, 0, sizeof(s->down));
}

static void session_receives(const struct state *now)
{
	static const char *const texts[] = {
		[WATCH] = "the answer to a Watch arrives, with revision %d",
		[READ] = "the answer to a read arrives, with revision %d",
		[PUSH] = "a push arrives, with revision %d",
		[EPOCH_CHANGED] = "a refusal arrives that names the new epoch",
	};
	struct state s = *now;
	struct message m = receive(s.down);

	if (m.epoch > s.known_epoch) {
		if (!has_room(s.up, WATCHES))
			return;
		s.known_epoch = m.epoch;
		if (epoch)
			ask_all(&s);
	}
	takes_events(&s, &m);
	if (m.kind == PUSH && m.revision > s.until)
		s.until = m.revision;
	if (m.kind == WATCH) {
		if (m.more && behind)
			settle(&s);
		s.state[m.watch] = TOLD;
		s.after[m.watch] = m.revision;
		s.told_epoch[m.watch] = m.epoch;
	}
	for (int w = 0; w < WATCHES && m.kind == READ; w++)
		check_knows(&s, w, m.revision, "an answer overtook the event of a change");
	visit(&s, texts[m.kind], m.revision);
}

static void session_acts(const struct state *now)
{
	struct state s = *now;

	if (!now->linked) {
		s.linked = 1;
		s.known_epoch = s.epoch;
		ask_all(&s);
		visit(&s, "the session finds the master, and asks for its watches", 0);
		return;
	}
	if (now->down[0].kind != 0)
		session_receives(now);
	if (s.reads < reads && has_room(s.up, 1)) {
		s.reads++;
		send(s.up, (struct message){.kind = READ, .epoch = s.known_epoch});
		visit(&s, "the application reads", 0);
	}
	s = *now;
	if (s.replaced || s.breaks < breaks) {
		s.breaks += !s.replaced;
		link_drop(&s);
		visit(&s, "the link breaks", 0);
	}
}

/* ---- the master at the other end of the link ------------------------------------------------ */

static int newest(const struct state *s)
{
	return s->replaced ? s->replaced_head : s->head + (applied ? 0 : s->proposed);
}

/* Returns the revision above which the list has all changes. */
static int since(const struct state *s)
{
	int start = s->replaced ? s->replaced_start : s->start;

	return newest(s) - kept > start ? newest(s) - kept : start;
}

/* Adds what the watch is owed up to that revision. */
static void gather(struct state *s, int w, int revision, struct message *m)
{
	if (s->told[w] < since(s)) {
		bool says = s->told[w] < newest(s) - kept ? full : started;

		m->lost |= (uint8_t)(says << w);
		s->told[w] = (uint8_t)(says ? newest(s) : since(s));
	}
	for (; s->told[w] < revision; s->told[w]++) {
		if (file_of(s, s->told[w] + 1) == w)
			m->events |= (uint8_t)(1 << (s->told[w] + 1));
	}
}

/* Returns the revision up to which all watches are told; 0 if there is none. */
static int all_told(const struct state *s)
{
	int revision = -1;

	for (int w = 0; w < WATCHES; w++) {
		if (s->watching[w] && (revision < 0 || s->told[w] < revision))
			revision = s->told[w];
	}
	return revision < 0 ? 0 : revision;
}

static void push(struct state *s, int revision)
{
	struct message m = {.kind = PUSH};

	for (int w = 0; w < WATCHES; w++) {
		if (s->watching[w])
			gather(s, w, revision, &m);
	}
	m.revision = (uint8_t)(until ? all_told(s) : newest(s));
	if (m.events != 0 || m.lost != 0)
		send(s->down, m);
}

/* The answer to a Watch has one change at most: the others have to wait. */
static void watch_begins(struct state *s, const struct message *asked)
{
	struct message m = {.kind = WATCH, .watch = asked->watch, .epoch = s->epoch};
	int w = asked->watch;

	s->watching[w] = 1;
	s->told[w] = asked->revision < newest(s) ? asked->revision : (uint8_t)newest(s);
	gather(s, w, s->told[w] < newest(s) ? s->told[w] + 1 : newest(s), &m);
	m.revision = s->told[w];
	m.more = s->told[w] < newest(s);
	send(s->down, m);
}

static void master_receives(const struct state *now)
{
	struct state s = *now;
	struct message m = receive(s.up);

	if (!has_room(s.down, m.kind == READ ? 2 : 1))
		return;
	if (m.epoch != s.epoch) {
		send(s.down, (struct message){.kind = EPOCH_CHANGED, .epoch = s.epoch});
		visit(&s, "the master refuses a request of the former epoch", 0);
	} else if (m.kind == WATCH) {
		watch_begins(&s, &m);
		visit(&s, "the master begins the watch of file %d", m.watch);
	} else {
		if (before)
			push(&s, newest(&s));
		send(s.down, (struct message){.kind = READ, .revision = s.head});
		visit(&s, "the master answers the read", 0);
	}
}

static void master_acts(const struct state *now)
{
	bool owes = (now->watching[0] || now->watching[1]) && all_told(now) < newest(now);
	struct state s = *now;

	if (owes && has_room(s.down, 1)) {
		push(&s, all_told(&s) + 1);
		visit(&s, "the master tells up to revision %d", all_told(&s));
	}
	/* A master without a lease answers nothing. */
	if (now->replaced)
		return;
	if (now->up[0].kind != 0)
		master_receives(now);
	if (now->down[0].kind != 0)
		return;
	s = *now;
	send(s.down,
	     (struct message){.kind = PUSH, .epoch = s.epoch, .revision = (uint8_t)all_told(&s)});
	visit(&s, "the master answers a KeepAlive", 0);
	if (owes || now->up[0].kind != 0 || now->known_epoch != now->epoch)
		return;
	for (int w = 0; w < WATCHES; w++)
		check_knows(now, w, now->head, "all is quiet, and a change was never told");
	visit(now, "nothing more happens", 0);
}

/* ---- the cell ------------------------------------------------------------------------------- */

static void log_grows(const struct state *now)
{
	for (int w = 0; w < WATCHES && now->head < changes && !now->proposed; w++) {
		struct state s = *now;

		s.files = (uint8_t)((s.files & ~(2 << s.head)) | w << (s.head + 1));
		/* Nothing can tell a proposed change from none, unless events are made of it. */
		s.proposed = !applied;
		s.head += applied;
		visit(&s, applied ? "file %d is written" : "a change of file %d is proposed", w);
	}
	if (now->proposed) {
		struct state s = *now;

		s.proposed = 0;
		s.head++;
		visit(&s, "the change is applied as revision %d", s.head);
	}
}

static void master_changes(const struct state *now)
{
	struct state s = *now;

	s.epoch++;
	if (!s.replaced) {
		memset(s.watching, 0, sizeof(s.watching));
		memset(s.told, 0, sizeof(s.told));
		visit(&s, "the same replica is master again", 0);
	}
	s = *now;
	s.epoch++;
	if (s.linked && !s.replaced) {
		s.replaced_head = (uint8_t)newest(now);
		s.replaced_start = s.start;
		s.replaced = 1;
	}
	for (s.start = 0; s.start <= s.head; s.start++)
		visit(&s, "another replica is master, which started at revision %d", s.start);
}

static void expand(const struct state *now)
{
	log_grows(now);
	if (now->epoch < failovers)
		master_changes(now);
	session_acts(now);
	if (now->linked)
		master_acts(now);
}

static bool read_option(const char *text)
{
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		size_t size = strlen(options[i].name);
		long number;
		char *end;

		if (strncmp(text, options[i].name, size) != 0 || text[size] != '=')
			continue;
		number = strtol(text + size + 1, &end, 10);
		*options[i].value = (int)number;
		return *end == '\0' && end != text + size + 1 && number >= 0 &&
		       number <= options[i].most;
	}
	return false;
}

int main(int argc, char **argv)
{
	const struct state first = {.linked = 1, .watching = {1, 1}, .state = {TOLD, TOLD}};

	for (int i = 1; i < argc; i++) {
		if (!read_option(argv[i])) {
			fprintf(stderr, "no such option, or out of its bounds: %s\n", argv[i]);
			return 64;
		}
	}
	for (seen_size = 1024; seen_size < (uint32_t)millions * 1500000;)
		seen_size *= 2;
	steps = calloc((size_t)millions * 1000000 + 1, sizeof(*steps));
	seen = calloc(seen_size, sizeof(*seen));
	if (steps == NULL || seen == NULL) {
		fprintf(stderr, "not enough memory: lower millions\n");
		return 2;
	}
	visit(&first, "", 0);
	for (current = 0; current < step_count; current++)
		expand(&steps[current].state);
	printf("no violation: all %u states\n", (unsigned)step_count);
	return 0;
}
