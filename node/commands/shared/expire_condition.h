/*
 * The conditions NX, XX, GT and LT, which EXPIRE and HEXPIRE share.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_EXPIRE_CONDITION_H
#define TORC_NODE_COMMANDS_SHARED_EXPIRE_CONDITION_H

#include <stdbool.h>
#include <stdint.h>

enum expire_condition {
    EXPIRE_IF_NONE = 1 << 0,    /* NX */
    EXPIRE_IF_ANY = 1 << 1,     /* XX */
    EXPIRE_IF_LATER = 1 << 2,   /* GT */
    EXPIRE_IF_EARLIER = 1 << 3, /* LT */
};

/* No expiry counts as the end of time. */
static inline bool expire_allowed(unsigned conditions, uint64_t present_ms, int64_t time)
{
    int64_t present = present_ms == 0 ? INT64_MAX : (int64_t)present_ms;
    return !((conditions & EXPIRE_IF_NONE) != 0 && present_ms != 0) &&
           !((conditions & EXPIRE_IF_ANY) != 0 && present_ms == 0) &&
           !((conditions & EXPIRE_IF_LATER) != 0 && (present_ms == 0 || time <= present)) &&
           !((conditions & EXPIRE_IF_EARLIER) != 0 && present_ms != 0 && time >= present);
}

#endif
