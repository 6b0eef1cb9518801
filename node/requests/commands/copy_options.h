/* The options of COPY. */
#ifndef TORC_NODE_REQUESTS_COMMANDS_COPY_OPTIONS_H
#define TORC_NODE_REQUESTS_COMMANDS_COPY_OPTIONS_H

#include "base/attributes.h"
#include "node/commands/call.h"

#include <stdbool.h>

struct copy_options {
    unsigned database; /* of the copy */
    bool replace;
};

/* `database` is that of the source. False after an error reply. */
bool copy_options_read(struct call *call, unsigned database,
                       struct copy_options *out) TORC_MUST_USE;

#endif
