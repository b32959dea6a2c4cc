/*
 * cache_library: the cache of libchubby against a real cell. One argument: what to try. Exit status
 * 1, and a sentence, if something does not hold. cache_library_test.py runs it.
 */
#include "cache_library.h"

#include <stdarg.h>

#include "driver/cache.h"
#include "transport/transport.h"

struct sent sent;
_Atomic(struct chubby *) disturbed;

__typeof__(transport_send) real_send __asm__("__real_transport_send");
__typeof__(transport_send) counted_send __asm__("__wrap_transport_send");

bool counted_send(struct transport_user *user, uint64_t link, uint64_t call_id,
		  const struct request *r)
{
	sent.requests += r->kind != MESSAGE_KEEP_ALIVE;
	sent.opens += r->kind == MESSAGE_OPEN;
	sent.closes += r->kind == MESSAGE_CLOSE;
	sent.for_copies += r->cache;
	sent.for_leases += r->kind == MESSAGE_KEEP_ALIVE && r->keep_alive.reads_cache;
	if (disturbed != NULL && r->kind == MESSAGE_READ_DIR && r->read_dir.after.size > 0)
		cache_drop(disturbed, bytes_of_text(ROOT "elsewhere"));
	return real_send(user, link, call_id, r);
}

struct chubby *connected(const char *name, ...)
{
	struct chubby_config *config = chubby_config_new();
	struct chubby *cell;
	va_list more;

	WANT_OK(chubby_config_set(config, "connect", "60s", &error));
	WANT_OK(chubby_config_set(config, "lease", "60s", &error));
	va_start(more, name);
	for (; name != NULL; name = va_arg(more, const char *))
		WANT_OK(chubby_config_set(config, name, va_arg(more, const char *), &error));
	va_end(more);
	WANT_OK(chubby_config_connect(config, NULL, NULL, &cell, &error));
	chubby_config_free(config);
	return cell;
}

struct chubby_handle *opened(struct chubby *cell, const char *path, int flags)
{
	struct chubby_handle *h;

	WANT_OK(chubby_open(cell, path, flags, NULL, 0, &h, NULL, &error));
	return h;
}

void put(struct chubby *cell, const char *path, const char *text)
{
	struct chubby_handle *h = opened(cell, path, CHUBBY_WRITE | CHUBBY_CREATE);

	WANT_OK(chubby_set(h, text, strlen(text), 0, NULL, &error));
	chubby_close(h);
}

void make_directory(struct chubby *cell, const char *path)
{
	chubby_close(opened(cell, path, CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_DIRECTORY));
}

void delete_node(struct chubby *cell, const char *path)
{
	struct chubby_handle *h = opened(cell, path, CHUBBY_WRITE);

	WANT_OK(chubby_delete(h, &error));
	chubby_close(h);
}

static bool has_text(struct chubby_contents *contents, const char *text)
{
	const bool has = contents->size_bytes == strlen(text) && strcmp(contents->data, text) == 0;

	chubby_contents_free(contents);
	return has;
}

bool reads(struct chubby *cell, const char *path, const char *text)
{
	struct chubby_contents contents;

	WANT_OK(chubby_read(cell, path, &contents, NULL, &error));
	return has_text(&contents, text);
}

bool got(struct chubby_handle *h, const char *text)
{
	struct chubby_contents contents;

	WANT_OK(chubby_get(h, &contents, NULL, &error));
	return has_text(&contents, text);
}

enum chubby_code read_code(struct chubby *cell, const char *path)
{
	struct chubby_contents contents = {0};
	enum chubby_code code = chubby_read(cell, path, &contents, NULL, &error);

	chubby_contents_free(&contents);
	return code;
}

enum chubby_code get_code(struct chubby_handle *h)
{
	struct chubby_contents contents = {0};
	enum chubby_code code = chubby_get(h, &contents, NULL, &error);

	chubby_contents_free(&contents);
	return code;
}

void reopen_until_silent(struct chubby *cell, const char *path, const char *text)
{
	unsigned requests;

	do {
		struct chubby_handle *h;

		requests = sent.requests;
		h = opened(cell, path, CHUBBY_READ);
		WANT(strcmp(chubby_path(h), path) == 0 && got(h, text));
		chubby_close(h);
	} while (sent.requests != requests);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} modes[] = {
		{"files", run_files},         {"names", run_names},
		{"refusals", run_refusals},   {"named", run_named},
		{"rights", run_rights},       {"rarely", run_rarely},
		{"limit", run_limit},         {"handles", run_handles},
		{"rests", run_rests},         {"silent", run_silent},
		{"threads", run_threads},     {"disconnect", run_disconnect},
		{"cancelled", run_cancelled},
	};

	alarm(100); /* this ends every loop that waits for something in vain */
	for (size_t i = 0; argc == 2 && i < sizeof(modes) / sizeof(modes[0]); i++) {
		if (strcmp(argv[1], modes[i].name) != 0)
			continue;
		modes[i].run();
		return 0;
	}
	fprintf(stderr, "usage: cache_library MODE\n");
	return 64;
}
