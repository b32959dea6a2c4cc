#include "replica/half_closed.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The table has an address as words of 32 bits,
 * in hexadecimal digits of the machine's byte order. */
#define WORD_DIGITS 8
#define HOST_DIGITS 32

/* The states of a connection that this side has closed, and the other side has not. */
enum { FIN_WAIT_1 = 4, FIN_WAIT_2 = 5 };

/* Writes the host as the table has it; empty: any host. */
static void host_format(const struct address *a, char ret_digits[HOST_DIGITS + 1])
{
	uint32_t words[HOST_DIGITS / WORD_DIGITS];
	size_t count = 0;

	ret_digits[0] = '\0';
	if (address_call_trouble(a) != NULL)
		return;
	if (inet_pton(AF_INET, a->host, words) == 1)
		count = 1;
	else if (inet_pton(AF_INET6, a->host, words) == 1)
		count = sizeof(words) / sizeof(words[0]);
	for (size_t i = 0; i < count; i++)
		(void)snprintf(ret_digits + i * WORD_DIGITS, WORD_DIGITS + 1, "%08" PRIX32,
			       words[i]);
}

/* Compares only the end of an address: a server that listens for both kinds of address has the IPv4
 * ones at the end of longer ones. */
static bool ends_with(const char *text, const char *end)
{
	size_t size = strlen(text), end_size = strlen(end);

	return size >= end_size && strcmp(text + size - end_size, end) == 0;
}

static bool is_at(const char *host, unsigned port, const struct address *address)
{
	char wanted[HOST_DIGITS + 1];

	host_format(address, wanted);
	return port == strtoul(address->port, NULL, 10) && ends_with(host, wanted);
}

uint32_t half_closed_count(FILE *table, const struct address *addresses, uint32_t address_count)
{
	char host[HOST_DIGITS + 1], line[512];
	unsigned port, state;
	uint32_t count = 0;

	/* A line is "0: 0100007F:1CE9 0100007F:8050 05 …":
	 * its number, this side, the other side, the state. */
	while (fgets(line, sizeof(line), table) != NULL) {
		if (sscanf(line, "%*[^:]: %32[0-9A-F]:%x %*s %x", host, &port, &state) != 3 ||
		    (state != FIN_WAIT_1 && state != FIN_WAIT_2))
			continue;
		for (uint32_t i = 0; i < address_count; i++)
			count += is_at(host, port, &addresses[i]);
	}
	return count;
}
