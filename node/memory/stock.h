/* Counts the slots of this node for the ledger: which it leads, copies, awaits and gives away. */
#ifndef TORC_NODE_MEMORY_STOCK_H
#define TORC_NODE_MEMORY_STOCK_H

#include <stddef.h>

struct node;

/* Call this for a new view. If the part of --memory for led slots has grown, the change holds at
 * once, so that writes to new slots are not refused. If it has shrunk, it changes at the next
 * memory_take_stock. `copies`: of each slot, by the view. */
void memory_slots_assigned(struct node *node, size_t led_slots, size_t copied_slots,
                           unsigned copies);
/* Looks at every slot. Worker 0, ten times a second while there is a limit. */
void memory_take_stock(struct node *node);

#endif
