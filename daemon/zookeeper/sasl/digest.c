/* The tokens of DIGEST-MD5, and their hashes (RFC 2831, section 2.1). */
#include "zookeeper/sasl/sasl.h"

#include <string.h>
#include <strings.h>

#include "base/check.h"

#define REALM "zk-sasl-md5"
#define URI "zookeeper/" REALM
#define FIRST_USE "00000001"
/* With this limit, every token and every input of the hash fits into a struct sasl_token. */
#define VALUE_MAX_BYTES 512

enum field { USER, IN_REALM, NONCE, CNONCE, USE, QOP, DIGEST_URI, RESPONSE, AUTHZID, FIELD_COUNT };

static const char field_names[FIELD_COUNT][12] = {
	"username", "realm", "nonce", "cnonce", "nc", "qop", "digest-uri", "response", "authzid",
};

struct fields {
	struct bytes of[FIELD_COUNT]; /* an absent field has no `data` */
	struct sasl_token values;     /* without their quotes and escapes */
};

/* ---- writing -------------------------------------------------------------------------------- */

struct bytes sasl_token_view(const struct sasl_token *t)
{
	return (struct bytes){t->data, t->size};
}

static void put_byte(struct sasl_token *t, uint8_t byte)
{
	CHECK(t->size < sizeof(t->data));
	t->data[t->size++] = byte;
}

static void put(struct sasl_token *t, const char *prefix, struct bytes b)
{
	for (; *prefix != '\0'; prefix++)
		put_byte(t, (uint8_t)*prefix);
	for (size_t i = 0; i < b.size; i++)
		put_byte(t, b.data[i]);
}

static void put_hex(struct sasl_token *t, const char *prefix, const uint8_t *data, size_t size)
{
	static const uint8_t digits[] = "0123456789abcdef";

	put(t, prefix, BYTES_NONE);
	for (size_t i = 0; i < size; i++) {
		put_byte(t, digits[data[i] >> 4]);
		put_byte(t, digits[data[i] & 15]);
	}
}

static void put_quoted(struct sasl_token *t, const char *prefix, struct bytes b)
{
	put(t, prefix, bytes_of_text("\""));
	for (size_t i = 0; i < b.size; i++) {
		if (b.data[i] == '"' || b.data[i] == '\\')
			put_byte(t, '\\');
		put_byte(t, b.data[i]);
	}
	put_byte(t, '"');
}

/* A credential is hashed in ISO 8859-1 if that has all its characters, and otherwise in UTF-8. */
static void put_credential(struct sasl_token *t, const char *prefix, struct bytes b)
{
	const size_t start = t->size;

	put(t, prefix, BYTES_NONE);
	for (size_t i = 0; i < b.size; i++) {
		if (b.data[i] < 0x80) {
			put_byte(t, b.data[i]);
		} else if ((b.data[i] & 0xfe) == 0xc2 && i + 1 < b.size) {
			put_byte(t, (uint8_t)(b.data[i] << 6 | (b.data[i + 1] & 0x3f)));
			i++;
		} else {
			t->size = start;
			put(t, prefix, b);
			return;
		}
	}
}

/* ---- reading -------------------------------------------------------------------------------- */

#define BLANKS " \t\r\n"

static bool is(struct bytes b, const char *text)
{
	return b.data != NULL && b.size == strlen(text) &&
	       strncasecmp((const char *)b.data, text, b.size) == 0;
}

static bool value_read(const char **at, struct sasl_token *values, struct bytes *ret_value)
{
	const size_t start = values->size;
	const char *p = *at + strspn(*at, BLANKS);

	if (*p == '"') {
		for (p++; *p != '"'; p++) {
			p += *p == '\\';
			if (*p == '\0')
				return false;
			put_byte(values, (uint8_t)*p);
		}
		p++;
	} else {
		put(values, "", (struct bytes){(const uint8_t *)p, strcspn(p, BLANKS ",")});
		p += values->size - start;
	}
	*at = p + strspn(p, BLANKS);
	*ret_value = (struct bytes){values->data + start, values->size - start};
	return ret_value->size <= VALUE_MAX_BYTES && (**at == ',' || **at == '\0');
}

/* Unknown fields are ignored. A known field must not be repeated. */
static bool fields_read(struct bytes token, struct fields *f)
{
	char text[SASL_TOKEN_MAX_BYTES + 1] = "";

	if (token.size == 0 || token.size > SASL_TOKEN_MAX_BYTES ||
	    memchr(token.data, '\0', token.size) != NULL)
		return false;
	memcpy(text, token.data, token.size);
	for (const char *at = text + strspn(text, BLANKS ","); *at != '\0';
	     at += strspn(at, BLANKS ",")) {
		const struct bytes name = {(const uint8_t *)at, strcspn(at, BLANKS "=,")};
		struct bytes value;

		at += name.size + strspn(at + name.size, BLANKS);
		if (*at++ != '=' || !value_read(&at, &f->values, &value))
			return false;
		for (int i = 0; i < FIELD_COUNT; i++) {
			if (!is(name, field_names[i]))
				continue;
			if (f->of[i].data != NULL)
				return false;
			f->of[i] = value;
		}
	}
	return true;
}

/* ---- the exchange --------------------------------------------------------------------------- */

/* Hashes the token's bytes, and empties it. */
static void hash_take(sasl_md5 *md5, struct sasl_token *t, uint8_t ret_hash[SASL_HASH_BYTES])
{
	md5(sasl_token_view(t), ret_hash);
	t->size = 0;
}

/* Appends the hash that proves knowledge of the password. The two sides differ in `method`. */
static void put_proof(struct sasl_token *to, sasl_md5 *md5, const struct fields *f,
		      struct bytes password, const char *method)
{
	uint8_t secret[SASL_HASH_BYTES], a1[SASL_HASH_BYTES], a2[SASL_HASH_BYTES];
	uint8_t proof[SASL_HASH_BYTES];
	struct sasl_token t = {0};

	put_credential(&t, "", f->of[USER]);
	put_credential(&t, ":", f->of[IN_REALM]);
	put_credential(&t, ":", password);
	hash_take(md5, &t, secret);

	put(&t, "", (struct bytes){secret, sizeof(secret)});
	put(&t, ":", f->of[NONCE]);
	put(&t, ":", f->of[CNONCE]);
	if (f->of[AUTHZID].data != NULL)
		put(&t, ":", f->of[AUTHZID]);
	hash_take(md5, &t, a1);

	put(&t, method, f->of[DIGEST_URI]);
	hash_take(md5, &t, a2);

	put_hex(&t, "", a1, sizeof(a1));
	put(&t, ":", f->of[NONCE]);
	put(&t, ":" FIRST_USE ":", f->of[CNONCE]);
	put_hex(&t, ":auth:", a2, sizeof(a2));
	hash_take(md5, &t, proof);
	put_hex(to, "", proof, sizeof(proof));
}

static void server_proof(sasl_md5 *md5, const struct fields *f, struct bytes password,
			 struct sasl_token *ret_proof)
{
	ret_proof->size = 0;
	put(ret_proof, "rspauth=", BYTES_NONE);
	put_proof(ret_proof, md5, f, password, ":");
}

void sasl_challenge(const uint8_t nonce[SASL_NONCE_BYTES], struct sasl_token *ret_challenge)
{
	ret_challenge->size = 0;
	put_hex(ret_challenge, "realm=\"" REALM "\",nonce=\"", nonce, SASL_NONCE_BYTES);
	put(ret_challenge, "\",charset=utf-8,algorithm=md5-sess", BYTES_NONE);
}

const char *sasl_verify(sasl_md5 *md5, const struct sasl_users *users,
			const uint8_t nonce[SASL_NONCE_BYTES], struct bytes response,
			const struct sasl_user **ret_user, struct sasl_token *ret_proof)
{
	struct sasl_token expected = {0};
	const struct sasl_user *user;
	struct fields f = {0};
	struct bytes password;

	if (!fields_read(response, &f) || f.of[CNONCE].size == 0)
		return "its SASL response is malformed; only DIGEST-MD5 is supported";
	put_hex(&expected, "", nonce, SASL_NONCE_BYTES);
	if (!bytes_equal(f.of[NONCE], sasl_token_view(&expected)) || !is(f.of[USE], FIRST_USE))
		return "its SASL response does not belong to the challenge";
	if (f.of[QOP].data != NULL && !is(f.of[QOP], "auth"))
		return "it asks for a SASL security layer; use qop=auth and TLS instead";
	if (!is(f.of[IN_REALM], REALM) || !is(f.of[DIGEST_URI], URI))
		return "its SASL service must be zookeeper, and its host and realm " REALM;
	/* An unknown user costs the same work, so that the delay does not reveal who exists. The
	 * comparison need not take constant time, because each nonce allows only one attempt. */
	user = sasl_users_find(users, f.of[USER]);
	password = bytes_of_text(user != NULL ? user->password : "");
	expected.size = 0;
	put_proof(&expected, md5, &f, password, "AUTHENTICATE:");
	if (user == NULL)
		return "its SASL user is not in the file of --sasl-users";
	if (!bytes_equal(f.of[RESPONSE], sasl_token_view(&expected)))
		return "its SASL password is wrong";
	/* As in ZooKeeper, the client acts as the authenticated user, whatever its authzid says. */
	*ret_user = user;
	server_proof(md5, &f, password, ret_proof);
	return NULL;
}

const char *sasl_respond(sasl_md5 *md5, struct bytes name, struct bytes password,
			 const uint8_t nonce[SASL_NONCE_BYTES], struct bytes challenge,
			 struct sasl_token *ret_response, struct sasl_token *ret_proof)
{
	struct sasl_token cnonce = {0};
	struct fields f = {0};

	if (name.size > SASL_NAME_MAX_BYTES || password.size > SASL_PASSWORD_MAX_BYTES)
		return "a SASL user name has at most 250 bytes, and a password at most 1,024";
	if (!fields_read(challenge, &f) || f.of[NONCE].size == 0)
		return "the server does not offer SASL DIGEST-MD5";
	put_hex(&cnonce, "", nonce, SASL_NONCE_BYTES);
	f.of[USER] = name;
	f.of[CNONCE] = sasl_token_view(&cnonce);
	f.of[DIGEST_URI] = bytes_of_text(URI);
	f.of[AUTHZID] = BYTES_NONE;

	ret_response->size = 0;
	put_quoted(ret_response, "charset=utf-8,username=", name);
	put_quoted(ret_response, ",realm=", f.of[IN_REALM]);
	put_quoted(ret_response, ",nonce=", f.of[NONCE]);
	put_quoted(ret_response, ",nc=" FIRST_USE ",cnonce=", f.of[CNONCE]);
	put(ret_response, ",digest-uri=\"" URI "\",qop=auth,response=", BYTES_NONE);
	put_proof(ret_response, md5, &f, password, "AUTHENTICATE:");
	server_proof(md5, &f, password, ret_proof);
	return NULL;
}
