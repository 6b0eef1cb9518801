/*
 * Makes scripts known to all nodes, so that EVALSHA works at each of them. A node that hears of a
 * new script tells the others; one that does not know a script asks them (eval_commands.c).
 */
#ifndef TORC_NODE_SCRIPTS_KNOWN_SCRIPTS_H
#define TORC_NODE_SCRIPTS_KNOWN_SCRIPTS_H

#include "node/core/script_cache.h"

struct call;
struct worker;

#define UNKNOWN_SCRIPT "NOSCRIPT No matching script. Please use EVAL."

/* False while there are nodes that know no scripts: then the error was replied. */
bool known_scripts_allowed(struct call *call);
/* `loaded`: by SCRIPT LOAD. A helper tells no other node. */
void known_scripts_add(struct worker *worker, struct bytes text, const char sha[SHA1_TEXT_SIZE],
                       bool loaded);
/* Ends the long scripts of this node, or the functions of libraries, that have written nothing;
 * replies. */
void scripts_kill(struct call *call, bool functions);

#endif
