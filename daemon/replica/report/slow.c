/* Logs changes that took long, and what they waited for: this process, its disk, or the other
 * replicas. One line in ten seconds at most, about the slowest. */
#include "replica/replica_internal.h"

#include <stdio.h>

#define SLOW_EVERY_NS (10 * NS_PER_S)
/* Shorter stalls explain nothing. */
#define STALL_LEAST_NS (10 * NS_PER_MS)
#define STALL_KEPT_NS (10 * NS_PER_S)
/* The last minute has several parts: each keeps the longest stall that ended in it. */
#define LONGEST_PART_NS (5 * NS_PER_S)

/* Keeps the longest stall of the last seconds. */
static void stall_note(struct stall *s, int64_t from_ns, int64_t to_ns)
{
	if (to_ns - from_ns < STALL_LEAST_NS)
		return;
	if (to_ns - from_ns < s->to_ns - s->from_ns && to_ns - s->to_ns < STALL_KEPT_NS)
		return;
	*s = (struct stall){from_ns, to_ns};
}

static void longest_note(struct longest *l, struct stall s)
{
	int64_t number = s.to_ns / LONGEST_PART_NS;
	struct longest_part *part = &l->parts[number % LONGEST_PARTS];

	if (part->number != number)
		*part = (struct longest_part){.number = number};
	if (s.to_ns - s.from_ns > part->took_ns)
		part->took_ns = s.to_ns - s.from_ns;
}

static int64_t longest_ns(const struct longest *l, int64_t now_ns)
{
	int64_t took_ns = 0;

	for (uint32_t i = 0; i < LONGEST_PARTS; i++)
		if (l->parts[i].number > now_ns / LONGEST_PART_NS - LONGEST_PARTS &&
		    l->parts[i].took_ns > took_ns)
			took_ns = l->parts[i].took_ns;
	return took_ns;
}

void slow_loop(struct replica *r, int64_t due_ns, int64_t began_ns, int64_t ended_ns)
{
	int64_t from_ns = time_earlier(due_ns, began_ns);

	/* The time before the last turn ended counts for that turn. */
	if (from_ns < r->slow.turn_ended_ns)
		from_ns = r->slow.turn_ended_ns;
	if (r->slow.turn_ended_ns == 0)
		from_ns = began_ns;
	r->slow.turn_ended_ns = ended_ns;
	stall_note(&r->slow.loop, from_ns, ended_ns);
	longest_note(&r->slow.longest_turn, (struct stall){from_ns, ended_ns});
}

int64_t slow_longest_turn_ns(const struct replica *r)
{
	return longest_ns(&r->slow.longest_turn, clock_now_ns());
}

/* Watches one write at a time: a slow one keeps others waiting anyway. */
void slow_write_begins(struct replica *r, uint64_t number)
{
	if (r->slow.write != 0)
		return;
	r->slow.write = number;
	r->slow.write_ns = clock_now_ns();
}

static void write_ended(struct slow *s, struct stall write)
{
	stall_note(&s->disk, write.from_ns, write.to_ns);
	longest_note(&s->longest_write, write);
	disk_watch_note(&s->disk_watch, write.from_ns, write.to_ns);
}

void slow_write_done(struct replica *r, uint64_t number)
{
	if (r->slow.write == 0 || number < r->slow.write)
		return;
	write_ended(&r->slow, (struct stall){r->slow.write_ns, clock_now_ns()});
	r->slow.write = 0;
}

void slow_disk_report(struct replica *r)
{
	struct disk_watch *w = &r->slow.disk_watch;
	/* A write that has failed never finishes. */
	const bool writes = r->slow.write != 0 && engine_state(r->engine) != WIRE_REPLICA_FAILED;

	disk_watch_turn(w, r->config->data, clock_now_ns(), writes ? r->slow.write_ns : 0);
	engine_disk_set(r->engine, w->write_ns, w->hung);
}

int64_t slow_longest_write_ns(const struct replica *r)
{
	int64_t now_ns = clock_now_ns(), took_ns = longest_ns(&r->slow.longest_write, now_ns);

	/* The write that is under way may be the longest. */
	if (r->slow.write != 0 && now_ns - r->slow.write_ns > took_ns)
		took_ns = now_ns - r->slow.write_ns;
	return took_ns;
}

/* Returns how much of the change fell into the stall. */
static int64_t overlap_ns(const struct stall *s, const struct master_slow *change)
{
	int64_t from_ns = s->from_ns > change->received_ns ? s->from_ns : change->received_ns;
	int64_t to_ns = time_earlier(s->to_ns, change->answered_ns);

	return to_ns > from_ns ? to_ns - from_ns : 0;
}

static void find_cause(const struct slow *s, const struct master_slow *change, char *text,
		       size_t size)
{
	int64_t took_ns = change->answered_ns - change->received_ns;
	int64_t loop_ns = overlap_ns(&s->loop, change), disk_ns = overlap_ns(&s->disk, change);

	if (loop_ns >= took_ns / 2 && loop_ns >= disk_ns)
		snprintf(text, size,
			 "this process, which was busy, suspended or without a processor "
			 "for %lld ms",
			 (long long)(loop_ns / NS_PER_MS));
	else if (change->waited_ns >= took_ns / 2 && change->was_paced)
		snprintf(text, size, "flow control, which delayed this bulk write by %lld ms",
			 (long long)(change->waited_ns / NS_PER_MS));
	else if (change->waited_ns >= took_ns / 2)
		snprintf(text, size,
			 "clients that read from their caches, for which it waited %lld ms",
			 (long long)(change->waited_ns / NS_PER_MS));
	else if (disk_ns >= took_ns / 2)
		snprintf(text, size, "the disk of this replica, which took %lld ms for a write",
			 (long long)(disk_ns / NS_PER_MS));
	else
		snprintf(text, size,
			 "the answers of the other replicas: their disks, or the network");
}

void slow_turn(struct replica *r, int64_t now_ns)
{
	struct master *m = engine_master(r->engine);
	struct slow *s = &r->slow;
	struct master_slow found;

	if (m != NULL && master_slow_take(m, r->config->slow_ms * NS_PER_MS, &found)) {
		uint64_t count = s->slowest.count + found.count;

		if (found.answered_ns - found.received_ns >
		    s->slowest.answered_ns - s->slowest.received_ns) {
			s->slowest = found;
			find_cause(s, &found, s->cause, sizeof(s->cause));
		}
		s->slowest.count = count;
	}
	if (s->slowest.count == 0 || (s->logged_ns != 0 && now_ns - s->logged_ns < SLOW_EVERY_NS))
		return;
	log_warning("slow: %llu change%s took %lld ms or longer; the slowest, %s%s%s%s of session "
		    "%llu, took %lld ms and waited for %s",
		    (unsigned long long)s->slowest.count, s->slowest.count == 1 ? "" : "s",
		    (long long)r->config->slow_ms, s->slowest.action,
		    s->slowest.path[0] != '\0' ? " of /ls/" : "",
		    s->slowest.path[0] != '\0' ? r->identity->cell_name : "", s->slowest.path,
		    (unsigned long long)s->slowest.session.n,
		    (long long)((s->slowest.answered_ns - s->slowest.received_ns) / NS_PER_MS),
		    s->cause);
	s->slowest = (struct master_slow){0};
	s->logged_ns = now_ns;
}
