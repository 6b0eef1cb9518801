/* Wraps a command whose keys are in several slots, so that it runs as a transaction. */
#ifndef TORC_NODE_REQUESTS_MACHINE_TOGETHER_H
#define TORC_NODE_REQUESTS_MACHINE_TOGETHER_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct request;
struct rewrite;

/* The name of the internal command that executes `command` on keys of several slots: see
 * transactions/commit/coordinator.h. */
struct bytes together_name(const struct command *command);
/* Writes the text of a request that has none. With `together`, it wraps the request's command. For
 * the thread that has the request. `owner` is the rewrite whose arguments are consumed; or NULL. */
void together_write_request(struct request *request, const struct bytes *argv, size_t argc,
                            bool together, struct rewrite *owner);

#endif
