/*
 * The calling side of access/seed_login.h: if a seed asks for a login, the node sends its proof and
 * repeats the question. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_SEED_PROOF_H
#define TORC_NODE_CONTROL_MEMBERSHIP_SEED_PROOF_H

#include "node/control/membership/seed_calls.h"

/* Handles a reply that belongs to the login, and passes any other to seed_calls.answered. */
void seed_proof_take_reply(struct seed *seed, const redisReply *reply);

#endif
