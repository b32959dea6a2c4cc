/*
 * Preloaded into a replica, this makes its client port slow without using CPU time, which the
 * clients on the same machine need. Each TLS record that the port reads costs as many microseconds
 * as the file $SLOW_PORT has bytes. The other threads, and so the consensus, are not affected.
 */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* On a real replica, a handshake costs about as much as this many renewals. */
#define HANDSHAKE_RECORDS 12

int SSL_read(void *ssl, void *bytes, int room);
int SSL_do_handshake(void *ssl);

static void charge(unsigned records)
{
	const char *path = getenv("SLOW_PORT");
	char thread[16] = "";
	struct stat cost;

	if (prctl(PR_GET_NAME, thread) == 0 && strcmp(thread, "tls") == 0 && path != NULL &&
	    stat(path, &cost) == 0)
		usleep(records * (unsigned)cost.st_size);
}

int SSL_read(void *ssl, void *bytes, int room)
{
	__typeof__(&SSL_read) real;
	int size;

	*(void **)&real = dlsym(RTLD_NEXT, "SSL_read");
	size = real(ssl, bytes, room);
	if (size > 0)
		charge(1);
	return size;
}

int SSL_do_handshake(void *ssl)
{
	__typeof__(&SSL_do_handshake) real;
	int result;

	*(void **)&real = dlsym(RTLD_NEXT, "SSL_do_handshake");
	result = real(ssl);
	if (result == 1)
		charge(HANDSHAKE_RECORDS);
	return result;
}
