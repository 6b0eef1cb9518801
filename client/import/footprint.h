/*
 * The slots that a command or a transaction uses. Two commands may be replayed in parallel if they
 * share no slot. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_FOOTPRINT_H
#define TORC_CLIENT_IMPORT_FOOTPRINT_H

#include "client/rules/command_table.h"
#include "ring/view/key_groups.h"

#define FOOTPRINT_SLOTS_MAX 64

/* Zeroed = none. */
struct footprint {
    bool is_everything; /* the keys are unknown or too many; `slots` is then unused */
    size_t count;
    uint16_t slots[FOOTPRINT_SLOTS_MAX];
};

/* Adds the slots of a command. `keys` is its row in the command table, or NULL for an unknown
 * command. `groups` may be NULL. */
void footprint_add(struct footprint *footprint, const struct key_groups *groups,
                   const struct command_keys *keys, const struct bytes *argv, size_t argc);

#endif
