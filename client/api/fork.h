/*
 * Knows all handles of the process, to take them through fork(2): see engine/inherit.h. Any thread,
 * without the handle's lock.
 */
#ifndef TORC_CLIENT_API_FORK_H
#define TORC_CLIENT_API_FORK_H

#include "base/attributes.h"

struct torc;

/* Before the handle opens a descriptor. 0 or TORC_ENOMEM. */
int fork_register(struct torc *handle) TORC_MUST_USE;
/* Before the handle is freed. Does nothing if it is not registered. */
void fork_unregister(struct torc *handle);
/* In a child: gives each handle the number that the program's loop polls, if it is free, before one
 * of them opens other descriptors. */
void fork_reopen_loops(void);

#endif
