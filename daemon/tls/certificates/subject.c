/*
 * Writes the subject of a certificate by RFC 2253, in the dialect of Java. ACLs that come from
 * ZooKeeper have that text. OpenSSL's own has more keywords, and other escapes.
 */
#include "tls/certificates/certificate.h"

#include <stdio.h>
#include <string.h>

static const char *keyword_of(const ASN1_OBJECT *attribute)
{
	static const struct {
		int nid;
		const char *word;
	} words[] = {
		{NID_commonName, "CN"},        {NID_countryName, "C"},
		{NID_localityName, "L"},       {NID_stateOrProvinceName, "ST"},
		{NID_organizationName, "O"},   {NID_organizationalUnitName, "OU"},
		{NID_streetAddress, "STREET"}, {NID_domainComponent, "DC"},
		{NID_userId, "UID"},
	};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (OBJ_obj2nid(attribute) == words[i].nid)
			return words[i].word;
	}
	return NULL;
}

static bool add_text(struct buffer *b, const char *text)
{
	return buffer_append(b, bytes_of_text(text));
}

static bool is_blank(unsigned char c)
{
	return c == ' ' || c == '\r';
}

static bool add_escaped(struct buffer *b, const ASN1_STRING *value)
{
	unsigned char *text = NULL;
	const int size = ASN1_STRING_to_UTF8(&text, value);
	int first = 0, end = size;
	bool good = size >= 0;

	while (first < size && is_blank(text[first]))
		first++;
	while (end > first && is_blank(text[end - 1]))
		end--;
	for (int i = 0; good && i < size; i++) {
		if (text[i] == '\0') {
			good = add_text(b, "\\00");
			continue;
		}
		if (i < first || i >= end || strchr(",=+<>#;\"\\", text[i]) != NULL)
			good = add_text(b, "\\");
		good = good && buffer_append(b, (struct bytes){text + i, 1});
	}
	OPENSSL_free(text);
	return good;
}

/* An attribute without a keyword is its number, and its encoded value in hexadecimal. */
static bool add_encoded(struct buffer *b, const ASN1_OBJECT *attribute, const ASN1_STRING *value)
{
	char number[SUBJECT_MAX_BYTES + 1], digits[3];
	unsigned char *encoded = NULL;
	const int size = i2d_ASN1_PRINTABLE(value, &encoded);
	bool good = size > 0 && OBJ_obj2txt(number, sizeof(number), attribute, 1) > 0 &&
		    add_text(b, number) && add_text(b, "=#");

	for (int i = 0; good && i < size; i++) {
		snprintf(digits, sizeof(digits), "%02x", encoded[i]);
		good = add_text(b, digits);
	}
	OPENSSL_free(encoded);
	return good;
}

static bool add_entry(struct buffer *b, const X509_NAME_ENTRY *entry)
{
	const ASN1_OBJECT *attribute = X509_NAME_ENTRY_get_object(entry);
	const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
	const char *keyword = keyword_of(attribute);

	if (keyword == NULL)
		return add_encoded(b, attribute, value);
	return add_text(b, keyword) && add_text(b, "=") && add_escaped(b, value);
}

static int set_at(const X509_NAME *name, int index)
{
	return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

char *text_of_subject(const X509 *certificate)
{
	const X509_NAME *name = X509_get_subject_name(certificate);
	struct buffer b;
	bool good = true;
	char *text;

	buffer_init(&b, SUBJECT_MAX_BYTES);
	/* The sets of attributes are written from the last to the first, each in its own order. */
	for (int end = X509_NAME_entry_count(name), first; good && end > 0; end = first) {
		first = end - 1;
		while (first > 0 && set_at(name, first - 1) == set_at(name, first))
			first--;
		for (int i = first; good && i < end; i++)
			good = (b.size == 0 || add_text(&b, i > first ? "+" : ",")) &&
			       add_entry(&b, X509_NAME_get_entry(name, i));
	}
	text = good ? bytes_to_text(buffer_view(&b)) : NULL;
	buffer_release(&b);
	return text;
}
