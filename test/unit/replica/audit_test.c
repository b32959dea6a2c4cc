/*
 * The audit log: what the master tells of deeds, the lines that come of it, and their file.
 */
#include "access_world.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replica/report/audit.h"

#define ANN "spiffe://local/client/ann"
#define LINES_MAX 64

/* ---- what the master tells ------------------------------------------------------------------ */

struct story {
	struct world w;
	uint32_t count;
	char lines[LINES_MAX][1024];
};

static void keep_line(void *context, const struct master_audit_record *d)
{
	struct story *s = context;
	struct buffer line;

	assert_true(s->count < LINES_MAX);
	buffer_init(&line, sizeof(s->lines[0]) - 1);
	assert_true(audit_line(d, (struct replica_id){1}, 0, &line));
	memcpy(s->lines[s->count], line.data, line.size);
	s->lines[s->count++][line.size] = '\0';
	buffer_release(&line);
}

static const struct reply *tell(struct story *s, const char *who, struct request *r)
{
	r->from = bytes_of_text("10.0.0.7:4711");
	return ask(&s->w, who, r);
}

static bool told(const struct story *s, const char *first, const char *second)
{
	for (uint32_t i = 0; i < s->count; i++) {
		if (strstr(s->lines[i], first) != NULL && strstr(s->lines[i], second) != NULL)
			return true;
	}
	return false;
}

/* Property: each change is told once, with who, from where and which node; what is refused, too;
 * what is read, not. */
static void deeds(void **state)
{
	struct story *s = mem_zalloc(sizeof(*s));
	struct request r = {.kind = MESSAGE_CREATE_SESSION}, open = {.kind = MESSAGE_OPEN};
	struct wire_multi_op op = {.kind = MULTI_DELETE, .path = bytes_of_text("/ls/local/x")};
	struct session_id session;
	struct bytes handle;
	uint32_t before;

	(void)state;
	access_world(&s->w);
	s->w.on_deed = keep_line;
	s->w.context = s;
	r.create_session.command = bytes_of_text("a \"b\"\n");
	session = tell(s, ANN, &r)->create_session.session;
	assert_true(told(s, "\"action\":\"CreateSession\"", "a \\\"b\\\"\\u000a, process 0 at "));
	assert_true(told(s, "\"from\":\"10.0.0.7:4711\"", "\"principal\":\"" ANN "\""));
	open.session = session;
	open.open.path = bytes_of_text("/ls/local/x");
	open.open.handle_number.n = 1;
	open.open.read = open.open.write = true;
	open.open.create = WIRE_CREATE_MAY;
	handle = tell(s, ANN, &open)->open.handle;
	assert_int_equal(handle.size, HANDLE_TOKEN_BYTES);
	assert_true(told(s, "\"action\":\"Create\",\"path\":\"/ls/local/x\"", "to read write"));
	r = (struct request){.kind = MESSAGE_SET_CONTENTS, .session = session, .handle = handle};
	assert_int_equal(tell(s, ANN, &r)->error, ERROR_OK);
	assert_true(told(s, "\"action\":\"SetContents\",\"path\":\"/ls/local/x\"", "\"OK\""));
	before = s->count;
	r.kind = MESSAGE_GET_STAT;
	assert_int_equal(tell(s, ANN, &r)->error, ERROR_OK);
	assert_int_equal(s->count, before);
	/* Another one, with her session. */
	assert_int_equal(tell(s, "spiffe://local/client/eve", &r)->error, ERROR_SESSION_EXPIRED);
	assert_true(told(s, "client/eve", "\"result\":\"SESSION_EXPIRED\""));
	assert_int_equal(s->count, before + 1);
	r = (struct request){.kind = MESSAGE_LIST_LOCKS};
	assert_int_equal(tell(s, ANN, &r)->error, ERROR_PERMISSION_DENIED);
	assert_true(told(s, "\"action\":\"ListLocks\"", "needs the role look"));
	/* A node that is gone when its call is answered. */
	r = (struct request){.kind = MESSAGE_MULTI, .session = session, .multi = {1, &op}};
	assert_int_equal(tell(s, ANN, &r)->error, ERROR_OK);
	assert_true(told(s, "\"action\":\"Delete\",\"path\":\"/ls/local/x\"", "\"OK\""));
	assert_int_equal(s->count, before + 3);
	world_free(&s->w);
	free(s);
}

/* ---- the line ------------------------------------------------------------------------------- */

/* Property: a line is one line of ASCII control-free JSON, whatever a user calls his things. */
static void texts_stay_text(void **state)
{
	struct master_audit_record d = {
		.action = "Open",
		.path = bytes_of_text("/ls/local/\xe2\x80\xae\x1b[2J\"}\n{\xff\\"),
	};
	struct buffer line;

	(void)state;
	buffer_init(&line, 1024);
	assert_true(audit_line(&d, (struct replica_id){2}, 1700000000123, &line));
	assert_true(buffer_append(&line, (struct bytes){(const uint8_t *)"", 1}));
	assert_string_equal((const char *)line.data,
			    "{\"time\":\"2023-11-14T22:13:20.123Z\",\"replica\":2,"
			    "\"principal\":\"anonymous\",\"action\":\"Open\","
			    "\"path\":\"/ls/local/\\u202e\\u001b[2J\\\"}\\u000a{\\u00ff\\\\\","
			    "\"result\":\"OK\"}\n");
	buffer_release(&line);
}

/* ---- the file ------------------------------------------------------------------------------- */

static char directory[] = "/tmp/chubby-audit-XXXXXX";

static size_t file_size(const char *path)
{
	struct stat s;

	return stat(path, &s) == 0 ? (size_t)s.st_size : 0;
}

static void write_some(struct audit *a, int count)
{
	const struct master_audit_record d = {.action = "Open",
					      .path = bytes_of_text("/ls/local/x")};

	for (int i = 0; i < count; i++)
		audit_add(a, &d, 0);
}

/* Property: files do not grow beyond their size, and no more of them stay than asked for. */
static void files_take_turns(void **state)
{
	char path[64], older[80];
	struct audit_config c = {.path = path, .keep = 2, .file_max_bytes = 1000};
	struct audit *a;

	(void)state;
	snprintf(path, sizeof(path), "%s/turns", directory);
	for (int i = 0; i < 6; i++) {
		a = audit_open(&c);
		write_some(a, 5); /* of about 100 bytes */
		assert_int_equal(audit_counters(a).lines, 5);
		audit_close(a);
	}
	assert_in_range(file_size(path), 1, 1000);
	for (int i = 1; i <= 2; i++) {
		snprintf(older, sizeof(older), "%s.%d", path, i);
		assert_in_range(file_size(older), 1, 1000);
		assert_int_equal(unlink(older), 0);
	}
	snprintf(older, sizeof(older), "%s.3", path);
	assert_int_equal(file_size(older), 0);
	assert_int_equal(unlink(path), 0);
}

/* Property: a directory that is not there, as that of a file server at boot, keeps nobody from his
 * work. When it is there, lines go into it, and the first one says how many are missing. */
static void a_place_that_comes_late(void **state)
{
	char place[64], path[80], line[1024] = "";
	struct audit_config c = {.path = path, .replica = {1}};
	unsigned long long missing = 0;
	struct audit *a;
	FILE *f;

	(void)state;
	snprintf(place, sizeof(place), "%s/late", directory);
	snprintf(path, sizeof(path), "%s/log", place);
	a = audit_open(&c);
	write_some(a, 1);
	while (audit_counters(a).dropped == 0)
		poll(NULL, 0, 1);
	assert_int_equal(mkdir(place, 0700), 0);
	write_some(a, 1);
	audit_close(a);
	f = fopen(path, "re");
	assert_non_null(f);
	assert_non_null(fgets(line, sizeof(line), f));
	assert_int_equal(sscanf(line, "{\"replica\":1,\"dropped\":%llu}", &missing), 1);
	assert_int_equal(missing, 1);
	assert_non_null(fgets(line, sizeof(line), f));
	assert_non_null(strstr(line, "/ls/local/x"));
	fclose(f);
	unlink(path);
	rmdir(place);
}

/* Property: what is no file never becomes an older one, and no file takes its place. A pipe stands
 * for /dev/stdout, or /dev/null. */
static void a_pipe_stays(void **state)
{
	char path[64], older[80], text[4096];
	struct audit_config c = {.path = path, .keep = 1, .file_max_bytes = 300};
	struct stat s;
	struct audit *a;
	int reader;

	(void)state;
	snprintf(path, sizeof(path), "%s/pipe", directory);
	snprintf(older, sizeof(older), "%s.1", path);
	assert_int_equal(mkfifo(path, 0600), 0);
	reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	assert_true(reader >= 0);
	a = audit_open(&c);
	/* Each is written before the next one is told. */
	for (int i = 0; i < 8; i++) {
		write_some(a, 1);
		assert_int_equal(poll(&(struct pollfd){.fd = reader, .events = POLLIN}, 1, 20000),
				 1);
		assert_true(read(reader, text, sizeof(text)) > 0);
	}
	audit_close(a);
	assert_int_equal(stat(path, &s), 0);
	assert_true(S_ISFIFO(s.st_mode));
	assert_int_equal(access(older, F_OK), -1);
	close(reader);
	unlink(path);
}

/* Property: a disk that hangs holds up nobody: lines are dropped and counted. A pipe that nobody
 * reads is such a disk. */
static void nobody_waits_for_the_disk(void **state)
{
	char path[64], text[4096];
	struct audit_config c = {.path = path, .keep = 0, .queue_max_bytes = 10000};
	struct audit_counters counters;
	struct audit *a;
	bool said = false;
	int reader;

	(void)state;
	snprintf(path, sizeof(path), "%s/hangs", directory);
	assert_int_equal(mkfifo(path, 0600), 0);
	reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	assert_true(reader >= 0);
	a = audit_open(&c);
	write_some(a, 5000); /* a pipe takes 64 KiB */
	counters = audit_counters(a);
	assert_true(counters.dropped > 0);
	assert_int_equal(counters.lines + counters.dropped, 5000);
	/* Now somebody reads: what is missing is told. */
	for (int i = 0; i < 1000 && !said; i++) {
		write_some(a, 1);
		while (!said && read(reader, text, sizeof(text)) > 0)
			said = memmem(text, sizeof(text), "\"dropped\":", 10) != NULL;
		poll(&(struct pollfd){.fd = reader, .events = POLLIN}, 1, 100);
	}
	assert_true(said);
	while (read(reader, text, sizeof(text)) > 0)
		;
	audit_close(a);
	close(reader);
	unlink(path);
}

/* A close that hangs until somebody has told a deed, or gives up after some seconds. */
static struct {
	atomic_bool armed, begun, told, gave_up;
} slow_close;

int __real_close(int fd);
int __wrap_close(int fd);
int __wrap_close(int fd)
{
	if (atomic_exchange(&slow_close.armed, false)) {
		atomic_store(&slow_close.begun, true);
		for (int i = 0; i < 500 && !atomic_load(&slow_close.told); i++)
			poll(NULL, 0, 10);
		atomic_store(&slow_close.gave_up, !atomic_load(&slow_close.told));
	}
	return __real_close(fd);
}

/* Property: nor does a file hold up anybody that is closed for another one. On the disk of another
 * machine that may take long. */
static void nobody_waits_for_the_last_file(void **state)
{
	char path[64], next[64];
	struct audit_config c = {.path = path, .keep = 1};
	struct audit *a;

	(void)state;
	snprintf(path, sizeof(path), "%s/last", directory);
	snprintf(next, sizeof(next), "%s/next", directory);
	a = audit_open(&c);
	audit_reconfigure(a, next, 1);
	atomic_store(&slow_close.armed, true);
	write_some(a, 1);
	while (!atomic_load(&slow_close.begun))
		poll(NULL, 0, 1);
	write_some(a, 1);
	atomic_store(&slow_close.told, true);
	audit_close(a);
	assert_false(atomic_load(&slow_close.gave_up));
	assert_true(file_size(next) > 0);
	unlink(path);
	unlink(next);
}

static void limit_files(rlim_t size_bytes)
{
	struct rlimit limit;

	assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
	limit.rlim_cur = size_bytes;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

/* Property: a disk that is full in the middle of a line leaves no half line: what comes later could
 * not be read behind it. Each line is in the file, or told as missing, once. */
static void full_disk_leaves_whole_lines(void **state)
{
	char path[64], line[1024];
	struct audit_config c = {.path = path, .keep = 1, .replica = {1}};
	struct audit_counters counters;
	unsigned long long missing = 0, more, there = 0;
	struct audit *a;
	FILE *f;

	(void)state;
	snprintf(path, sizeof(path), "%s/full", directory);
	a = audit_open(&c);
	signal(SIGXFSZ, SIG_IGN);
	limit_files(250); /* two lines and a half */
	write_some(a, 5);
	do {
		poll(NULL, 0, 10);
		counters = audit_counters(a);
	} while (counters.dropped == 0);
	limit_files(RLIM_INFINITY);
	write_some(a, 1);
	audit_close(a);
	f = fopen(path, "re");
	assert_non_null(f);
	while (fgets(line, sizeof(line), f) != NULL) {
		assert_int_equal(line[0], '{');
		assert_string_equal(strchr(line, '}'), "}\n");
		if (sscanf(line, "{\"replica\":1,\"dropped\":%llu}", &more) == 1)
			missing += more;
		else
			there++;
	}
	fclose(f);
	assert_int_equal(missing + there, 6);
	unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(deeds),
		cmocka_unit_test(texts_stay_text),
		cmocka_unit_test(files_take_turns),
		cmocka_unit_test(a_place_that_comes_late),
		cmocka_unit_test(a_pipe_stays),
		cmocka_unit_test(nobody_waits_for_the_disk),
		cmocka_unit_test(nobody_waits_for_the_last_file),
		cmocka_unit_test(full_disk_leaves_whole_lines),
	};
	int failed;

	CHECK(mkdtemp(directory) != NULL);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	rmdir(directory);
	return failed;
}
