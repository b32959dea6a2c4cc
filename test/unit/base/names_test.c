/* Hosts are looked up by the system's rules; who asks is never kept waiting. */
#include "base/check.h"
#include "base/os/names.h"
#include "base/time.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#define PATIENCE_S 20

static struct address address_of(const char *text)
{
	struct address a;

	assert_null(address_parse(bytes_of_text(text), &a));
	return a;
}

static void tell(void *context)
{
	sem_post(context);
}

static void wait_for(sem_t *told)
{
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += PATIENCE_S;
	while (sem_timedwait(told, &until) != 0)
		assert_int_equal(errno, EINTR);
}

/* Each lookup of a name below "scripted." takes the next reply, and waits until that is sent. */
static struct scripted_reply {
	sem_t sent;
	const char *digits; /* NULL: no DNS server answers */
} replies[2 * NAMES_LOOKUPS_MAX];
static atomic_uint reply_count;
static sem_t asked;

int __real_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list)
{
	struct scripted_reply *r;

	if (strncmp(host, "scripted.", strlen("scripted.")) != 0)
		return __real_getaddrinfo(host, port, hints, ret_list);
	r = &replies[atomic_fetch_add(&reply_count, 1)];
	sem_post(&asked);
	while (sem_wait(&r->sent) != 0)
		continue;
	return r->digits != NULL ? __real_getaddrinfo(r->digits, port, hints, ret_list) : EAI_AGAIN;
}

/* Waits for the next question, and returns its reply. */
static struct scripted_reply *next_question(void)
{
	static uint32_t taken;

	wait_for(&asked);
	return &replies[taken++];
}

static void reply_send(struct scripted_reply *r, const char *digits)
{
	r->digits = digits;
	sem_post(&r->sent);
}

static void assert_only_address(const struct names_found *f, const char *digits)
{
	const struct sockaddr_in *v4 = (const struct sockaddr_in *)&f->places[0].address;

	assert_int_equal(f->count, 1);
	assert_string_equal(inet_ntoa(v4->sin_addr), digits);
}

static void a_late_answer_does_not_replace_a_newer_one(void **state)
{
	const struct address a = address_of("scripted.moved:7401");
	struct scripted_reply *stale;
	struct lookup *first, *second;
	struct names_found last;
	sem_t told;

	sem_init(&told, 0, 0);
	first = lookup_begin(&a, 1, tell, &told);
	stale = next_question();
	second = lookup_begin(&a, 1, tell, &told);
	reply_send(next_question(), "192.0.2.2");
	wait_for(&told);
	reply_send(stale, "192.0.2.1");
	wait_for(&told);
	assert_only_address(lookup_look(first), "192.0.2.2");
	assert_true(names_remembered(&a, &last));
	assert_only_address(&last, "192.0.2.2");
	lookup_end(first);
	lookup_end(second);
	sem_destroy(&told);
}

static void refreshes_share_one_schedule_and_one_lookup(void **state)
{
	const struct address a = address_of("scripted.refreshed:7401");
	const int pauses_s[] = {2, 4, 8, 16, 30, 30};
	const uint32_t before = atomic_load(&reply_count);
	int64_t now_ns = names_refresh(&a, 0, 0);
	struct scripted_reply *hanging = next_question();
	struct lookup *l;
	sem_t told;

	assert_int_equal(now_ns, NS_PER_S);
	assert_int_equal(names_refresh(&a, now_ns - 1, 0), now_ns);
	for (size_t i = 0; i < sizeof(pauses_s) / sizeof(pauses_s[0]); i++) {
		const int64_t due_ns = names_refresh(&a, now_ns, 0);

		assert_int_equal(due_ns - now_ns, pauses_s[i] * NS_PER_S);
		now_ns = due_ns;
	}
	/* A dial does not wait for the hanging lookup. */
	sem_init(&told, 0, 0);
	l = lookup_patient_begin(&a, tell, &told);
	reply_send(next_question(), "192.0.2.1");
	wait_for(&told);
	assert_int_equal(atomic_load(&reply_count), before + 2);
	lookup_end(l);
	sem_destroy(&told);
	/* Nobody waits for the background lookup, but it still asks a second time. */
	reply_send(hanging, NULL);
	reply_send(next_question(), NULL);
}

/* Follows the schedule for one pause. The caller returns every 30 s, as its cell may shrink. */
static void assert_pause(const struct address *a, int64_t *now_ns, int64_t least_ns, int pause_s)
{
	const int64_t end_ns = *now_ns + pause_s * NS_PER_S;

	while (*now_ns < end_ns) {
		const int64_t due_ns = time_earlier(*now_ns + 30 * NS_PER_S, end_ns);

		assert_int_equal(names_refresh(a, *now_ns, least_ns), due_ns);
		*now_ns = due_ns;
	}
}

static void a_least_pause_caps_retries_and_postpones_refreshes(void **state)
{
	const struct address a = address_of("scripted.rare:7401");
	const int64_t least_ns = 100 * NS_PER_S;
	struct scripted_reply *hanging;
	int64_t now_ns = 0;
	struct lookup *l;
	sem_t told;

	assert_pause(&a, &now_ns, least_ns, 1);
	hanging = next_question();
	for (int pause_s = 2; pause_s < 100; pause_s *= 2)
		assert_pause(&a, &now_ns, least_ns, pause_s);
	/* A backoff that went on doubling would overflow within these rounds. */
	for (int i = 0; i < 64; i++)
		assert_pause(&a, &now_ns, least_ns, 100);
	assert_pause(&a, &now_ns, 0, 30);
	/* With an address, the name has the whole interval at once. */
	sem_init(&told, 0, 0);
	l = lookup_patient_begin(&a, tell, &told);
	reply_send(next_question(), "192.0.2.1");
	wait_for(&told);
	lookup_end(l);
	sem_destroy(&told);
	now_ns += 970 * NS_PER_S;
	assert_pause(&a, &now_ns, 1000 * NS_PER_S, 1000);
	reply_send(hanging, "192.0.2.1");
}

static void remembered_addresses_outlast_a_lack_of_threads(void **state)
{
	const struct address a = address_of("scripted.crowded:7401");
	struct lookup *hanging[NAMES_LOOKUPS_MAX], *l;
	struct scripted_reply *pending[NAMES_LOOKUPS_MAX];
	uint32_t count = 0;
	sem_t told;

	sem_init(&told, 0, 0);
	l = lookup_begin(&a, 1, tell, &told);
	reply_send(next_question(), "192.0.2.1");
	wait_for(&told);
	lookup_end(l);
	while (lookup_look(l = lookup_begin(&a, 1, tell, &told)) == NULL) {
		assert_true(count < NAMES_LOOKUPS_MAX);
		/* ThreadSanitizer does not see the lock under which glibc registers a resolver. */
		pending[count] = next_question();
		hanging[count++] = l;
	}
	assert_non_null(strstr(lookup_look(l)->trouble, "no thread"));
	assert_only_address(lookup_look(l), "192.0.2.1");
	lookup_end(l);
	for (uint32_t i = 0; i < count; i++)
		reply_send(pending[i], NULL);
	for (uint32_t i = 0; i < count; i++)
		wait_for(&told);
	for (uint32_t i = 0; i < count; i++) {
		assert_only_address(lookup_look(hanging[i]), "192.0.2.1");
		lookup_end(hanging[i]);
	}
	sem_destroy(&told);
}

static void an_address_in_digits_is_there_at_once(void **state)
{
	struct address a = address_of("[::1]:7401");
	struct lookup *l = lookup_begin(&a, 1, NULL, NULL);
	const struct names_found *f = lookup_look(l);
	const struct sockaddr_in6 *v6;

	assert_non_null(f);
	assert_string_equal(f->trouble, "");
	assert_int_equal(f->count, 1);
	v6 = (const struct sockaddr_in6 *)&f->places[0].address;
	assert_int_equal(v6->sin6_family, AF_INET6);
	assert_int_equal(ntohs(v6->sin6_port), 7401);
	lookup_end(l);
}

static void a_name_of_the_hosts_file_is_found(void **state)
{
	struct address a = address_of("localhost:7401");
	const struct names_found *f;
	struct names_found last;
	struct lookup *l;
	sem_t told;

	assert_false(names_remembered(&a, &last));
	sem_init(&told, 0, 0);
	l = lookup_begin(&a, 1, tell, &told);
	wait_for(&told);
	f = lookup_look(l);
	assert_non_null(f);
	assert_string_equal(f->trouble, "");
	assert_true(f->count >= 1);
	assert_true(names_remembered(&a, &last));
	assert_memory_equal(&last, f, sizeof(last));
	lookup_end(l);
	sem_destroy(&told);
}

static void a_name_that_is_none_is_said_to_be_none(void **state)
{
	/* Longer than any name may be: no server is asked about it. */
	struct address a = address_of("localhost:7401");
	const struct names_found *f;
	struct lookup *l;
	sem_t told;

	memset(a.host, 'a', ADDRESS_HOST_MAX_BYTES - 1);
	sem_init(&told, 0, 0);
	l = lookup_begin(&a, 1, tell, &told);
	wait_for(&told);
	f = lookup_look(l);
	assert_non_null(f);
	assert_int_equal(f->count, 0);
	assert_non_null(strstr(f->trouble, "cannot be resolved: "));
	lookup_end(l);
	sem_destroy(&told);
}

/* What `done` would touch is freed at once: the address sanitizer sees each call that comes late,
 * and each lookup that both its owners free, or none. */
static void who_ends_early_is_not_told(void **state)
{
	struct address a = address_of("localhost:7401");

	for (int i = 0; i < 200; i++) {
		sem_t *told = mem_zalloc(sizeof(*told));
		struct lookup *l;

		sem_init(told, 0, 0);
		l = lookup_begin(&a, 1, tell, told);
		assert_non_null(l);
		lookup_end(l);
		sem_destroy(told);
		free(told);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_address_in_digits_is_there_at_once),
		cmocka_unit_test(a_name_of_the_hosts_file_is_found),
		cmocka_unit_test(a_name_that_is_none_is_said_to_be_none),
		cmocka_unit_test(a_late_answer_does_not_replace_a_newer_one),
		cmocka_unit_test(refreshes_share_one_schedule_and_one_lookup),
		cmocka_unit_test(remembered_addresses_outlast_a_lack_of_threads),
		cmocka_unit_test(a_least_pause_caps_retries_and_postpones_refreshes),
		cmocka_unit_test(who_ends_early_is_not_told),
	};

	sem_init(&asked, 0, 0);
	for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++)
		sem_init(&replies[i].sent, 0, 0);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
