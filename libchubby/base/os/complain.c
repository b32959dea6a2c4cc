#include "complain.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/utf8.h"

void vcomplain(const char *program, const char *format, va_list arguments)
{
	char *message = mem_vformat(format, arguments), *line;
	size_t size, written = 0;

	message[utf8_make_printable(message, strlen(message))] = '\0';
	line = mem_format("%s: %s\n", program, message);
	size = strlen(line);
	while (written < size) {
		ssize_t n = write(STDERR_FILENO, line + written, size - written);

		if (n < 0 && errno != EINTR)
			break; /* the message cannot be written */
		written += n > 0 ? (size_t)n : 0;
	}
	free(line);
	free(message);
}

void complain(const char *program, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vcomplain(program, format, arguments);
	va_end(arguments);
}

char *option_trouble(char *const argv[], const struct option options[])
{
	const char *word = argv[optind - 1];
	size_t size = strcspn(word, "="), matches = 0;
	const struct option *found = NULL;

	for (const struct option *o = options; strncmp(word, "--", 2) == 0 && o->name != NULL;
	     o++) {
		bool exact = strlen(o->name) == size - 2;

		if (strncmp(o->name, word + 2, size - 2) != 0)
			continue;
		found = o;
		matches = exact ? 1 : matches + 1;
		if (exact)
			break;
	}
	/* `optopt` is a letter, unless it is the one of the long option: then the word before it
	 * was correct. For a letter beyond ASCII, getopt has seen the first byte. */
	if (optopt > 0 && optopt < 128 && (found == NULL || found->val != optopt))
		return mem_format("there is no option \"-%c\"", optopt);
	if (optopt < 0)
		return mem_format("there is no option \"%s\"",
				  argv[optind] != NULL ? argv[optind] : word);
	if (matches == 0)
		return mem_format("there is no option \"%.*s\"", (int)size, word);
	if (matches > 1)
		return mem_format("\"%.*s\" may mean several options", (int)size, word);
	if (found->has_arg == no_argument)
		return mem_format("--%s takes no value", found->name);
	return mem_format("--%s wants a value", found->name);
}
