/* The four methods share these steps: finding the root, and telling events before answers. */
#include "master/master_internal.h"

bool gateway_root_resolve(struct master *m, struct inbound *in)
{
	if (!handle_of_method(m, in))
		return false;
	if (node_is_znode_root(in->node))
		return true;
	reply_error(m, in->call, in->r->kind, ERROR_WRONG_KIND,
		    "the handle is not of a root of znodes");
	return false;
}

/* Other sessions lose their events if too many must leave before an answer. A gateway would have to
 * resynchronize all its clients then, so its answer waits instead. */
bool gateway_is_informed(struct master *m, struct lease *l, struct call_id call,
			 enum message_kind kind)
{
	if (l == NULL || watches_catch_up(m, l))
		return true;
	reply_error(m, call, kind, ERROR_UNAVAILABLE,
		    "events must arrive before this answer: send the request again");
	return false;
}
