/*
 * The loads that are running, so that a key is loaded once even if many threads miss it at the same
 * time (torc_get_or_load). Has a lock of its own, which is not held during a load.
 */
#ifndef TORC_CLIENT_API_GET_OR_LOAD_H
#define TORC_CLIENT_API_GET_OR_LOAD_H

struct loads;

/* NULL without memory. */
struct loads *loads_create(void);
/* No load may be running. NULL is allowed. */
void loads_destroy(struct loads *loads);
/* In the child of a fork: forgets the loads, which threads of the parent run. */
void loads_abandon(struct loads *loads);

#endif
