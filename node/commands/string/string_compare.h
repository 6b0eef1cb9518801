/*
 * The comparisons IFEQ, IFNE, IFDEQ and IFDNE, which SET and DELEX share.
 */
#ifndef TORC_NODE_COMMANDS_STRING_STRING_COMPARE_H
#define TORC_NODE_COMMANDS_STRING_STRING_COMPARE_H

#include "node/commands/call.h"

/* Compares a string with the operand, as the STRING_COMPARISON among `flags` says. An absent string
 * (NULL) is unequal to everything. False after it has replied with an error, or after call_defer.
 */
bool string_compare(struct call *call, const struct object *string, unsigned flags,
                    struct bytes operand, bool *holds) TORC_MUST_USE;

#endif
