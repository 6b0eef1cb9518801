/*
 * Sends a command such as DBSIZE to every primary of a Valkey Cluster, and merges the replies
 * (rules/merge.h). Torc's nodes do that themselves. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_FAN_OUT_H
#define TORC_CLIENT_ENGINE_FAN_OUT_H

#include "client/engine/call.h"

/* The call is in no list. Each primary gets one attempt. The call is completed when all attempts
 * have ended, and fails if any of them has failed. */
void fan_out(struct torc *handle, struct call *call);

#endif
