#include "node/requests/replies/cork.h"

#include "base/linked_list.h"

void cork_update_list(struct connection *connection)
{
    if (buf_size(&connection->out) == 0 || !cork_holds(connection)) {
        cork_forget(connection);
    } else if (connection->cork.previous == NULL) {
        LIST_APPEND(connection->worker->corked, connection, cork.next, cork.previous);
    }
}

void cork_tick(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    while (worker->corked != NULL) {
        struct connection *connection = worker->corked;
        cork_forget(connection);
        connection->cork.is_due = true;
        connection_want_flush(connection);
    }
}

void cork_forget(struct connection *connection)
{
    if (connection->cork.previous != NULL) {
        LIST_REMOVE(connection->worker->corked, connection, cork.next, cork.previous);
    }
}
