/*
 * A source replicates some commands in forms that it would refuse from a client, or that only Redis
 * or only Valkey accepts. This module rewrites them into an equivalent form that a node accepts,
 * and recognizes commands whose result may differ. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_PLAIN_COMMAND_H
#define TORC_CLIENT_IMPORT_PLAIN_COMMAND_H

#include "base/bytes.h"

/* Drops and reorders arguments, and returns how many are left. Afterwards the expiry option of
 * HSETEX, if any, directly follows the key. An invalid command is left unchanged. argc > 0. */
size_t plain_command(struct bytes *argv, size_t argc);
/* Gives a command of Redis 6 or earlier the form that has the same effect today. */
void plain_command_of_redis_6(struct bytes *argv, size_t argc);

enum replay_effect {
    EFFECT_SAME,
    EFFECT_SIMILAR, /* several results are valid, and the source's choice is unknown */
    EFFECT_FOREIGN, /* it changes a value that cannot be imported */
};
/* How the command's effect at a node compares with its effect at the source. The command must exist
 * in Torc. argc > 0. */
enum replay_effect plain_command_effect(const struct bytes *argv, size_t argc);

/* The unit, in milliseconds, of the time that follows EX, PX, EXAT or PXAT. 0 for any other
 * word. */
unsigned plain_command_time_unit(struct bytes option);

#endif
