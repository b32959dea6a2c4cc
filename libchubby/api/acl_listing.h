/* Listings with ACL names, for the command line tool. This is not a stable interface. */
#ifndef CHUBBY_API_ACL_LISTING_H
#define CHUBBY_API_ACL_LISTING_H

#include "api/tool.h"

/* The callback must not call the library. */
typedef void acl_listing_callback(void *context, const struct wire_dir_entry *child,
				  const struct chubby_acl *acl);

/* Calls `each` for the children in one page of a directory, and advances the cursor. */
MUST_USE enum chubby_code operator_list_acls(struct chubby_handle *h, struct dir_cursor *at,
					     acl_listing_callback *each, void *context,
					     struct chubby_error *ret_error);

#endif
