/*
 * Checks that the nodes have the memory for the kept keys of the slots that a change of pins moves.
 * The voters take every slot as average (capacity.h), but a slot is pinned because it is not. Pure.
 */
#ifndef TORC_CLIENT_RING_PIN_ROOM_H
#define TORC_CLIENT_RING_PIN_ROOM_H

#include "client/ring/model/fullness.h"
#include "ring/membership/capacity.h"

/* Replaces *shortage if a node lacks more memory than that. */
void pin_room_find_shortage(const struct forecast_input *input, const struct sizes *sizes,
                            const struct fullness *fullness, struct shortage *shortage);

#endif
