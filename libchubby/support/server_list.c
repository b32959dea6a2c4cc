#include "support/server_list.h"

#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "base/utf8.h"
#include "support/error_report.h"

#define DEFAULT_PORT "7401"

void server_list_release(struct server_list *list)
{
	for (uint32_t i = 0; i < list->count; i++)
		free(list->addresses[i]);
	list->count = 0;
}

/* The size of a separator, or 0. Pasted text has blanks of many kinds between the addresses. */
static size_t separator_at(const char *text)
{
	return *text != '\0' && strchr(",;\r\n", *text) != NULL ? 1 : utf8_blank_at(text);
}

static const char *skip_separators(const char *text)
{
	for (size_t size; (size = separator_at(text)) > 0;)
		text += size;
	return text;
}

static struct bytes until_separator(const char *text)
{
	size_t size = 0;

	while (text[size] != '\0' && separator_at(text + size) == 0)
		size++;
	return (struct bytes){(const uint8_t *)text, size};
}

/* A bare number is not a host, but a port that has lost its host, as in "lock1:7401,7402". */
static bool is_bare_host(struct bytes text)
{
	bool is_number = true;

	if (text.size > 2 && text.data[0] == '[')
		return text.data[text.size - 1] == ']';
	for (size_t i = 0; i < text.size; i++) {
		const int c = text.data[i], letter = c | 0x20;

		if (c >= '0' && c <= '9')
			continue;
		if ((letter < 'a' || letter > 'z') && c != '.' && c != '-' && c != '_')
			return false;
		is_number = false;
	}
	return !is_number;
}

char *server_with_port(struct bytes text)
{
	if (!is_bare_host(text))
		return bytes_to_text(text);
	return mem_format("%.*s:" DEFAULT_PORT, (int)text.size, (const char *)text.data);
}

/* NULL, or what is wrong with it. */
static const char *address_trouble(struct bytes text)
{
	const char *trouble;
	struct address a;

	if (address_unix_path(text) != NULL)
		return NULL;
	if (text.size >= 5 && memcmp(text.data, "unix:", 5) == 0)
		return "want unix:/path, with at most 107 bytes in the path";
	if (memchr(text.data, ':', text.size) == NULL)
		return "this is not a host name";
	trouble = address_parse(text, &a);

	if (trouble == NULL && text.size >= WIRE_ADDRESS_MAX_BYTES)
		trouble = "it is too long";
	if (trouble == NULL && a.port[strspn(a.port, "0")] == '\0')
		trouble = "a port is a number from 1 to 65535";
	return trouble;
}

static enum error list_refuse(struct server_list *list, struct chubby_error *ret_error,
			      struct bytes address, const char *trouble)
{
	server_list_release(list);
	error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
		     "servers: \"%.*s\": %s; want host:port,host:port (at most %d)",
		     (int)(address.size < 100 ? address.size : 100), (const char *)address.data,
		     trouble, SERVER_LIST_MAX);
	return ERROR_INVALID_ARGUMENT;
}

enum error server_list_parse(const char *text, struct server_list *ret_list,
			     struct chubby_error *ret_error)
{
	struct server_list list = {0};

	if (text == NULL || text[0] == '\0')
		text = secure_getenv("CHUBBY_SERVERS");
	if (text == NULL || text[0] == '\0')
		text = DEFAULT_SERVERS;
	for (const char *at = skip_separators(text); *at != '\0'; at = skip_separators(at)) {
		struct bytes address = until_separator(at);
		char *server = server_with_port(address);
		const char *trouble = address_trouble(bytes_of_text(server));

		if (trouble == NULL && list.count == SERVER_LIST_MAX)
			trouble = "there are too many";
		if (trouble != NULL) {
			free(server);
			return list_refuse(&list, ret_error, address, trouble);
		}
		list.addresses[list.count++] = server;
		at += address.size;
	}
	if (list.count == 0) {
		error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "the list of servers is empty");
		return ERROR_INVALID_ARGUMENT;
	}
	*ret_list = list;
	return ERROR_OK;
}
