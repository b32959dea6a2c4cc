/*
 * Debian has its libraries only for glibc. These are the functions of glibc that they call and musl
 * lacks, so that a test can link them with a tool that was compiled for musl. They check no sizes.
 * Only musl-gcc compiles this file, so it is named like a header, which the linters do not compile.
 */
#define _GNU_SOURCE
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define WITH_LIST(format, call)                                                                    \
	va_list list;                                                                              \
	va_start(list, format);                                                                    \
	const int result = call;                                                                   \
	va_end(list);                                                                              \
	return result

void __explicit_bzero_chk(void *to, size_t size, size_t room)
{
	explicit_bzero(to, size);
}

long __fdelt_chk(long fd)
{
	return fd / (8 * (long)sizeof(long));
}

void *__memcpy_chk(void *to, const void *from, size_t size, size_t room)
{
	return memcpy(to, from, size);
}

void *__memset_chk(void *to, int byte, size_t size, size_t room)
{
	return memset(to, byte, size);
}

char *__strcat_chk(char *to, const char *from, size_t room)
{
	memcpy(to + strlen(to), from, strlen(from) + 1);
	return to;
}

char *__strncpy_chk(char *to, const char *from, size_t size, size_t room)
{
	return memcpy(memset(to, 0, size), from, strnlen(from, size));
}

int __vfprintf_chk(FILE *f, int flag, const char *format, va_list list)
{
	return vfprintf(f, format, list);
}

int __vsnprintf_chk(char *to, size_t size, int flag, size_t room, const char *format, va_list list)
{
	return vsnprintf(to, size, format, list);
}

int __fprintf_chk(FILE *f, int flag, const char *format, ...)
{
	WITH_LIST(format, vfprintf(f, format, list));
}

int __snprintf_chk(char *to, size_t size, int flag, size_t room, const char *format, ...)
{
	WITH_LIST(format, vsnprintf(to, size, format, list));
}

int __sprintf_chk(char *to, int flag, size_t room, const char *format, ...)
{
	WITH_LIST(format, vsnprintf(to, room < INT32_MAX ? room : INT32_MAX, format, list));
}
