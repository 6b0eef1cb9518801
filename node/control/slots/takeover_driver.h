/*
 * Before a new primary serves a slot, it asks the other owners to stop and to say what they hold: a
 * takeover (replication/takeover.h). This module sends those requests from the control thread, and
 * answers the requests of other nodes on a worker.
 */
#ifndef TORC_NODE_CONTROL_SLOTS_TAKEOVER_DRIVER_H
#define TORC_NODE_CONTROL_SLOTS_TAKEOVER_DRIVER_H

#include "replication/copy.h"

#include <stdbool.h>
#include <stdint.h>

struct control_thread;
struct takeover_driver;

/* NULL without memory. */
struct takeover_driver *takeover_driver_create(struct control_thread *thread);
void takeover_driver_destroy(struct takeover_driver *driver);
/* Begins the takeovers of a view that was just installed, and drops those of the view before. */
void takeover_driver_restart(struct takeover_driver *driver, const struct copy_view *installed);
/* Does what is due. Call it every few milliseconds. */
void takeover_driver_tick(struct takeover_driver *driver, uint64_t now_ms);

/* True while some slot is still being taken over. */
bool takeover_driver_is_busy(const struct takeover_driver *driver);
/* True while slots are taken over just after a new view, and while their copies are fetched. Nobody
 * serves those slots yet, so the control thread ticks faster. */
bool takeover_driver_is_urgent(const struct takeover_driver *driver, uint64_t now_ms);
/* True while slots cannot be taken over because this peer has not answered. */
bool takeover_driver_waits_for(const struct takeover_driver *driver, uint16_t peer);
/* How often this peer has answered so far. */
uint64_t takeover_driver_answers(const struct takeover_driver *driver, uint16_t peer);
/* Repeats the requests, because the answers may have changed: see takeover_ask_again. */
void takeover_driver_ask_again(struct takeover_driver *driver);

#endif
