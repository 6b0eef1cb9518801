/* A command for every other node that is up. Nobody waits for the replies, so a node may miss it.
 */
#ifndef TORC_NODE_REQUESTS_TELL_OTHERS_H
#define TORC_NODE_REQUESTS_TELL_OTHERS_H

#include "base/bytes.h"

struct worker;

void tell_others(struct worker *worker, const struct bytes *argv, size_t argc);

#endif
