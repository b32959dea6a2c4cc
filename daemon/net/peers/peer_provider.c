#include "net/peers/peer_provider.h"

#include "base/check.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static void copies_close(const int *fds, int count)
{
	for (int i = 0; i < count; i++)
		close(fds[i]);
}

/* Creates all copies, or none. */
static bool copies_new(const struct credentials *c, int ret_fds[PEER_FILES])
{
	const char *const texts[PEER_FILES] = {credentials_key(c), credentials_certificates(c),
					       credentials_authorities(c)};

	for (int i = 0; i < PEER_FILES; i++) {
		ret_fds[i] = memfd_create("peer-certificates", MFD_CLOEXEC);
		if (ret_fds[i] < 0 || dprintf(ret_fds[i], "%s", texts[i]) < 0) {
			copies_close(ret_fds, ret_fds[i] < 0 ? i : i + 1);
			return false;
		}
	}
	return true;
}

void peer_provider_init(struct peer_provider *p, const struct credentials *c, const char *directory)
{
	static const char *const names[PEER_FILES] = {"tls.key", "tls.crt", "ca.crt"};
	char *paths[PEER_FILES];

	p->has_copies = access("/proc/self/fd", F_OK) == 0 && copies_new(c, p->copies);
	for (int i = 0; i < PEER_FILES; i++)
		paths[i] = p->has_copies ? mem_format("/proc/self/fd/%d", p->copies[i])
					 : mem_format("%s/%s", directory, names[i]);
	p->grpc = compat_provider_new(paths[PEER_FILE_KEY], paths[PEER_FILE_CERTIFICATES],
				      paths[PEER_FILE_AUTHORITIES]);
	for (int i = 0; i < PEER_FILES; i++)
		free(paths[i]);
}

bool peer_provider_update(const struct peer_provider *p, const struct credentials *c)
{
	int fresh[PEER_FILES];
	bool is_replaced = true;

	if (!p->has_copies)
		return true;
	if (!copies_new(c, fresh))
		return false;
	for (int i = 0; i < PEER_FILES; i++)
		is_replaced = dup3(fresh[i], p->copies[i], O_CLOEXEC) >= 0 && is_replaced;
	copies_close(fresh, PEER_FILES);
	return is_replaced;
}

void peer_provider_release(struct peer_provider *p)
{
	grpc_tls_certificate_provider_release(p->grpc);
	if (p->has_copies)
		copies_close(p->copies, PEER_FILES);
}
