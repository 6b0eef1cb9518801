/*
 * A source sends its replicas some commands in forms that it would refuse from a client, or that
 * only its own family accepts. This gives them a form with the same effect that a node takes, and
 * knows those that have none. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_PLAIN_COMMAND_H
#define TORC_CLIENT_IMPORT_PLAIN_COMMAND_H

#include "base/bytes.h"

/* Drops and reorders arguments, and returns how many are left. HSETEX then has its option, if any,
 * behind the key. A command that no server would accept stays as it is. argc > 0. */
size_t plain_command(struct bytes *argv, size_t argc);
/* Gives a command of Redis 6 or earlier the form that has the same effect today. */
void plain_command_of_redis_6(struct bytes *argv, size_t argc);

enum replay_effect {
    EFFECT_SAME,
    EFFECT_SIMILAR, /* the source has chosen among several results, and does not say which */
    EFFECT_REFUSED, /* it has an option that Torc does not have */
};
/* What a node would make of a command that it has. argc > 0. */
enum replay_effect plain_command_effect(const struct bytes *argv, size_t argc);

/* The milliseconds in a unit of the time behind an option such as EX; 0: it is no such option. */
unsigned plain_command_time_unit(struct bytes option);

#endif
