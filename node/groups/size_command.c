/*
 * TORC.GROUP SIZE name prefix ...: how many keys and bytes this node would give to such a key
 * group, and how much room it has for the group (struct group_size). A helper executes the command,
 * and locks each slot only briefly.
 */
#include "base/error.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/requests/execute/slot_visit.h"
#include "node/store/keys/databases.h"

#define KEYS_BATCH 1000 /* visited while holding a slot's lock */

struct survey {
    const struct key_groups *planned; /* the groups after the change would begin */
    struct group_size size;
    uint64_t lasting_bytes; /* in the group's slot, and in led slots of KEEP groups */
};

static void visit(void *context, const struct object *object)
{
    struct survey *survey = context;
    survey->size.scanned++;
    if (key_groups_move_key(survey->planned, object_key(object))) {
        survey->size.keys++;
        survey->size.bytes += object_memory(object);
    }
}

static void survey_slot(struct call *call, struct survey *survey, uint16_t index)
{
    struct node *node = call->worker->node;
    struct slot *slot = &node->slots[index];
    uint64_t cursor = 0;
    do {
        if (!slot_lock_or_defer(call, slot)) {
            return;
        }
        if (cursor == 0 &&
            (index == key_groups_moving(survey->planned)->slot ||
             (slot_leads(slot) && key_groups_use_slot(node_groups(node), index, true)))) {
            survey->lasting_bytes += databases_memory(slot_keys(slot));
        }
        uint64_t place = 0;
        struct keyspace *keys =
            slot_leads(slot) ? databases_at(slot_keys(slot), cursor, &place) : NULL;
        cursor =
            keys == NULL
                ? 0
                : databases_cursor(keys, keyspace_scan(keys, place, KEYS_BATCH, visit, survey));
        slot_unlock(slot);
    } while (cursor != 0);
}

static uint64_t rest_of(uint64_t all, uint64_t used)
{
    return all > used ? all - used : 0;
}

/* The room for the group. The slots that a node leads get only a share of its memory, and the rest
 * is for replicas. A replica of the group's slot needs the same room, because it may become the
 * primary. */
static uint64_t room_of(struct node *node, uint64_t lasting_bytes)
{
    const struct capacity capacity = memory_capacity(node);
    const struct stock stock = ledger_books(node).stock;
    const uint64_t led = (uint64_t)stock.led_permille;
    const uint64_t even = (uint64_t)stock.even_permille;
    const uint64_t share =
        rest_of(capacity.bytes_max / 1000 * (led > 0 ? led : even), lasting_bytes);
    const uint64_t free = rest_of(capacity.bytes_max, capacity.unevictable_bytes);
    return capacity.bytes_max == 0 ? GROUP_ROOM_UNLIMITED : share < free ? share : free;
}

void torc_group_size_command(struct call *call)
{
    const struct group_proposal proposal = {
        .name = call->argv[2], .prefixes = call->argv + 3, .prefix_count = call->argc - 3};
    struct survey survey = {0};
    char why[GROUPS_WHY_SIZE] = "out of memory";
    if (key_groups_begin(NULL, &proposal, &survey.planned, why) != TORC_OK) {
        reply_error(call->reply, "ERR %s", why);
        return;
    }
    for (uint16_t i = 0; i < SLOT_COUNT && !call_is_deferred(call); i++) {
        survey_slot(call, &survey, i);
    }
    key_groups_release(survey.planned);
    if (!call_is_deferred(call)) {
        reply_array(call->reply, GROUP_SIZE_FIELDS);
        reply_integer(call->reply, (int64_t)survey.size.keys);
        reply_integer(call->reply, (int64_t)survey.size.bytes);
        reply_integer(call->reply, (int64_t)survey.size.scanned);
        reply_integer(call->reply, (int64_t)room_of(call->worker->node, survey.lasting_bytes));
    }
}
