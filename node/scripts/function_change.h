/*
 * FUNCTION LOAD, DELETE, FLUSH and RESTORE. Libraries are stored in the cluster's settings. A
 * helper test-loads the new libraries and computes the edits to the settings, on which the cluster
 * then agrees. If another change of the settings came first, the edits are computed again, so two
 * clients cannot load libraries that conflict.
 *
 * A cluster client sends each change to every node. So on the direct port it is no error to load an
 * identical library again, or to delete an absent library.
 */
#ifndef TORC_NODE_SCRIPTS_FUNCTION_CHANGE_H
#define TORC_NODE_SCRIPTS_FUNCTION_CHANGE_H

#include "base/bytes.h"

struct call;

enum function_change {
    FUNCTION_LOAD,         /* text: of the library */
    FUNCTION_LOAD_REPLACE, /* text: of the library */
    FUNCTION_DELETE,       /* text: name of the library */
    FUNCTION_FLUSH,
    FUNCTION_RESTORE_APPEND, /* text: what FUNCTION DUMP returns */
    FUNCTION_RESTORE_REPLACE,
    FUNCTION_RESTORE_FLUSH,
};

/* Starts the change from a command's handler; the reply comes later. The text is copied. */
void function_change_begin(struct call *call, enum function_change change, struct bytes text);

#endif
