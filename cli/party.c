#include "party.h"

#include <inttypes.h>

json_t *json_of_party(const struct wire_lock_party *p, int64_t now_unix_ms, bool holds)
{
	json_t *j = json_pack(
		"{s:I, s:I, s:s, s:o, s:o, s:I, s:o, s:I, s:I}", "session",
		(json_int_t)p->session.n, "handle", (json_int_t)p->handle.n, "mode",
		mode_name(p->mode), "principal", json_of_bytes(p->principal), "host",
		json_of_bytes(p->host), "pid", (json_int_t)p->pid, "command",
		json_of_bytes(p->command), "since_unix_ms", (json_int_t)p->since_unix_ms, "age_ms",
		(json_int_t)(now_unix_ms > p->since_unix_ms ? now_unix_ms - p->since_unix_ms : 0));

	json_object_set_new(j, "owner", json_of_bytes(p->owner));
	if (holds)
		json_object_set_new(j, "token", json_integer((json_int_t)p->fencing_token));
	else
		json_object_set_new(j, "ticket", json_integer((json_int_t)p->ticket));
	return j;
}

void print_process(const struct wire_lock_party *p)
{
	print_bytes(p->principal);
	printf(" at ");
	print_bytes(p->host);
	printf(", pid %" PRIu32 " (", p->pid);
	print_bytes(p->command);
	printf(")");
}

void print_party(const char *role, const struct wire_lock_party *p, int64_t now_unix_ms)
{
	char age[32];

	age_format(now_unix_ms - p->since_unix_ms, age, sizeof(age));
	printf("  %-8s ", role);
	print_process(p);
	printf(", %s for %s", mode_name(p->mode), age);
	if (p->fencing_token != 0)
		printf(", token %" PRIu64, p->fencing_token);
	printf(", session %" PRIu64, p->session.n);
	if (p->owner.size > 0) {
		printf(", owner ");
		print_bytes(p->owner);
	}
	printf("\n");
}
