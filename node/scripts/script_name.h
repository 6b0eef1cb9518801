/* The argument of torc.evalsha that names its script: the SHA-1, and after a refusal also a space
 * and the text. See requests/machine/named_script.h, which calls these through node->scripts. */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_NAME_H
#define TORC_NODE_SCRIPTS_SCRIPT_NAME_H

#include "node/resp/reply.h"
#include "node/scripts/script_cache.h"

struct worker;

/* Finds the script, also one that clients can no longer find. If the node lacks it and the argument
 * has the text, caches that. NULL if the script is not known; otherwise release it. Any thread. */
struct known_script *script_name_retain(struct worker *thread, struct bytes argument) TORC_MUST_USE;
/* True at most once in a few milliseconds. One request with the text serves all others that a peer
 * has refused with it, and a copy in each could take far more memory than the requests do. */
bool script_name_may_send_text(struct known_script *script, uint64_t now_ms);
/* Writes the argument with the text. */
void script_name_write_with_text(const struct known_script *script, struct reply_writer *writer);

#endif
