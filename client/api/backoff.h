/*
 * Growing, random pauses for a thread that competes with other clients: for a lock, a lease or
 * watched keys. Called without the handle's lock.
 */
#ifndef TORC_CLIENT_API_BACKOFF_H
#define TORC_CLIENT_API_BACKOFF_H

#include "torc/torc.h"

#include <stdbool.h>

struct backoff {
    uint64_t until_ms;
    unsigned most_ms; /* of the next pause */
};

/* The pauses will end within duration_ms from now. */
struct backoff backoff_begin(uint64_t duration_ms);
/* Makes the pauses short again, for a new competitor. */
void backoff_shorten(struct backoff *backoff);
/* Sleeps before the next attempt. False, at once: there is no time left. */
bool backoff_wait(struct torc *handle, struct backoff *backoff);

#endif
