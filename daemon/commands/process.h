/* process: what the process of a replica or a gateway asks of the system before it serves. */
#ifndef CHUBBY_PROCESS_H
#define CHUBBY_PROCESS_H

#include <stdbool.h>

/* Raises the limit of open files, and the priority. `hides_memory`: it leaves no core files. */
void process_prepare(bool dies_with_parent, bool hides_memory);
/* Returns the path that starts this program again. In the relocatable archive that is the launcher,
 * because /proc/self/exe names the bundled dynamic loader. */
const char *process_program(void);

#endif
