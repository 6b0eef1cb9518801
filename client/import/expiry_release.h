/* Scans the cluster at the end of an import, and restores the expiries that were shifted into the
 * future while commands were replayed (held_expiry.h). One thread. */
#ifndef TORC_CLIENT_IMPORT_EXPIRY_RELEASE_H
#define TORC_CLIENT_IMPORT_EXPIRY_RELEASE_H

#include "client/import/held_expiry.h"

/* `link` is connected to a client port. Clears the holder's flags as each scan completes. */
int expiry_release(struct holder *holder, struct link *link) TORC_MUST_USE;

#endif
