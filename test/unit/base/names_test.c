/* Hosts are looked up by the system's rules; who asks is never kept waiting. */
#include "base/check.h"
#include "base/os/names.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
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
		cmocka_unit_test(who_ends_early_is_not_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
