/*
 * What becomes of a handle at fork(2). The child keeps the options and what is known of the
 * cluster. It abandons the parent's calls, subscriptions, threads and cached values, and closes its
 * copies of the descriptors. Its first call opens new ones, draws new request IDs, and waits until
 * a node has confirmed or replaced the view.
 *
 * The copies are closed at once. Otherwise they would keep the parent's connections alive, and a
 * daemon that closes all descriptors could reuse their numbers. Nothing else is done to them: a
 * write, a shutdown or a change of the epoll set would reach the parent.
 *
 * Abandoned calls are not freed, since threads that the child lacks have references to them. Nor is
 * anything allocated here: most children only run another program.
 *
 * The thread that forks calls these functions.
 */
#ifndef TORC_CLIENT_ENGINE_INHERIT_H
#define TORC_CLIENT_ENGINE_INHERIT_H

#include "client/engine/handle.h"

/* Before the fork: takes the handle's locks. Each of the other two releases them. */
void inherit_prepare(struct torc *handle);
void inherit_resume_parent(struct torc *handle);
void inherit_reset_child(struct torc *handle);

#endif
