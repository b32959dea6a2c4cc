/*
 * A replica that is behind asks for the log from the newest slot on that it knows, and gets one
 * piece of a limited size. Where that slot and the next one are larger together, the piece holds
 * the known slot alone: it asks the same for ever.
 */
#include "paxos_one.h"
#include "store_fixture.h"

/* As of one request that writes three files of 256 KiB. */
static struct value *large(char c)
{
	size_t size = (size_t)3 * 256 * 1024;
	char *text = mem_zalloc(size + 1);

	memset(text, c, size);
	struct value *v = one_value(text);
	free(text);
	return v;
}

static void test_two_large_slots(void **state)
{
	struct fixture f;
	struct paxos_accepted rows[] = {{{1}, one_ballot(1, 2), large('a')},
					{{2}, one_ballot(1, 2), large('b')}};
	struct store_slots slots = {0};
	struct one_start start = {.count = 3, .tail_count = 1};
	struct paxos_accepted known = {{1}, one_ballot(1, 2), value_ref(rows[0].value)};
	struct one *o;

	(void)state;
	/* The disk of replica 2, which has both. */
	fixture_init(&f);
	fixture_genesis(&f);
	fixture_open(&f);
	struct paxos_write w = {.number = 1, .accepted_count = 2, .accepted = rows};
	w.durable.promised = one_ballot(1, 2);
	w.durable.chosen = (struct slot){2};
	w.promise_changed = true;
	store_write(f.store, &w);
	f.number = 1;
	fixture_wait(&f);

	/* Replica 1 was away since the first slot. */
	start.tail = &known;
	start.durable.promised = one_ballot(1, 2);
	start.durable.chosen = start.applied = (struct slot){1};
	o = one_vetted(&start);
	struct paxos_message m = one_message(PAXOS_HEARTBEAT, 2);
	m.ballot = one_ballot(1, 2);
	m.lease_ns = 400 * NS_PER_MS;
	m.chosen = (struct slot){2};
	one_step(o, 2, &m);
	uint64_t asked = 0;
	for (int i = 0; i < 100 && paxos_chosen(o->p).n < 2; i++) {
		const struct paxos_message *learn = one_sent(o, PAXOS_LEARN, 2);

		if (learn != NULL) {
			asked++;
			assert_int_equal(store_read_log(f.store, learn->slot, (struct slot){2},
							learn->part, &slots),
					 ERROR_OK);
			paxos_learned(o->p, o->now_ns, (struct replica_id){2}, slots.entries,
				      slots.count, (struct slot){2}, (struct slot){0});
			store_slots_release(&slots);
		}
		one_persist(o);
		if (one_sent(o, PAXOS_LEARN, 2) == NULL)
			one_tick(o, 25 * NS_PER_MS);
	}
	print_message("asked %llu times\n", (unsigned long long)asked);
	assert_int_equal(paxos_chosen(o->p).n, 2);
	one_free(o);
	value_unref(rows[0].value);
	value_unref(rows[1].value);
	fixture_release(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_two_large_slots)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
