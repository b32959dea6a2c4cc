#include "clock.h"

#include "check.h"
#include "base/time.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/random.h>
#include <sys/timerfd.h>
#include <time.h>

/* Two readings of a clock are seldom further apart. A larger difference is examined. */
#define READING_NS NS_PER_MS
#define READINGS_MAX 8
/* The kernel allows a clock to be slewed by a tenth, and its timers use that clock. */
#define STEERED_SHARE 8
#define STEP_LEAST_NS (500 * NS_PER_MS)
/* A year. A time_t of 32 bits cannot hold every wait. */
#define STEP_MOST_NS (NS_PER_S * 3600 * 24 * 365)

/* The time that this machine was suspended since it started. It only grows. */
static atomic_int_least64_t suspended_ns;

static int64_t read_clock(clockid_t which)
{
	struct timespec t;

	return clock_gettime(which, &t) == 0 ? t.tv_sec * NS_PER_S + t.tv_nsec : -1;
}

/* Measures that time as the difference of two clocks, which are slewed alike. This thread may be
 * stopped between two readings: the closest ones count. */
static int64_t suspended_look(void)
{
	int64_t closest_ns = INT64_MAX, found = 0, known = atomic_load(&suspended_ns);

	for (int i = 0; i < READINGS_MAX && closest_ns > READING_NS; i++) {
		int64_t before = read_clock(CLOCK_MONOTONIC), boot = read_clock(CLOCK_BOOTTIME);
		int64_t apart_ns = read_clock(CLOCK_MONOTONIC) - before;

		if (apart_ns < closest_ns) {
			closest_ns = apart_ns;
			found = boot - before - apart_ns;
		}
	}
	while (found > known + READING_NS) {
		if (atomic_compare_exchange_weak(&suspended_ns, &known, found))
			return found;
	}
	return known;
}

int64_t clock_now_ns(void)
{
	/* The order matters: a suspension between the readings is then counted now or the next
	 * time. */
	int64_t raw = read_clock(CLOCK_MONOTONIC_RAW);
	int64_t boot = read_clock(CLOCK_BOOTTIME);
	int64_t difference = boot - read_clock(CLOCK_MONOTONIC);
	int64_t known = atomic_load_explicit(&suspended_ns, memory_order_relaxed);

	CHECK(boot >= 0);
	if (raw < 0)
		return boot; /* this system has no raw counter */
	if (difference > known + READING_NS || difference < known - READING_NS)
		known = suspended_look();
	return raw + known;
}

int64_t clock_step_ns(int64_t until_ns, int64_t now_ns)
{
	int64_t left_ns = until_ns - now_ns;

	if (left_ns <= 0)
		return 0;
	if (left_ns > STEP_MOST_NS)
		left_ns = STEP_MOST_NS;
	return left_ns > STEP_LEAST_NS ? left_ns - left_ns / STEERED_SHARE : left_ns;
}

void clock_timer_set(int timer, int64_t until_ns, int64_t now_ns)
{
	int64_t step_ns = clock_step_ns(until_ns, now_ns);
	struct itimerspec spec = {.it_value.tv_sec = 0};

	/* Zero would stop the timer. */
	if (step_ns == 0)
		step_ns = 1;
	spec.it_value.tv_sec = step_ns / NS_PER_S;
	spec.it_value.tv_nsec = step_ns % NS_PER_S;
	CHECK(timerfd_settime(timer, 0, &spec, NULL) == 0);
}

int64_t clock_wall_unix_ms(void)
{
	struct timespec now;

	CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
	return now.tv_sec * INT64_C(1000) + now.tv_nsec / NS_PER_MS;
}

void clock_random_bytes(void *ret_data, uint32_t size_bytes)
{
	uint8_t *data = ret_data;
	uint32_t filled = 0;

	while (filled < size_bytes) {
		ssize_t got = getrandom(data + filled, size_bytes - filled, 0);

		if (got < 0 && errno == EINTR)
			continue;
		CHECK(got > 0);
		filled += (uint32_t)got;
	}
}

void clock_condition_init(pthread_cond_t *condition)
{
	pthread_condattr_t attributes;

	CHECK(pthread_condattr_init(&attributes) == 0);
	CHECK(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
	CHECK(pthread_cond_init(condition, &attributes) == 0);
	pthread_condattr_destroy(&attributes);
}
