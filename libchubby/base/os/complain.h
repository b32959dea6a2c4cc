/*
 * Writes messages of a program for the person who called it to standard error.
 *
 * Names and values in them may come from other people. Here, and only here, they are made printable
 * for terminals.
 */
#ifndef CHUBBY_BASE_COMPLAIN_H
#define CHUBBY_BASE_COMPLAIN_H

#include <getopt.h>
#include <stdarg.h>

/* Writes "PROGRAM: message", as one line in one write. */
__attribute__((format(printf, 2, 3))) void complain(const char *program, const char *format, ...);
__attribute__((format(printf, 2, 0))) void vcomplain(const char *program, const char *format,
						     va_list arguments);

/* Returns a message about the option at which getopt_long() returned '?'; the caller frees it.
 * getopt's own message has the word as it is: switch it off, with opterr = 0. */
__attribute__((returns_nonnull)) char *option_trouble(char *const argv[],
						      const struct option options[]);

#endif
