/*
 * The table of cells is read as people save it, is refused with its cause if anything in it is
 * doubtful, and leads each name to one place.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "support/cell_route.h"

#define ID "000102030405060708090a0b0c0d0eff"

static void add(struct cell_table *t, struct bytes text)
{
	assert_null(cell_table_add_text(t, "file", text));
}

static void expect_berlin(struct bytes text)
{
	struct cell_table t = {0};

	add(&t, text);
	assert_int_equal(t.count, 1);
	assert_string_equal(t.domain, "example.com");
	assert_string_equal(t.entries[0].name, "berlin_1");
	assert_string_equal(t.entries[0].servers, "a:1,b:2");
	assert_string_equal(t.entries[0].tls, "/a b");
	assert_true(t.entries[0].has_id);
	assert_memory_equal(t.entries[0].id, "\0\1\2\3\4\5\6\7\10\11\12\13\14\15\16\377", 16);
	cell_table_release(&t);
}

static void as_people_save_it(void **state)
{
	static const char *const texts[] = {
		"domain=example.com\n[berlin_1]\nservers=a:1,b:2\ntls=/a b\nid=" ID,
		"\xef\xbb\xbf; ours\r\nDomain : example.com.\r\n\r\n [ Berlin_1 ] # the first\r\n"
		"\tSERVERS = 'a:1'\r\n\tservers = b:2 \r\n\tTLS = \"/a b\"\r\n"
		"\tId = 000102030405060708090A0B0C0D0EFF ; from status\r\n[empty]\r\n",
	};
	uint8_t wide[256] = {0xff, 0xfe};

	expect_berlin(bytes_of_text(texts[0]));
	expect_berlin(bytes_of_text(texts[1]));
	for (size_t i = 0; texts[0][i] != '\0'; i++)
		wide[2 + 2 * i] = (uint8_t)texts[0][i];
	expect_berlin((struct bytes){wide, 2 + 2 * strlen(texts[0])});
}

static void expect_refusal(const char *text, const char *words)
{
	struct cell_table t = {0};
	char *trouble = cell_table_add_text(&t, "file", bytes_of_text(text));

	if (trouble == NULL || strstr(trouble, words) == NULL)
		fail_msg("%.200s: want \"%s\", got \"%s\"", text, words, trouble ? trouble : "");
	assert_int_equal(t.count, 0);
	free(trouble);
	cell_table_release(&t);
}

static void doubtful_tables_are_refused(void **state)
{
	static const char *const rows[][2] = {
		{"servers=a:1", "line 1: \"servers\" stands above the first [CELL]"},
		{"[a]\ndomain=b", "line 2: a cell has no setting \"domain\""},
		{"[a]\nidd=" ID, "no setting \"idd\""},
		{"[a]\nid=", "id has no value"},
		{"[a]\nid=" ID "0", "32 hexadecimal digits"},
		{"[a]\nid=0x0102030405060708090a0b0c0d0eff", "32 hexadecimal digits"},
		{"[a]\nid=" ID "\nid=" ID, "line 3: [a] has id twice"},
		{"[a]\ntls=/a\ntls=none", "[a] has tls twice"},
		{"[a]\ntls=~/a", "begins with /"},
		{"[a]\nservers=a:", "want host:port"},
		{"[a]\nservers=a:1\n[A]\nservers=b:1", "line 4: [a] is listed twice"},
		{"[local]\nservers=a:1", "[local] cannot be listed"},
		{"[/ls/a]\nservers=a:1", "no name of a cell"},
		{"[]\nservers=a:1", "no name of a cell"},
		{"domain=a\ndomain=b", "twice"},
		{"domain=a b", "want one name"},
		{"domain=a..b", "want one name"},
		{"domain=a..", "want one name"},
		{"domain=.", "want one name"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		expect_refusal(rows[i][0], rows[i][1]);
}

static void limits(void **state)
{
	char text[32 * (CELL_TABLE_MAX + 1)];
	struct cell_table t = {0};
	size_t used = (size_t)snprintf(text, sizeof(text), "domain=%063d.%063d.%048d\n", 0, 0, 0);

	for (int i = 0; i < CELL_TABLE_MAX; i++)
		used += (size_t)snprintf(text + used, sizeof(text) - used, "[c%d]\nservers=a:1\n",
					 i);
	add(&t, bytes_of_text(text));
	assert_int_equal(t.count, CELL_TABLE_MAX);
	assert_int_equal(strlen(t.domain), CELL_DOMAIN_MAX_BYTES);
	cell_table_release(&t);
	snprintf(text + used, sizeof(text) - used, "[more]\nservers=a:1\n");
	expect_refusal(text, "at most 256 cells");
	snprintf(text, sizeof(text), "domain=%063d.%063d.%049d\n", 0, 0, 0);
	expect_refusal(text, "at most 176 bytes");
}

static void the_first_file_wins_entry_by_entry(void **state)
{
	struct cell_table t = {0};

	add(&t, bytes_of_text("[a]\nservers=mine:1"));
	add(&t, bytes_of_text("domain=d\n[a]\nservers=a:1\nid=" ID "\n[b]\ntls=NONE"));
	assert_string_equal(cell_table_find(&t, "a")->servers, "mine:1");
	assert_false(cell_table_find(&t, "a")->has_id);
	assert_string_equal(cell_table_find(&t, "b")->tls, "");
	assert_string_equal(t.domain, "d");
	cell_table_release(&t);
}

static void each_name_leads_to_one_place(void **state)
{
	static const char plain[] = "[a]\nservers=a:1\n[b]\ntls=none";
	static const char dns[] = "domain=d\n[a]\nservers=a:1\n[b]\ntls=none";
	static const struct {
		const char *table, *name;
		struct default_cell usual;
		const char *place;
	} rows[] = {
		{plain, "a", {false, NULL}, "a:1"},
		{plain, "a", {false, "a"}, "a:1"},
		{plain, "a", {true, "c"}, "a:1"},
		{plain, "a", {true, "a"}, "default"},
		{plain, "b", {true, NULL}, "INVALID_ARGUMENT"},
		{plain, "c", {true, NULL}, "default"},
		{plain, "c", {false, NULL}, "WRONG_CELL"},
		{"", "c", {false, NULL}, "default"},
		{dns, "a", {true, NULL}, "a:1"},
		{dns, "b", {true, NULL}, "_chubby._tcp.b.d"},
		{dns, "c", {true, NULL}, "_chubby._tcp.c.d"},
		{dns, "local", {false, NULL}, "default"},
		{"wrong", "local", {true, NULL}, "default"},
		{"wrong", "c", {true, NULL}, "INVALID_ARGUMENT"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char file[] = "/tmp/chubby-cells-XXXXXX";
		const int fd = mkstemp(file);
		struct cell_route r = {0};
		enum chubby_code code;
		const char *place;

		assert_true(fd >= 0 && dprintf(fd, "%s", rows[i].table) >= 0);
		setenv("CHUBBY_CELLS", file, 1);
		code = cell_route_find(rows[i].name, rows[i].usual, &r, NULL);
		close(fd);
		unlink(file);
		place = r.service != NULL ? r.service : r.is_listed ? r.entry.servers : "default";
		assert_string_equal(code == CHUBBY_OK ? place : chubby_code_name(code),
				    rows[i].place);
		cell_route_release(&r);
	}
}

/* An answer for the name "x" with these records. */
static enum service_result parsed(struct bytes record, uint8_t count, size_t cut,
				  struct service_found *ret_found)
{
	uint8_t answer[1024] = {0, 1, 0x81, 0x80, 0, 1, 0,  count, 0, 0,
				0, 0, 1,    'x',  0, 0, 33, 0,     1};
	size_t size = 19;

	for (uint8_t i = 0; i < count; i++, size += record.size) {
		memcpy(answer + size, record.data, record.size);
		answer[size + 17] = (uint8_t)(count - i); /* the port */
	}
	service_parse((struct bytes){answer, size - cut}, ret_found);
	return ret_found->result;
}

/* The target is compressed: it ends with the name of the question. */
#define RECORD(type, target)                                                                       \
	BYTES_OF("\xc0\x0c\0" type "\0\1\0\0\0\0\0\x0a\0\0\0\0\0\0\1" target "\xc0\x0c")
#define BYTES_OF(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})

static void answers_of_dns(void **state)
{
	struct service_found f;

	assert_int_equal(parsed(RECORD("!", "h"), 2, 0, &f), SERVICE_FOUND);
	assert_string_equal(f.servers, "h.x:1,h.x:2");
	assert_int_equal(parsed(RECORD("!", "h"), 16, 0, &f), SERVICE_FOUND);
	assert_int_equal(parsed(RECORD("!", "h"), 17, 0, &f), SERVICE_TOO_MANY);
	assert_int_equal(parsed(RECORD("!", ","), 1, 0, &f), SERVICE_BAD_HOST);
	assert_int_equal(parsed(RECORD("\5", "h"), 1, 0, &f), SERVICE_UNKNOWN);
	for (size_t cut = 1; cut <= 19 + 2 * 22; cut++)
		assert_int_equal(parsed(RECORD("!", "h"), 2, cut, &f), SERVICE_UNANSWERED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(as_people_save_it),
		cmocka_unit_test(doubtful_tables_are_refused),
		cmocka_unit_test(limits),
		cmocka_unit_test(the_first_file_wins_entry_by_entry),
		cmocka_unit_test(each_name_leads_to_one_place),
		cmocka_unit_test(answers_of_dns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
