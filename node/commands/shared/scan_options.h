/*
 * The options that SCAN, HSCAN, SSCAN, ZSCAN, CLUSTERSCAN and torc.scan share.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_SCAN_OPTIONS_H
#define TORC_NODE_COMMANDS_SHARED_SCAN_OPTIONS_H

#include "base/attributes.h"
#include "node/commands/call.h"

#define SCAN_COUNT_DEFAULT 10

struct scan_options {
    struct bytes pattern;
    struct bytes type;
    size_t count; /* keys to visit, >= 1 */
    bool has_pattern;
    bool has_type;
    bool names_only; /* NOVALUES of HSCAN, NOSCORES of ZSCAN */
    bool has_slot;   /* SLOT of CLUSTERSCAN */
    uint16_t slot;
};

/* Parses the arguments from `index` on. Borrows from call->argv. False after it has replied with an
 * error. */
bool scan_options_parse(struct call *call, size_t index, struct scan_options *out) TORC_MUST_USE;
/* Parses a cursor at argument `index`. False after it has replied with an error. */
bool scan_cursor_parse(struct call *call, size_t index, uint64_t *out) TORC_MUST_USE;

#endif
