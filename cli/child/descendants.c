#include "parts.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "freeze.h"

bool has_child(void)
{
	siginfo_t ended;

	return waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0;
}

bool descendants_are_hidden(bool had_siblings)
{
	return !had_siblings && has_child();
}

/* Sorts by depth; processes that are not below this one come last. */
static int highest_first(const void *a, const void *b)
{
	const struct process *x = a, *y = b;

	return (x->depth - 1 > y->depth - 1) - (x->depth - 1 < y->depth - 1);
}

static bool child_is_selected(const struct selection *which, const struct process *p)
{
	for (size_t i = 0; i < which->except_count; i++) {
		if (which->except[i] == p->pid)
			return false;
	}
	return !process_is_older(p, which->command, which->started_at);
}

/* Returns how far a process is below this one, through a child that counts; 0 if it is not. */
static uint32_t depth_of(const struct processes *all, const struct process *p,
			 const struct selection *which)
{
	/* The limit matters if a process ended while the list was read: it may leave a cycle. */
	for (uint32_t depth = 1; p != NULL && depth <= all->count; depth++) {
		if (p->parent == getpid())
			return child_is_selected(which, p) ? depth : 0;
		p = process_find(all, p->parent);
	}
	return 0;
}

static bool is_in_group(pid_t pid, pid_t group)
{
	if (group == GROUP_OTHERS)
		return getpgid(pid) != getpgrp();
	return group == GROUP_ANY || getpgid(pid) == group;
}

void descendants_select(const struct selection *which, struct processes *ret_all)
{
	processes_read_below(ret_all);
	for (struct process *p = ret_all->list; p < ret_all->list + ret_all->count; p++) {
		if (!p->ended && (is_in_group(p->pid, which->groups[0]) ||
				  is_in_group(p->pid, which->groups[1])))
			p->depth = depth_of(ret_all, p, which);
	}
}

struct descendants descendants_signal(pid_t command, uint64_t started_at, pid_t except, pid_t group,
				      int signal_number)
{
	const struct selection which = {command, started_at, &except, 1, {group, group}};

	return selection_signal(&which, signal_number);
}

struct descendants selection_signal(const struct selection *which, int signal_number)
{
	struct descendants found = {.count = 0};
	struct processes all, frozen = {0};

	if (signal_number != 0 && signal_effect(signal_number) == SIGNAL_ENDS)
		freeze_begin(which, &all, &frozen);
	else
		descendants_select(which, &all);
	/* Begin with the command: a shell whose command was ended before it would go on with the
	 * rest of its script. */
	qsort(all.list, all.count, sizeof(*all.list), highest_first);
	for (size_t i = 0; i < all.count && all.list[i].depth > 0; i++) {
		const struct process *p = &all.list[i];
		bool refused;

		refused = kill(p->pid, signal_number) != 0 && errno == EPERM;
		if (found.pid == 0 || (refused && found.refused == 0)) {
			found.pid = p->pid;
			memcpy(found.name, p->name, sizeof(found.name));
		}
		if (found.count < DESCENDANTS_LISTED)
			found.listed[found.count] = p->pid;
		found.count++;
		found.refused += refused;
	}
	freeze_end(&frozen);
	processes_release(&all);
	return found;
}

void descendants_format(const struct descendants *d, uint32_t count, char *text, size_t size_bytes)
{
	char name[24] = "", more[24] = "";

	if (d->pid == 0) {
		snprintf(text, size_bytes, "something that the command started");
		return;
	}
	if (d->name[0] != '\0')
		snprintf(name, sizeof(name), " (%s)", d->name);
	if (count > 1)
		snprintf(more, sizeof(more), " and %" PRIu32 " more", count - 1);
	snprintf(text, size_bytes, "process %ld%s%s", (long)d->pid, name, more);
}
