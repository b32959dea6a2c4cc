/*
 * Makes the corpora of the fuzz targets from our own encoders: seed DIRECTORY. The same program
 * makes the same files.
 */
#include "seed.h"

#include "cell_help.h"
#include "story.h"
#include "master/access/handle.h"
#include "wire/sequencer.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

static const char *directory; /* as the program was told */

static void make_directory(const char *path)
{
	if (mkdir(path, 0777) != 0 && errno != EEXIST) {
		perror(path);
		exit(1);
	}
}

void seed_write(const char *target, const char *name, struct bytes b)
{
	char path[4096];
	FILE *file;

	snprintf(path, sizeof(path), "%s/%s", directory, target);
	make_directory(path);
	snprintf(path, sizeof(path), "%s/%s/%s", directory, target, name);
	file = fopen(path, "wb");
	if (file == NULL || fwrite(b.data, 1, b.size, file) != b.size || fclose(file) != 0) {
		perror(path);
		exit(1);
	}
}

void seed_append(struct buffer *b, struct bytes more)
{
	bool fits = buffer_append(b, more);

	CHECK(fits);
}

void seed_number(struct buffer *b, uint64_t n, unsigned width)
{
	for (unsigned i = 0; i < width; i++) {
		uint8_t byte = (uint8_t)(n >> (8 * i));

		seed_append(b, (struct bytes){&byte, 1});
	}
}

void seed_run(struct buffer *b, struct bytes run)
{
	seed_number(b, run.size, 2);
	seed_append(b, run);
}

static void encode(const struct entry *e, struct buffer *ret_bytes)
{
	enum error error = codec_encode_entry(e, ret_bytes);

	CHECK(error == ERROR_OK);
}

/* All rows of a cell, as rows_fuzz.c reads them. */
static void write_rows(const struct cell *c, const char *name)
{
	struct row row = {.kind = 0}, next;
	struct buffer all, one;

	buffer_init(&all, 1 << 16);
	buffer_init(&one, 1 << 16);
	for (; cell_row_after(c, &row, &next); row = next) {
		enum error e;

		buffer_clear(&one);
		e = codec_encode_row(&next, &one);
		CHECK(e == ERROR_OK);
		seed_number(&all, next.kind, 1);
		seed_number(&all, next.key, 8);
		seed_run(&all, buffer_view(&one));
	}
	seed_write("rows", name, buffer_view(&all));
	buffer_release(&all);
	buffer_release(&one);
}

/* A root at revision 2, and a guest at revision 3 that holds a lock and waits for it. */
static void write_znodes(void)
{
	/* This packed operation creates /p (znode/packed_ops.h). */
	static const uint8_t packed[] = {ZNODE_CREATE, [6] = 2, [14] = '/', 'p'};
	const struct znode_op ops[] = {
		{.kind = ZNODE_CREATE, .path = bytes_of_text("/l"), .container = true},
		{.kind = ZNODE_WRITE, .path = bytes_of_text("/l")},
		{.kind = ZNODE_CREATE,
		 .path = bytes_of_text("/l/n"),
		 .mode = LOCK_EXCLUSIVE,
		 .numbered = true,
		 .ephemeral = true},
	};
	const struct entry entries[] = {
		{.kind = ENTRY_NODE_CREATE, .node_create = {bytes_of_text("/z"), NODE_ZNODE}},
		{.kind = ENTRY_VISIT, .visit = {2, bytes_of_text("sixteen bytes..."), NS_PER_S}},
		{.kind = ENTRY_CHANGE, .session = {3}, .change = {2, 3, 1, BYTES_NONE, 2, ops}},
		{.kind = ENTRY_CHANGE, .session = {3}, .change = {2, 3, 2, BYTES_NONE, 1, &ops[2]}},
		{.kind = ENTRY_CHANGE, .session = {3}, .change = {2, 3, 3, BYTES_NONE, 1, &ops[2]}},
		{.kind = ENTRY_CHANGE, .session = {3}, .change = {2, 3, 4, .part = {{packed, 9}}}},
		{.kind = ENTRY_CHANGE,
		 .session = {3},
		 .change = {2, 3, 5, .part = {{packed + 9, 7}, 9, true}}},
		{.kind = ENTRY_CHANGE, .session = {3}, .change = {2, 3, 6, .part = {{packed, 9}}}},
	};
	struct cell *c = cell_of_genesis();
	struct buffer all, one;

	buffer_init(&all, 1 << 16);
	buffer_init(&one, 1 << 16);
	for (size_t i = 0; i < sizeof(entries) / sizeof(entries[0]); i++) {
		struct outcome o;

		buffer_clear(&one);
		encode(&entries[i], &one);
		seed_run(&all, buffer_view(&one));
		cell_apply(c, &entries[i], &o);
		CHECK(o.result.error == ERROR_OK);
	}
	write_rows(c, "znodes");
	seed_write("apply", "znodes", buffer_view(&all));
	buffer_release(&all);
	buffer_release(&one);
	cell_free(c);
}

static void write_story(void)
{
	struct cell *c = cell_of_genesis();
	struct value_builder builder;
	struct buffer all, one;
	struct value *v;

	buffer_init(&all, 1 << 16);
	buffer_init(&one, 1 << 16);
	value_builder_init(&builder);
	write_rows(c, "genesis");
	for (size_t i = 0; i < STORY_COUNT; i++) {
		struct outcome o;
		bool fits;

		buffer_clear(&one);
		encode(&story[i], &one);
		seed_run(&all, buffer_view(&one));
		fits = value_builder_add(&builder, buffer_view(&one));
		CHECK(fits);
		cell_apply(c, &story[i], &o);
		if (i == 11)
			write_rows(c, "busy");
	}
	write_rows(c, "end");
	seed_write("apply", "story", buffer_view(&all));
	v = value_builder_finish(&builder);
	seed_write("value", "story", value_bytes(v));
	seed_write("value", "noop", BYTES_NONE);
	value_unref(v);
	value_builder_release(&builder);
	buffer_release(&all);
	buffer_release(&one);
	cell_free(c);
}

/* ---- texts ---- */

static void text(const char *target, const char *name, const char *content)
{
	seed_write(target, name, bytes_of_text(content));
}

/* So many times the same, behind a beginning. */
static void repeated(const char *target, const char *name, const char *start, const char *again,
		     size_t count)
{
	struct buffer b;

	buffer_init(&b, SEED_MAX_BYTES);
	seed_append(&b, bytes_of_text(start));
	while (count-- > 0)
		seed_append(&b, bytes_of_text(again));
	seed_write(target, name, buffer_view(&b));
	buffer_release(&b);
}

/* At each limit of names, and one beyond it. */
static void write_limits(void)
{
	repeated("path", "deepest", "/ls/local", "/a", 128);
	repeated("path", "too-deep", "", "/a", 129);
	repeated("path", "longest-name", "/ls/local/", "n", 255);
	repeated("path", "name-too-long", "/", "n", 256);
	repeated("path", "longest", "/ls/local", "/2345678", 128);
	repeated("path", "too-long", "/23456789", "/2345678", 127);
	repeated("path", "longest-cell", "/ls/", "c", 63);
	repeated("path", "cell-too-long", "/ls/", "c", 64);
	text("path", "surrogates", "/\xed\x9f\xbf/\xed\xa0\x80");
	text("path", "low-surrogate", "/\xed\xb0\x80");
	text("path", "beyond-unicode", "/\xf4\x8f\xbf\xbf/\xf4\x90\x80\x80");
	text("path", "overlong", "/\xf0\x8f\xbf\xbf");
	text("path", "delete", "/a\x7f");
	text("path", "controls", "/\xc2\x9f");
	text("path", "up", "/a/..");
	text("path", "here", "/a/./b");
}

static void write_texts(void)
{
	static const uint8_t dns[] = "\0\1\x81\x80\0\1\0\1\0\0\0\0\1x\0\0!\0\1"
				     "\xc0\x0c\0!\0\1\0\0\0\0\0\x0a\0\0\0\0\0\7\1h\xc0\x0c";

	write_limits();
	text("path", "root", "/ls/local");
	text("path", "deep", "/ls/cell-1.a_b/a/b.c/\xc3\xa9\xe2\x82\xac\xf0\x9f\x94\x92");
	text("path", "inner", "/a/b");
	text("path", "dots", "/ls/local/../x//");
	text("sequencer", "exclusive", "1:x:5:9.0:9:1:/ls/local/job");
	text("sequencer", "shared", "1:s:9007199254740991:10.4294967295:7:3:/ls/local");
	text("config", "all",
	     "[chubbyd]\ndata = /var/lib/chubby\nlisten = 127.0.0.1:7401\nlisten-peer = [::1]:7\n"
	     "listen-web=h:1\nlease-ms = 400\nheartbeat-ms = 100\ndrift-ppm = 1000\n"
	     "keep-slots = 5\ninsecure-plaintext-beyond-loopback = no\ndie-with-parent = yes\n"
	     "log-level = debug ; said\n");
	text("config", "wrong", "[chubbyd]\nlease-ms = 1x\n[other]\nx\n");
	text("ini", "forms",
	     "\xef\xbb\xbf# c\r\n  [S] ; c\r\nA_b = \"c # d\" # e\n\tf:g\u00a0\rh = i:1,\n  j:2,\n"
	     "\n k:3\nbad = 'l'");
	text("ini", "quote", "a = 'b', c\n");
	text("http", "claim", "/ls/local/a%2Fb?id=x+%41&for=1h30m&wait=5&shared=1&owner=o");
	text("http", "extend", "/ls/prod/a/b?id=x&for=7d&token=12");
	text("http", "head", "GET /?a&b HTTP/1.1\r\nCookie: a;b\r\n\r\nGET");
	text("http", "headers",
	     "PUT /a HTTP/1.0\r\nHost: h \r\nAuthorization:\tBearer s\r\nOrigin:\r\n"
	     "Sec-Fetch-Site: none\nConnection: a, Keep-Alive\r\n\r\n");
	text("http", "framing",
	     "HEAD / HTTP/1.1\r\nContent-Length: 00\r\nTransfer-Encoding: chunked\r\n"
	     "Expect: 100-continue\r\nConnection: close\r\n\r\n");
	text("http", "last_chunk", "00;a=b\r\nX: y\r\n\r\n");
	text("http", "secrets", "# c\r\nci /ls/local/a/ 0123456789abcdef # d\n");
	text("sasl", "lines", "# c\na = b\nc=d\n");
	text("sasl", "jaas", "/* c */ Server { m required // d\nuser_a=\"b\\\"\" user_c=d; };");
	text("sasl", "token",
	     "username=\"a\", realm=\"zk-sasl-md5\", nonce=\"00000000000000000000000000000000\","
	     " nc=00000001, cnonce=\"c\\\"\", digest-uri=\"zookeeper/zk-sasl-md5\", qop=auth, "
	     "authzid=\"a\", response=0");
	text("settings", "all",
	     "# mine\n[chubby]\nservers = a:1,b:2\ncell = local\ntimeout = 2.5s\n[other]\nx=1\n");
	text("settings", "time", "250ms");
	text("cells", "table",
	     "domain = a.b.\n[c]\nservers = a:1,\n b:2\ntls = /d\n[e]\ntls = none\n"
	     "id = 000102030405060708090a0b0c0d0eff\n");
	seed_write("cells", "dns", (struct bytes){dns, sizeof(dns) - 1});
	text("recipe_nodes", "slot", "slot-256\n0 then 3");
	text("recipe_nodes", "batch", "batch-00000000000000000007\n5 1000");
	text("recipe_nodes", "tries", "job-00000000000000000009.tries\n3 2");
	text("recipe_nodes", "failed", "job-00000000000000000009.failed-4\n");
	text("servers", "three", "127.0.0.1:7401,[::1]:7402 host.example:65535");
	text("servers", "wrong", "host:0,:1,host");
	text("servers", "socket", "unix:/run/chubby/socket, a:1");
}

static void write_fence_url(void)
{
	text("fence_url", "all", "user:pa%2Fss@db.example.org:5432/shop?sslmode=require&a=%40");
	text("fence_url", "ipv6", "u@[::1]:7/0");
	text("fence_url", "socket", "@/postgres?host=/run/postgresql&password=x");
	text("fence_url", "slash-in-password", "u:1/x@h");
	text("fence_url", "bad-escape", "h/%0");
	text("fence_url", "many",
	     "h?a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&a=b&c=d");
}

/* A principal, and the files a, b and c. */
static void write_access(void)
{
	static const char included[] = "uid:7\0@b\n@a\0@c # d\r\n@a\0\n\tuid:7\n";
	static const char stars[] = "dns:x.y\0\xef\xbb\xbf"
				    "dns:*\r*\0\0";
	static const char missed[] = "uid:1\0#uid:1\nuid:1#\nuid:1 1\n@nobody\0uid:1\0uid:1";

	seed_write("access", "included",
		   (struct bytes){(const uint8_t *)included, sizeof(included) - 1});
	seed_write("access", "stars", (struct bytes){(const uint8_t *)stars, sizeof(stars) - 1});
	seed_write("access", "missed", (struct bytes){(const uint8_t *)missed, sizeof(missed) - 1});
}

static void write_handle(void)
{
	static const uint8_t key[HANDLE_KEY_BYTES] = {7, 7, 7, 7}; /* handle_fuzz.c's */
	struct handle_token t = {{3}, 6, {7}, {1}, HANDLE_READ | HANDLE_WRITE, 6};
	uint8_t token[HANDLE_TOKEN_BYTES];

	handle_seal(&t, key, token);
	seed_write("handle", "sealed", (struct bytes){token, sizeof(token)});
}

int main(int argc, char **argv)
{
	if (argc != 2) {
		fprintf(stderr, "usage: %s DIRECTORY\n", argv[0]);
		return 64;
	}
	directory = argv[1];
	make_directory(directory);
	write_texts();
	write_fence_url();
	write_access();
	write_handle();
	write_story();
	write_znodes();
	seed_messages();
	seed_http2();
	seed_machines();
	seed_zookeeper();
	seed_import();
	return 0;
}
