/*
 * Builds one line of output at a time. A pipe gets the line unchanged. On a terminal it is wrapped
 * to the width, preferably after a comma, and never inside a word, a path or a quoted command.
 */
#ifndef CHUBBY_CLI_LINE_H
#define CHUBBY_CLI_LINE_H

#include "common/cli.h"

bool line_is_for_terminal(void);
__attribute__((format(printf, 1, 2))) void line_add(const char *format, ...);
/* These two add untrusted text, which they sanitize as print_bytes() does. */
void line_add_text(struct bytes text);
void line_add_path(struct bytes path);
void line_add_age(int64_t age_ms);
/* Prints the line. `indent` applies to its continuation lines. */
void line_end(size_t indent);
/* Like say(), but wraps the message, and prints it after the output so far. */
__attribute__((format(printf, 1, 2))) void line_say(const char *format, ...);

#endif
