/*
 * The slots that a command or a transaction uses. Two of them may run side by side if they share
 * none. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_FOOTPRINT_H
#define TORC_CLIENT_IMPORT_FOOTPRINT_H

#include "client/rules/command_table.h"
#include "ring/key_groups.h"

#define FOOTPRINT_SLOTS_MAX 64

/* Zeroed = none. */
struct footprint {
    bool is_everything; /* its keys are unknown, or too many; the slots then mean nothing */
    size_t count;
    uint16_t slots[FOOTPRINT_SLOTS_MAX];
};

/* `keys` is the command's row; NULL = it is unknown. `groups` may be NULL. */
void footprint_add(struct footprint *footprint, const struct key_groups *groups,
                   const struct command_keys *keys, const struct bytes *argv, size_t argc);

#endif
