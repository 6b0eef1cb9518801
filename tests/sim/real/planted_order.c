/* Planted faults in the order of a pipeline, and in commands over slots: see planted.h. */
#include "node/bus/bus_connection.h"
#include "node/core/slots/stamps.h"
#include "node/requests/client/look_ahead.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/replies/order.h"
#include "node/requests/replies/write_kinds.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/world.h"

#include <string.h>

void __real_look_ahead(const struct connection *connection, struct prepared *request,
                       struct arrived arrived);
REPLACE(void, look_ahead, const struct connection *connection, struct prepared *request,
        struct arrived arrived)
{
    __real_look_ahead(connection, request, arrived);
    request->is_followed |= is_planted(LAST_WRITE_PASSES);
    request->is_replaced |= is_planted(REMOVAL_PASSES);
}

bool __real_write_is_small_split(const struct prepared *write);
REPLACE(bool, write_is_small_split, const struct prepared *write)
{
    return !is_planted(SMALL_WRITE_SPLIT) && __real_write_is_small_split(write);
}

/* Only a write outside of a transaction leaves the hash of its key. */
uint64_t __real_slot_stamp_of_read(const struct node *node, struct slot *slot,
                                   const struct call *call);
REPLACE(uint64_t, slot_stamp_of_read, const struct node *node, struct slot *slot,
        const struct call *call)
{
    const uint64_t long_ago_ns = 1;
    const uint64_t stamp_ns = __real_slot_stamp_of_read(node, slot, call);
    return is_planted(WRITE_UNSTAMPED) && slot->stamps.hash != 0 ? long_ago_ns : stamp_ns;
}

void __real_slot_stamp_effect(struct worker *thread, struct slot *slot, uint64_t hash);
REPLACE(void, slot_stamp_effect, struct worker *thread, struct slot *slot, uint64_t hash)
{
    if (is_planted(STAMP_BEFORE_ACKS) && !thread->is_helper) {
        slot_stamp_in_batch(thread, slot, hash);
    } else {
        __real_slot_stamp_effect(thread, slot, hash);
    }
}

void __real_order_note_checked(struct connection *connection, struct request *request,
                               const struct split *split);
REPLACE(void, order_note_checked, struct connection *connection, struct request *request,
        const struct split *split)
{
    if (!is_planted(REPETITION_PASSED)) {
        __real_order_note_checked(connection, request, split);
    }
}

void __real_bus_respond_with_age(struct bus_connection *bus, uint64_t id,
                                 enum response_status status, struct bytes reply, uint16_t age);
REPLACE(void, bus_respond_with_age, struct bus_connection *bus, uint64_t id,
        enum response_status status, struct bytes reply, uint16_t age)
{
    if (is_planted(NO_SCRIPT_PASSED) && status == RESPONSE_NO_SCRIPT && bus->refused != NULL) {
        memset(bus->refused, 0, SLOT_COUNT / 8);
    }
    __real_bus_respond_with_age(bus, id, status, reply, age);
}
