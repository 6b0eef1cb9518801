/*
 * Finds the network address of each member of a view. The view has only the host name that a member
 * announces, so the address comes from gossip, from the name server or from the last contact.
 * Control thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_MEMBER_ADDRESSES_H
#define TORC_NODE_CONTROL_VIEWS_MEMBER_ADDRESSES_H

#include "ring/gossip/gossip.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct node;

/* Sets *out to the member's address in gossip, if there is one. False if gossip has not heard of
 * the member since this node started; *out may then be a guess. */
bool member_addresses_find(struct node *node, const struct node_id *id, struct gossip_address *out);
/* Makes gossip probe the member at that address. */
void member_addresses_introduce(struct control_thread *thread, const struct node_id *id,
                                uint64_t incarnation, const struct gossip_address *address);
/* Sets the peers' addresses, and introduces to gossip the members that it does not know. Call it
 * for each new view, and then from time to time. */
void member_addresses_update(struct control_thread *thread, const struct view *view);

#endif
