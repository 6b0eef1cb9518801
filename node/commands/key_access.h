/*
 * What a command does with each of its keys, in Redis's words: COMMAND shows it, and access rules
 * are checked against it. Constant; any thread.
 */
#ifndef TORC_NODE_COMMANDS_KEY_ACCESS_H
#define TORC_NODE_COMMANDS_KEY_ACCESS_H

#include "base/bytes.h"

struct command;

enum key_access {
    /* One of these: what happens to the key. */
    KEY_READ_ONLY = 1 << 0,
    KEY_READ_WRITE = 1 << 1,
    KEY_OVERWRITE = 1 << 2, /* its old value does not matter */
    KEY_REMOVE = 1 << 3,
    /* Any of these: what happens to the value. */
    KEY_ACCESS = 1 << 4, /* its content is returned, copied or decides on something */
    KEY_UPDATE = 1 << 5,
    KEY_INSERT = 1 << 6,
    KEY_DELETE = 1 << 7,
    KEY_VARIABLE = 1 << 8, /* depends on the arguments; the flags say the most that may happen */
    KEY_NOT_KEY = 1 << 9,  /* alone: the argument only routes the command */
};

/* Resolves KEY_VARIABLE in `access`: what the command does with these arguments. */
unsigned key_access_narrow(unsigned access, const struct command *command, const struct bytes *argv,
                           size_t argc);
/* False if the command only reads the key that has this index among its arguments. */
bool key_access_may_write(const struct command *command, size_t index);

#endif
