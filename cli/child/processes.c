#include "parts.h"

#include <ctype.h>
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

/* PF_FORKNOEXEC of the kernel's include/linux/sched.h. */
#define FORKED_WITHOUT_EXEC 0x40u
/* Beyond these the list of all processes is the better way to find descendants. */
#define DESCENDANTS_FOLLOWED_MAX 1024
#define DESCENDANTS_PASSES_MAX 4

bool process_read(pid_t pid, struct process *ret_process)
{
	char path[64], text[1024], state, *name_end;
	struct process p = {.pid = pid};
	size_t length = 0;
	uint64_t blocked, ignored, caught;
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
		   "%" SCNu32 " %*s %" SCNu64 " "
		   "%*s %*s %*s %*s %*s %*s %*s %*s %*s " /* memory, pending signals */
		   "%" SCNu64 " %" SCNu64 " %" SCNu64,
		   &state, &parent, &flags, &p.threads, &p.started_at, &blocked, &ignored,
		   &caught) != 8)
		return false;
	*name_end = '\0';
	snprintf(p.name, sizeof(p.name), "%s", strchr(text, '(') + 1);
	p.parent = (pid_t)parent;
	p.state = state;
	p.handled = blocked | ignored | caught;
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

static bool is_listed(const struct processes *p, pid_t pid)
{
	for (size_t i = 0; i < p->count; i++) {
		if (p->list[i].pid == pid)
			return true;
	}
	return false;
}

/* Adds the processes that a file "children" names. Returns false if there is no such file. */
static bool file_add(struct processes *p, const char *path)
{
	FILE *f = fopen(path, "re");
	char *word = NULL;
	size_t size = 0;

	if (f == NULL)
		return false;
	while (p->count < DESCENDANTS_FOLLOWED_MAX && getdelim(&word, &size, ' ', f) > 0) {
		const pid_t pid = (pid_t)strtol(word, NULL, 10);

		if (!is_listed(p, pid) && process_read(pid, &p->list[p->count]))
			p->count++;
	}
	free(word);
	fclose(f);
	return true;
}

/* Each thread has its own children. Returns false if the kernel has named those of none. */
static bool children_add(struct processes *p, pid_t parent)
{
	char path[64 + NAME_MAX];
	const struct dirent *e;
	bool were_named = false;
	DIR *d;

	snprintf(path, sizeof(path), "/proc/%ld/task", (long)parent);
	d = opendir(path);
	while (d != NULL && (e = readdir(d)) != NULL) {
		snprintf(path, sizeof(path), "/proc/%ld/task/%s/children", (long)parent, e->d_name);
		were_named |= isdigit((unsigned char)e->d_name[0]) && file_add(p, path);
	}
	if (d != NULL)
		closedir(d);
	return were_named;
}

/* A process that exits meanwhile can hide its siblings and its children from one pass. So the list
 * counts only when a pass has added nothing to it. */
static bool descendants_read(struct processes *p)
{
	for (int pass = 0; pass < DESCENDANTS_PASSES_MAX; pass++) {
		const size_t known = p->count;

		if (!children_add(p, getpid()))
			return false;
		for (size_t i = 0; i < p->count; i++)
			(void)children_add(p, p->list[i].pid);
		if (p->count == known)
			return p->count < DESCENDANTS_FOLLOWED_MAX;
	}
	return false;
}

void processes_read_below(struct processes *ret_processes)
{
	struct processes p = {.list = mem_zalloc(DESCENDANTS_FOLLOWED_MAX * sizeof(*p.list))};

	if (processes_can_be_found() && descendants_read(&p)) {
		qsort(p.list, p.count, sizeof(*p.list), by_pid);
		*ret_processes = p;
	} else {
		processes_release(&p);
		processes_read(ret_processes);
	}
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
