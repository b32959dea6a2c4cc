#include "admin/pki/subject.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/units.h"
#include "base/check.h"
#include "base/ids.h"

#define NAME_MAX_BYTES 64u
#define HOST_MAX_BYTES 253u
#define LABEL_MAX_BYTES 63u
#define HOSTS_MAX 16

static const char letters_digits[] =
	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
static const char digits[] = "0123456789";

static enum error refuse(char *sentence, char **ret_trouble)
{
	*ret_trouble = sentence;
	return ERROR_INVALID_ARGUMENT;
}

/* Whether the name has parts between slashes, none of them empty or made of dots, so that a name
 * cannot lead into "administrator/". */
static bool name_valid(const char *name)
{
	size_t size = strlen(name);

	if (size == 0 || size > NAME_MAX_BYTES)
		return false;
	for (const char *part = name;; part++) {
		size_t length = strcspn(part, "/");

		if (length == 0 || strspn(part, ".") == length)
			return false;
		for (size_t i = 0; i < length; i++) {
			if (strchr(letters_digits, part[i]) == NULL &&
			    strchr("._-", part[i]) == NULL)
				return false;
		}
		part += length;
		if (*part == '\0')
			return true;
	}
}

/* Whether the name is "1" to "255", without leading zeros. */
static bool number_valid(const char *name)
{
	uint64_t n;

	return name[0] != '0' && number_parse(name, &n) && n <= REPLICA_ID_MAX;
}

/* ---- hosts ----------------------------------------------------------------------------------- */

/* NULL, or what is wrong with the name. */
static const char *host_trouble(const char *host)
{
	size_t size = strlen(host), label = 0;

	if (size == 0)
		return "it is empty";
	if (size > HOST_MAX_BYTES)
		return "it is longer than 253 bytes";
	if (strchr(host, ':') != NULL)
		return "this is no address; a port does not belong here";
	for (const char *at = host;; at += label + 1) {
		label = strcspn(at, ".");
		if (label == 0 || label > LABEL_MAX_BYTES)
			return "between dots are 1 to 63 letters, digits, '-' and '_'";
		for (size_t i = 0; i < label; i++) {
			if (strchr(letters_digits, at[i]) == NULL && strchr("-_", at[i]) == NULL)
				return "between dots are 1 to 63 letters, digits, '-' and '_'";
		}
		if (at[label] != '\0')
			continue;
		return strspn(at, digits) == label ? "this is neither an address nor a name" : NULL;
	}
}

static enum error add_host(GENERAL_NAMES *names, struct bytes text, char **ret_trouble)
{
	bool bracketed = text.size > 2 && text.data[0] == '[' && text.data[text.size - 1] == ']';
	char host[HOST_MAX_BYTES + 2];
	uint8_t address[16];
	const char *trouble;

	if (bracketed)
		text = (struct bytes){text.data + 1, text.size - 2};
	snprintf(host, sizeof(host), "%.*s", (int)text.size, (const char *)text.data);
	if (inet_pton(AF_INET6, host, address) == 1 ||
	    (!bracketed && inet_pton(AF_INET, host, address) == 1)) {
		CHECK(names_add_host(names, host, true));
		return ERROR_OK;
	}
	trouble = bracketed ? "this is no IPv6 address" : host_trouble(host);
	if (trouble != NULL)
		return refuse(mem_format("the host \"%s\": %s", host, trouble), ret_trouble);
	CHECK(names_add_host(names, host, false));
	return ERROR_OK;
}

static enum error add_hosts(GENERAL_NAMES *names, const char *hosts, char **ret_trouble)
{
	enum error e = ERROR_OK;
	int count = 0;

	for (const char *at = hosts; e == ERROR_OK; at++) {
		size_t size = strcspn(at, ",");

		if (++count > HOSTS_MAX)
			return refuse(mem_format("at most %d hosts", HOSTS_MAX), ret_trouble);
		e = add_host(names, (struct bytes){(const uint8_t *)at, size}, ret_trouble);
		at += size;
		if (*at == '\0')
			break;
	}
	return e;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static enum error check(const struct pki_subject *w, char **ret_trouble)
{
	if (w->kind == PKI_REPLICA && !number_valid(w->name))
		return refuse(mem_format("a replica is a number from 1 to %u, not \"%s\"",
					 REPLICA_ID_MAX, w->name),
			      ret_trouble);
	if (w->kind == PKI_REPLICA && w->hosts == NULL)
		return refuse(mem_format("say by which names and addresses replica %s is reached",
					 w->name),
			      ret_trouble);
	if (w->kind != PKI_REPLICA && !name_valid(w->name))
		return refuse(mem_format("a name is 1 to %u letters, digits, '.', '_', '-', with "
					 "single slashes between; not \"%s\"",
					 NAME_MAX_BYTES, w->name),
			      ret_trouble);
	if (w->kind != PKI_REPLICA && w->hosts != NULL)
		return refuse(mem_strdup("only replicas have hosts"), ret_trouble);
	return ERROR_OK;
}

enum error subject_names(const struct pki_subject *w, const char *cell, char ret_uri[PKI_URI_BYTES],
			 GENERAL_NAMES **ret_names, char **ret_trouble)
{
	static const char *const kinds[] = {
		[PKI_REPLICA] = "replica",
		[PKI_CLIENT] = "client",
		[PKI_ADMINISTRATOR] = "administrator",
	};
	enum error e = check(w, ret_trouble);
	GENERAL_NAMES *names;

	if (e != ERROR_OK)
		return e;
	names = GENERAL_NAMES_new();
	CHECK(names != NULL);
	snprintf(ret_uri, PKI_URI_BYTES, "spiffe://%s/%s/%s", cell, kinds[w->kind], w->name);
	CHECK(names_add_uri(names, ret_uri));
	if (w->hosts != NULL)
		e = add_hosts(names, w->hosts, ret_trouble);
	if (e == ERROR_OK)
		*ret_names = names;
	else
		GENERAL_NAMES_free(names);
	return e;
}
