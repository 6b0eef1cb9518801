/*
 * When to begin the next of several attempts that run side by side: at seeds, at nodes, or at the
 * addresses of a name. The earlier ones go on, as in RFC 8305. Pure.
 */
#ifndef TORC_CLIENT_RULES_STAGGER_H
#define TORC_CLIENT_RULES_STAGGER_H

#include "client/rules/limits.h"

#include <stddef.h>

/* The delay between `count` attempts, at least 1. The last one keeps three quarters of the time. */
static inline unsigned stagger_delay_ms(unsigned timeout_ms, size_t count)
{
    const size_t share_ms = timeout_ms / (4 * count);
    if (share_ms > STAGGER_MS_MAX) {
        return STAGGER_MS_MAX;
    }
    return share_ms > 0 ? (unsigned)share_ms : 1;
}

#endif
