/*
 * Finds members of the view whose addresses have changed: resolves the host names that they
 * announce, and asks the seeds (the nodes of --join) who they are. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_FIND_MEMBERS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_FIND_MEMBERS_H

#include "base/attributes.h"
#include "node/control/membership/seed_calls.h"

#include <stdbool.h>
#include <stdint.h>

struct twins;

/* Times are monotonic. */
struct member_search {
    struct control_thread *thread;
    struct twins *twins;
    struct seed_calls seeds;
    uint32_t period_ms; /* between two questions to a seed; 0 = no member is missing */
    uint64_t look_at_ms;
    uint64_t refresh_at_ms;  /* see find_members_refresh; 0 = at the next tick */
    uint64_t alone_since_ms; /* since when this node has had no lease; 0 = it has one */
    uint64_t alone_say_ms;
    _Atomic uint64_t shared_until_ms; /* any thread: see find_members_shares_address */
};

/* TORC_ENOMEM, logged. */
int find_members_start(struct member_search *search) TORC_MUST_USE;
void find_members_stop(struct member_search *search);
/* Looks the members' addresses up again if that is due, and then returns true. */
bool find_members_refresh(struct member_search *search, uint64_t now_ms);
/* True if this node has no lease, and has not heard any other node of the view. */
bool find_members_is_alone(struct member_search *search);
/* True if another running node has lately announced the address of this node. Any thread. */
bool find_members_shares_address(const struct member_search *search);
/* Asks the nodes of --join while this node misses members. */
void find_members_tick(struct member_search *search, uint64_t now_ms);

#endif
