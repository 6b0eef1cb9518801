#include "node/requests/machine/overtaking.h"

#include "node/requests/machine/last_reads.h"

static bool is_read_of_client(const struct request *whole)
{
    return whole->connection != NULL && (whole->command->flags & COMMAND_WRITE) == 0;
}

void overtakers_add(const struct request *whole, uint16_t slot)
{
    struct connection *connection = whole->connection;
    if (!is_read_of_client(whole) || connection->unfinished == whole) {
        return;
    }
    struct overtakers *all = &connection->overtakers;
    if (!read_is_overtaken(whole, slot) && !last_reads_add(&all->by_slot, slot, whole->sequence,
                                                           requests_oldest_sequence(connection))) {
        all->unlisted = whole->sequence;
    }
}

bool read_is_overtaken(const struct request *whole, uint16_t slot)
{
    if (!is_read_of_client(whole)) {
        return false;
    }
    const struct overtakers *all = &whole->connection->overtakers;
    return all->unlisted > whole->sequence || last_reads_find(all->by_slot, slot) > whole->sequence;
}
