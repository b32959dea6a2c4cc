#include "gateway/listener.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"

#define LOOKUP_TIMEOUT_S 5
/* Descriptors that clients leave for the connections to the cell, the web pages, and files. */
#define FILES_SPARE 320

enum error listener_find(struct listener *l, const char *option, const char *address,
			 const char *exposure, char **ret_trouble)
{
	struct address a;

	*l = (struct listener){.option = option};
	address = strcmp(address, "auto") == 0 ? "127.0.0.1:0" : address;
	CHECK(address_parse(bytes_of_text(address), &a) == NULL);
	places_find(&a, LOOKUP_TIMEOUT_S, &l->found);
	if (l->found.count == 0) {
		*ret_trouble = mem_format("cannot listen on %s: %s", address, l->found.trouble);
		return ERROR_UNAVAILABLE;
	}
	for (uint32_t i = 0; i < l->found.count; i++) {
		if (exposure == NULL || place_is_loopback(&l->found.places[i]))
			continue;
		*ret_trouble = mem_format("%s is not loopback, and %s", address, exposure);
		return ERROR_INVALID_ARGUMENT;
	}
	return ERROR_OK;
}

static int listen_at(struct listener *l, const struct names_place *p)
{
	const int yes = 1;
	int fd, code = place_listen(p, false, &fd);

	if (code != 0)
		return code;
	/* Accepted sockets inherit this. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
	if (l->count == 0) {
		place_format(p, l->address);
		l->port = place_port(p);
	}
	l->fds[l->count++] = fd;
	return 0;
}

enum error listener_listen(struct listener *l, char **ret_trouble)
{
	places_choose_port(&l->found);
	for (uint32_t i = 0; i < l->found.count; i++) {
		const int code = listen_at(l, &l->found.places[i]);
		char where[PLACE_TEXT_BYTES];

		/* The machine needs to have only one of several addresses. */
		if (code == 0 ||
		    (place_is_elsewhere(code) && (l->count > 0 || i + 1 < l->found.count)))
			continue;
		place_format(&l->found.places[i], where);
		*ret_trouble = mem_format("cannot listen on %s: %s; see %s", where, strerror(code),
					  l->option);
		return ERROR_UNAVAILABLE;
	}
	return ERROR_OK;
}

void listener_release(struct listener *l)
{
	while (l->count > 0)
		close(l->fds[--l->count]);
}

static uint64_t files_without(uint64_t spare)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) != 0)
		return UINT64_MAX;
	return files.rlim_cur - (files.rlim_cur / 2 > spare ? spare : files.rlim_cur / 2);
}

uint64_t listener_files_for_clients(void)
{
	return files_without(FILES_SPARE);
}

bool listener_is_short_of_files(int new_fd)
{
	return (uint64_t)new_fd >= files_without(FILES_SPARE / 8);
}
