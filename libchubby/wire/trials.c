#include "wire/trials.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/time.h"

/* Time for which a server must hang up on plain text before the client reports that the server
 * wants TLS. A load balancer without a running replica behind it hangs up as well, for a moment. */
#define SHUT_NS (9 * NS_PER_S)

enum shortage shortage_of(int error)
{
	if (error == ENOMEM || error == ENOBUFS)
		return SHORTAGE_MEMORY;
	if (error == ENFILE)
		return SHORTAGE_SYSTEM_FILES;
	return error == EMFILE ? SHORTAGE_DESCRIPTORS : SHORTAGE_NONE;
}

const char *shortage_message(enum shortage s)
{
	static const char *const messages[] = {
		[SHORTAGE_DESCRIPTORS] = "this process has no descriptor left to reach the cell: "
					 "raise its limit (ulimit -n)",
		[SHORTAGE_SYSTEM_FILES] = "this machine has no descriptor left to reach the cell: "
					  "raise fs.file-max",
		[SHORTAGE_MEMORY] = "the system gives this process no memory to reach the cell",
		[SHORTAGE_PORTS] = "this machine has no local port left to reach the cell: see "
				   "net.ipv4.ip_local_port_range",
		[SHORTAGE_THREADS] = "this process has no thread left to look up the servers' "
				     "names: raise its limit (ulimit -u)",
	};

	return messages[s];
}

bool trial_allows(struct bytes address, bool is_given)
{
	return address.size > 0 && address.size < WIRE_ADDRESS_MAX_BYTES &&
	       memchr(address.data, 0, address.size) == NULL &&
	       (is_given || address_unix_path(address) == NULL);
}

void trial_note(struct trial *t, int64_t now_ns, bool answered, enum error error)
{
	const enum error cause = answered ? ERROR_OK : error;

	t->answered = answered;
	if (cause != ERROR_RESOURCE_EXHAUSTED)
		t->shortage = SHORTAGE_NONE;
	if (cause != ERROR_PERMISSION_DENIED)
		t->shut_ns = 0;
	else if (t->shut_ns == 0)
		t->shut_ns = now_ns;
	t->distrusted = cause == ERROR_UNAUTHENTICATED ||
			(cause == ERROR_PERMISSION_DENIED && now_ns - t->shut_ns >= SHUT_NS);
}

void trial_describe(const char *address, const struct reply *why, char text[TRIALS_TROUBLE_BYTES])
{
	if (why->message.size > 0)
		snprintf(text, TRIALS_TROUBLE_BYTES, "%.100s: %.*s", address,
			 (int)why->message.size, (const char *)why->message.data);
}

bool trial_is_other_cell(const char *address, const struct reply *r,
			 const uint8_t id[WIRE_CELL_ID_BYTES], char text[TRIALS_TROUBLE_BYTES])
{
	const bool is_told = r->cell_id.size == WIRE_CELL_ID_BYTES;
	char digits[2 * WIRE_CELL_ID_BYTES + 1];

	if (is_told ? memcmp(r->cell_id.data, id, WIRE_CELL_ID_BYTES) == 0 : r->error != ERROR_OK)
		return false;
	if (!is_told) {
		snprintf(text, TRIALS_TROUBLE_BYTES,
			 "%.100s is too old to tell the id of its cell: upgrade it, or remove "
			 "the id from the table of cells",
			 address);
		return true;
	}
	for (size_t i = 0; i < WIRE_CELL_ID_BYTES; i++)
		snprintf(digits + 2 * i, 3, "%02x", r->cell_id.data[i]);
	snprintf(text, TRIALS_TROUBLE_BYTES,
		 "%.100s belongs to a cell with the id %s, and the table of cells names another: "
		 "correct the servers there, or the id if the cell was restored or made anew",
		 address, digits);
	return true;
}

bool trials_trust_nobody(const struct trials *t, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!t->of[i].distrusted)
			return false;
	}
	return true;
}

enum shortage trials_shortage(const struct trials *t, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (t->of[i].shortage != SHORTAGE_NONE)
			return t->of[i].shortage;
	}
	return SHORTAGE_NONE;
}

void trials_explain(const struct trials *t, uint32_t given_count, const char *first,
		    const char *cause, char *text, size_t size_bytes)
{
	uint32_t answering = 0;
	size_t used;

	for (uint32_t i = 0; i < given_count; i++)
		answering += t->of[i].answered ? 1 : 0;
	snprintf(text, size_bytes, "no master: %u of %u servers answer", answering, given_count);
	used = strlen(text);
	if (cause[0] != '\0')
		snprintf(text + used, size_bytes - used, "; %s", cause);
	else if (answering > 0 && t->master_trouble[0] != '\0')
		snprintf(text + used, size_bytes - used,
			 "; they name a master that cannot be reached from here: %s (see "
			 "--advertise of chubbyd)",
			 t->master_trouble);
	else if (answering > 0)
		snprintf(text + used, size_bytes - used,
			 "; a majority of the replicas must run and reach each other (first "
			 "server: %s)",
			 first);
	else if (t->trouble[0] != '\0')
		snprintf(text + used, size_bytes - used,
			 "; is the cell running, and is the address right? %s", t->trouble);
	else
		snprintf(text + used, size_bytes - used, "; is the cell running, and is %s right?",
			 first);
}
