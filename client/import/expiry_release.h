/* Gives the keys and fields of the cluster their true expiries: see held_expiry.h. One thread. */
#ifndef TORC_CLIENT_IMPORT_EXPIRY_RELEASE_H
#define TORC_CLIENT_IMPORT_EXPIRY_RELEASE_H

#include "client/import/held_expiry.h"

/* `link` leads to a client port. The holder forgets what has been released. */
int expiry_release(struct holder *holder, struct link *link) TORC_MUST_USE;

#endif
