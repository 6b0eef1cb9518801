/*
 * Torc has no debugger, and refuses SCRIPT DEBUG YES. But `redis-cli --ldb` ignores that, and sends
 * a script whose writes its user expects to be undone. So that script is refused too. One thread:
 * the session's worker.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_DEBUG_H
#define TORC_NODE_SCRIPTS_SCRIPT_DEBUG_H

struct session;

/* Call it for each script that a client sends. Returns the error if the script is the first after
 * SCRIPT DEBUG YES or SYNC; otherwise NULL. */
const char *script_debug_take_refusal(struct session *session);

#endif
