#include "parts.h"

#include <ctype.h>
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

/* PF_FORKNOEXEC of the kernel's include/linux/sched.h. */
#define FORKED_WITHOUT_EXEC 0x40u

bool process_read(pid_t pid, struct process *ret_process)
{
	char path[64], text[1024], state, *name_end;
	struct process p = {.pid = pid};
	size_t length = 0;
	unsigned flags;
	long parent;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%ld/stat", (long)pid);
	f = fopen(path, "re");
	if (f != NULL) {
		length = fread(text, 1, sizeof(text) - 1, f);
		fclose(f);
	}
	text[length] = '\0';
	/* "PID (NAME) STATE PARENT …": a name may hold anything, parentheses too. */
	name_end = strrchr(text, ')');
	if (name_end == NULL || strchr(text, '(') == NULL ||
	    sscanf(name_end,
		   ") %c %ld "                /* state, parent */
		   "%*s %*s %*s %*s "         /* group, session, terminal and its group */
		   "%u "                      /* flags */
		   "%*s %*s %*s %*s %*s %*s " /* faults, and all times but one */
		   "%*s %*s %*s %*s "         /* that time, priority, niceness */
		   "%" SCNu32 " %*s %" SCNu64,
		   &state, &parent, &flags, &p.threads, &p.started_at) != 5)
		return false;
	*name_end = '\0';
	snprintf(p.name, sizeof(p.name), "%s", strchr(text, '(') + 1);
	p.parent = (pid_t)parent;
	p.only_forked = (flags & FORKED_WITHOUT_EXEC) != 0;
	/* The first thread may end before the others: then the process goes on. */
	p.ended = state == 'X' || (state == 'Z' && p.threads <= 1);
	*ret_process = p;
	return true;
}

bool processes_can_be_found(void)
{
	char text[32] = "";

	/* In a process namespace with the /proc of another one,
	 * the numbers mean other processes. */
	return readlink("/proc/self", text, sizeof(text) - 1) > 0 &&
	       strtol(text, NULL, 10) == (long)getpid();
}

static int by_pid(const void *a, const void *b)
{
	const struct process *x = a, *y = b;

	return (x->pid > y->pid) - (x->pid < y->pid);
}

void processes_read(struct processes *ret_processes)
{
	struct process *list = mem_zalloc(PROCESSES_MAX * sizeof(*list));
	DIR *d = processes_can_be_found() ? opendir("/proc") : NULL;
	const struct dirent *e;
	size_t count = 0;

	while (d != NULL && count < PROCESSES_MAX && (e = readdir(d)) != NULL) {
		if (isdigit((unsigned char)e->d_name[0]) &&
		    process_read((pid_t)strtol(e->d_name, NULL, 10), &list[count]))
			count++;
	}
	if (d != NULL)
		closedir(d);
	qsort(list, count, sizeof(*list), by_pid);
	*ret_processes = (struct processes){list, count};
}

void processes_release(struct processes *p)
{
	free(p->list);
	*p = (struct processes){0};
}

const struct process *process_find(const struct processes *p, pid_t pid)
{
	const struct process key = {.pid = pid};

	return bsearch(&key, p->list, p->count, sizeof(key), by_pid);
}
