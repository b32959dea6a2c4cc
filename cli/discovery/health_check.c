#include "health_check.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

/* With these two values, a hung server is withdrawn after at most 2.75 check intervals. */
#define FAILURES_TO_WITHDRAW 2
#define CHECK_TIMEOUT_PERCENT 75

static bool check_start(struct health_check *c, struct holding *h)
{
	static char shell[] = "/bin/sh", flag[] = "-c";
	char *const argv[] = {shell, flag, mem_strdup(c->command), NULL};
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	const struct run_environment e = {.input = null, .output = null};

	if (null >= 0 && run_start(argv, &e, &h->signals, &c->run) == 0) {
		h->check_pid = c->run.pid;
		(void)setpgid(c->run.pid, c->run.pid);
		run_begin(&c->run);
	}
	if (null >= 0)
		close(null);
	free(argv[2]);
	return c->run.pid != 0;
}

void health_check_kill(struct health_check *c, struct holding *h)
{
	if (c->run.pid == 0)
		return;
	(void)kill(-c->run.pid, SIGKILL);
	(void)run_ended(&c->run);
	c->run.pid = h->check_pid = 0;
}

/* `problem` is NULL if the check has succeeded. */
static void check_count(struct health_check *c, const char *path, const char *problem)
{
	if (problem == NULL) {
		if (c->failures >= FAILURES_TO_WITHDRAW)
			say("%s: the check succeeded; publishing the member", path);
		c->failures = 0;
		c->is_healthy = true;
	} else if (++c->failures == FAILURES_TO_WITHDRAW) {
		say("%s: the check %s; the member is unlisted until it succeeds", path, problem);
		c->is_healthy = false;
	}
}

int64_t health_check_step(struct health_check *c, struct holding *h)
{
	const int64_t now_ns = clock_now_ns(), every_ns = c->every_ns;

	if (c->run.pid != 0) {
		if (h->check_pid == 0)
			check_count(c, h->path, h->check_status == 0 ? NULL : "failed");
		else if (now_ns >= c->timeout_at_ns)
			check_count(c, h->path, "timed out");
		else
			return c->timeout_at_ns;
		health_check_kill(c, h);
	}
	if (now_ns >= c->next_at_ns) {
		c->next_at_ns = now_ns + every_ns;
		c->timeout_at_ns = now_ns + every_ns * CHECK_TIMEOUT_PERCENT / 100;
		if (check_start(c, h))
			return c->timeout_at_ns;
		check_count(c, h->path, "could not be started");
	}
	return c->next_at_ns;
}
