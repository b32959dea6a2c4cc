/* SASL logins, the file of users, and the ACL entries that name users and address ranges. */
#include "zookeeper_fixture.h"

#include "tls/tls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define T bytes_of_text

static struct sasl_users users_of(const char *text)
{
	struct sasl_users users = {0};

	assert_null(sasl_users_parse(T(text), &users));
	return users;
}

static void both_forms_of_the_file_are_read(void **state)
{
	static const char *const files[] = {
		"# users {\r\n b=2\n\na = x \"#=; y \r\n",
		("/* c */ Client { m required user_c=\"${no}\"; };\n// Server {\n"
		 "Server{ a.B required debug=true user_b=2 /**/\n user_a = \"x \\\"#=; y\";};"),
	};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct sasl_users users = users_of(files[i]);

		assert_int_equal(users.count, 2);
		assert_string_equal(sasl_users_find(&users, T("a"))->password, "x \"#=; y");
		assert_string_equal(sasl_users_find(&users, T("b"))->password, "2");
		sasl_users_release(&users);
	}
}

static void utf16_and_any_line_ends_are_read(void **state)
{
	static const uint8_t saved[] = "\xff\xfex\0=\0p\0\r\0y\0=\0q\0";
	struct sasl_users users = {0};
	char *trouble = sasl_users_parse((struct bytes){saved, sizeof(saved) - 2}, &users);

	(void)state;
	assert_non_null(trouble); /* The last character is cut. */
	free(trouble);
	assert_null(sasl_users_parse((struct bytes){saved, sizeof(saved) - 1}, &users));
	assert_int_equal(users.count, 2);
	assert_string_equal(sasl_users_find(&users, T("x"))->password, "p");
	sasl_users_release(&users);
}

static void errors_do_not_show_passwords(void **state)
{
	static const char *const rows[][2] = {
		{"", "no users"},
		{"a = 1\nsecret\n", "line 2"},
		{"a\xc2\xa0= secret", "non-breaking"},
		{"a =\n", "a password has"},
		{"= secret", "a user name has"},
		{"a = secret\na = secret", "twice"},
		{"Server { m required\nuser_a=\"secret;\n};", "line 2"},
		{"Server { m required user_a=\"${secret}\"; };", "without ${"},
		{"Server { Krb5LoginModule required useKeyTab=true; };", "Kerberos"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char *trouble = sasl_users_parse(T(rows[i][0]), &(struct sasl_users){0});

		assert_non_null(trouble);
		assert_non_null(strstr(trouble, rows[i][1]));
		assert_null(strstr(trouble, "secret"));
		free(trouble);
	}
}

static struct got token_send(struct gateway *g, struct zookeeper_client *c, struct bytes token)
{
	zk_write_text(request_begin(g, 1, ZK_SASL), token);
	request_send(g, c);
	return client_get(g, c);
}

/* Returns the error of a login. A stale one answers the challenge of another connection. */
static int32_t login(const char *name, const char *password, bool is_stale)
{
	static const uint8_t nonce[SASL_NONCE_BYTES] = {1};
	struct sasl_users users = users_of("a\"é = one");
	struct gateway *g = gateway_start(
		&(struct zookeeper_config){.sasl_users = &users, .md5 = tls_md5});
	struct zookeeper_client *c = client_connected(g);
	struct got got = token_send(g, c, BYTES_NONE);
	struct sasl_token other, response, proof;

	sasl_challenge(nonce, &other);
	assert_null(sasl_respond(tls_md5, T(name), T(password), nonce,
				 is_stale ? sasl_token_view(&other) : zk_read_text(&got.body),
				 &response, &proof));
	got = token_send(g, c, sasl_token_view(&response));
	assert_int_equal(bytes_equal(zk_read_text(&got.body), sasl_token_view(&proof)),
			 got.error == ZK_OK);
	assert_false(got.body.failed);
	assert_int_equal(got.zxid, 0);
	assert_int_equal(zookeeper_client_end(c),
			 got.error == ZK_OK ? ZOOKEEPER_END_NONE : ZOOKEEPER_END_AUTH);
	gateway_end(g);
	sasl_users_release(&users);
	return got.error;
}

static void login_needs_the_password_and_the_nonce(void **state)
{
	(void)state;
	assert_int_equal(login("a\"é", "one", false), ZK_OK);
	assert_int_equal(login("a\"é", "one", true), ZK_AUTH_FAILED);
	assert_int_equal(login("a\"é", "two", false), ZK_AUTH_FAILED);
	assert_int_equal(login("nobody", "", false), ZK_AUTH_FAILED);
}

static void without_users_the_token_is_null(void **state)
{
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);
	struct got got = token_send(g, c, BYTES_NONE);

	(void)state;
	assert_int_equal(got.error, ZK_OK);
	assert_int_equal(zk_read_int(&got.body), -1);
	assert_int_equal(zookeeper_client_end(c), ZOOKEEPER_END_NONE);
	gateway_end(g);
}

/* The fixture's gateway has no users, and its cell does not announce data format 8. */
static void entries_that_cannot_match_are_refused(void **state)
{
	static const char *const rows[][2] = {
		{"sasl", "kafka"}, {"ip", "10.0.0.0/8"}, {"ip", "::1"},
		{"x509", "alice"}, {"x509", "CN=a,b"},
	};
	struct gateway *g = gateway_start(NULL);
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		zk_write_text(request_begin(g, 1, ZK_SET_ACL), T("/a"));
		zk_write_int(&g->w, 1);
		zk_write_int(&g->w, ZNODE_MAY_ALL);
		zk_write_text(&g->w, T(rows[i][0]));
		zk_write_text(&g->w, T(rows[i][1]));
		zk_write_int(&g->w, -1);
		request_send(g, c);
		assert_int_equal(client_get(g, c).error, ZK_INVALID_ACL);
	}
	gateway_end(g);
}

static bool contains(const char *range, const char *address)
{
	struct buffer rights, client;
	bool allows;

	buffer_init(&rights, ZNODE_RIGHTS_MAX_BYTES);
	buffer_init(&client, ZNODE_RIGHTS_MAX_BYTES);
	assert_true(zk_rights_add(&rights, ZNODE_MAY_READ, T("ip"), T(range)));
	assert_true(zk_rights_add(&client, 0, T("ip"), T(address)));
	assert_false(
		znode_rights_allow(buffer_view(&rights), buffer_view(&client), ZNODE_MAY_WRITE));
	assert_false(znode_rights_allow(buffer_view(&rights), BYTES_NONE, ZNODE_MAY_READ));
	allows = znode_rights_allow(buffer_view(&rights), buffer_view(&client), ZNODE_MAY_READ);
	buffer_release(&rights);
	buffer_release(&client);
	return allows;
}

static void ranges_end_at_their_prefix(void **state)
{
	(void)state;
	assert_true(contains("10.16.3.4/12", "10.31.255.255"));
	assert_false(contains("10.16.3.4/12", "10.32.0.0"));
	assert_false(contains("10.16.3.4/12", "10.15.255.255"));
	assert_true(contains("0.0.0.0/0", "192.0.2.1"));
	assert_false(contains("0.0.0.0/0", "::1"));
	assert_false(contains("::/0", "192.0.2.1"));
	assert_true(contains("0:0:0:0:0:0:0:1", "::1"));
	assert_true(contains("FE80::/10", "fe80::1%eth0"));
	assert_false(contains("2001:db8::/127", "2001:db8::2"));
	assert_false(contains("10.0.0.1/", "10.0.0.1"));
	assert_false(contains("10.0.0.1/33", "10.0.0.1"));
	assert_false(contains("10.0.0.1/256", "10.0.0.1"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_forms_of_the_file_are_read),
		cmocka_unit_test(utf16_and_any_line_ends_are_read),
		cmocka_unit_test(errors_do_not_show_passwords),
		cmocka_unit_test(login_needs_the_password_and_the_nonce),
		cmocka_unit_test(without_users_the_token_is_null),
		cmocka_unit_test(entries_that_cannot_match_are_refused),
		cmocka_unit_test(ranges_end_at_their_prefix),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
