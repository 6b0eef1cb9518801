/*
 * Torc has no debugger, and refuses SCRIPT DEBUG YES. But redis-cli and valkey-cli ignore that
 * with --ldb, and send a script whose writes its user expects to be undone. So that script is
 * refused too. One thread: the session's worker.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_DEBUG_H
#define TORC_NODE_SCRIPTS_SCRIPT_DEBUG_H

struct session;

/* Call it for each script that a client sends. Returns the error if the script is the first after
 * a refused SCRIPT DEBUG; otherwise NULL. */
const char *script_debug_take_refusal(struct session *session);

#endif
