/* Tells whose standard input this is: a value for this command, or a list that the shell which
 * started it is reading, as in `while read -r path value; do chubby put "$path" $value; done`. */
#ifndef CHUBBY_CLI_READER_H
#define CHUBBY_CLI_READER_H

#include <stdbool.h>

/* Tells whether the caller has read a part of the input, and so wants the rest for itself. A shell
 * that was not started for the loop alone is not always recognised
 * if the list comes through a pipe. */
bool stdin_belongs_to_caller(void);

#endif
