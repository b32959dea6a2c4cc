/* The command line tool's settings file, the input of multi, and a time as people write it. */
#include "fuzz.h"

#include "files/multi_words.h"
#include "settings_text.h"

/* settings.c says what is wrong through this; here it only has to be a sentence. */
void say(const char *format, ...)
{
	char text[512];
	va_list arguments;
	int size;

	va_start(arguments, format);
	size = vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	CHECK(size > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct settings s = {.timeout_ms = -1};
	char *text = bytes_to_text((struct bytes){data, size});
	struct multi_plan plan = {0};
	const char *remark;
	uint8_t *words;
	struct moment m;
	uint64_t n = 0;
	int64_t ms = 0;

	if (number_parse(text, &n))
		CHECK(n == strtoull(text, NULL, 10));
	if (size_parse(text, UINT32_MAX, &n))
		CHECK(n <= UINT32_MAX && n >= strtoull(text, NULL, 10));
	if (duration_parse(text, &ms))
		CHECK(ms >= 0 && duration_cause(text) == NULL);
	if (moment_parse(text, INT64_C(1792922400000), &m, &remark))
		CHECK(m.first_unix_ms > 0);
	if (multi_plan_read(&plan, (struct bytes){data, size}, &words) == 0)
		CHECK(plan.count <= CHUBBY_MULTI_MAX_OPS);
	free(words);
	if (settings_read_text(&s, text))
		CHECK(s.timeout_ms >= -1);
	/* Texts live as long as the program, there. */
	free((void *)(uintptr_t)s.servers);
	free((void *)(uintptr_t)s.cell);
	free(text);
	return 0;
}
