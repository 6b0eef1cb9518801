#include "node/requests/client/anonymous_input.h"

#include "node/core/worker.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/refuse.h"

#define ARGUMENT_SIZE_MIN 6 /* "$0", and two line ends */

void anonymous_input_check(struct connection *connection, size_t size)
{
    const struct request_parser *parser = &connection->parser;
    const bool many = parser->arguments_left > ANONYMOUS_INPUT_MAX / ARGUMENT_SIZE_MIN;
    const bool large = size > ANONYMOUS_INPUT_MAX || parser->bulk_size > ANONYMOUS_INPUT_MAX;
    if ((many || large) && !connection->session.halted && !connection->stalled) {
        connection->worker->reply_buffer.count++;
        refuse_input(connection, many ? "Protocol error: unauthenticated multibulk length"
                                      : "Protocol error: unauthenticated bulk length");
    }
}
