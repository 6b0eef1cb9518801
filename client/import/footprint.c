#include "client/import/footprint.h"

static void add_slot(struct footprint *footprint, uint16_t slot)
{
    for (size_t i = 0; i < footprint->count; i++) {
        if (footprint->slots[i] == slot) {
            return;
        }
    }
    if (footprint->count == FOOTPRINT_SLOTS_MAX) {
        footprint->is_everything = true;
    } else {
        footprint->slots[footprint->count++] = slot;
    }
}

void footprint_add(struct footprint *footprint, const struct key_groups *groups,
                   const struct command_keys *keys, const struct bytes *argv, size_t argc)
{
    /* SORT reads keys by patterns. */
    if (keys == NULL || keys->movable || keys->first_key == 0 ||
        bytes_equal_nocase(argv[0], "sort")) {
        footprint->is_everything = true;
        return;
    }
    const int64_t last = keys->last_key >= 0 ? keys->last_key : (int64_t)argc + keys->last_key;
    for (int64_t i = keys->first_key; i <= last && (size_t)i < argc && !footprint->is_everything;
         i += keys->key_step) {
        add_slot(footprint, key_groups_slot(groups, argv[i]));
    }
}
