/* The C driver's commands key, register, members and slot: see ../driver.md. */
#ifndef CHUBBY_TEST_C_RECIPES_H
#define CHUBBY_TEST_C_RECIPES_H

#include <stdbool.h>

/* Returns false if the line is for another part of the driver. */
bool recipes_obey(const char *line);
/* Cancels all of these commands, and waits for their threads. */
void recipes_end(void);

#endif
