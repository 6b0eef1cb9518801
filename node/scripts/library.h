/*
 * Libraries of functions (FUNCTION LOAD), as one engine has them. Loading runs the library's code,
 * which registers its functions; engine_run runs these. What the code keeps in its local variables
 * stays there for as long as the engine has the library. One thread.
 */
#ifndef TORC_NODE_SCRIPTS_LIBRARY_H
#define TORC_NODE_SCRIPTS_LIBRARY_H

#include "base/attributes.h"
#include "node/scripts/engine.h"

struct library {
    struct script **functions; /* in the order in which they were registered */
    size_t count, capacity;
};

/* Reads the first line, "#!lua name=...", and appends the name to *name. False: an error was
 * replied. */
bool library_read_name(struct bytes text, struct buf *name, struct reply_writer *reply);

/* Runs the code after the first line. NULL: loading has failed, and *result says how. With
 * ENGINE_REPLIED an error was replied, otherwise there is no reply. */
struct library *library_load(struct engine *engine, struct bytes text,
                             const struct engine_limits *limits, const struct engine_host *host,
                             struct reply_writer *reply, enum engine_result *result) TORC_MUST_USE;
/* NULL is allowed. */
void library_unload(struct engine *engine, struct library *library);
/* NULL if the library has no such function. Names are case-insensitive, as in Redis. */
const struct script *library_find(const struct library *library, struct bytes function);

#endif
