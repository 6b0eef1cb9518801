/* Prints what config_parse_text has to say, before the node has a log. */
#ifndef TORC_NODE_CONFIG_CONFIG_NOTICES_H
#define TORC_NODE_CONFIG_CONFIG_NOTICES_H

#include "base/bytes.h"

/* Writes the messages in `text` to stderr, as lines of a log in JSON. A message begins with
 * "torc-node: ", and may go on in indented lines. */
void config_notices_write_json(struct bytes text, bool last_is_error);

#endif
