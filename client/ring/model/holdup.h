/*
 * Why the cluster does not begin a ring change that was proposed. Pure.
 */
#ifndef TORC_CLIENT_RING_HOLDUP_H
#define TORC_CLIENT_RING_HOLDUP_H

#include "ring/diagnosis/summary.h"

#define HOLDUP_SIZE 156

/* Names the first obstacle that shows in a summary that is judged; "" if none does. */
void holdup_describe(const struct summary *summary, char out[HOLDUP_SIZE]);

#endif
