/*
 * The address to which gossip sends the other nodes: this node's announced address, or the one that
 * its announced name leads to. The machine's address may change while the node runs. Control
 * thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_OWN_ADDRESS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_OWN_ADDRESS_H

#include "ring/gossip/gossip.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct quorum_driver;

enum address_presence {
    ADDRESS_ELSEWHERE, /* it is not known to be this machine's; it may be that of a NAT */
    ADDRESS_HERE,
    ADDRESS_LOST /* the machine has had it, and has it no longer */
};

/* The owner sets the first two fields, and zeroes the others. Times are monotonic. */
struct own_address {
    struct control_thread *thread;
    struct quorum_driver *quorum_driver;
    struct gossip_address address;
    enum address_presence presence;
    bool name_known; /* the announced name has been resolved */
    uint64_t look_at_ms;
    uint64_t say_at_ms; /* no warning about the name is logged before */
};

/* Sets own->address, before gossip starts. */
void own_address_start(struct own_address *own);
/* Resolves the announced name, and gives gossip the address once there is one. A node that has lost
 * its lease or its address does so again: after a move, the name may follow late. Call it from time
 * to time. */
void own_address_follow_name(struct own_address *own, uint64_t now_ms);
/* Notices that the machine has lost the address. Call it at every tick. */
void own_address_tick(struct own_address *own, uint64_t now_ms);

#endif
