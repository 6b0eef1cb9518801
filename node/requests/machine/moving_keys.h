/*
 * What happens to clients' requests while keys move to or from a key group
 * (ring/view/key_groups.h). The client's node leaves a command that names such keys in the client's
 * input, and finishes the requests in flight before the keys are frozen. So the order on a
 * connection needs no extra rule. A blocking command is taken out of its queues, and starts again.
 *
 * A script, a transaction or SORT may use keys that it does not name. It runs anyway, but no later
 * command of its connection starts. If it meets a frozen key, it is undone and refused
 * (key_check.h), and waits as a request until the keys have moved. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_MOVING_KEYS_H
#define TORC_NODE_REQUESTS_MACHINE_MOVING_KEYS_H

#include "node/requests/machine/client_hold.h"
#include "node/requests/machine/prepared.h"
#include "ring/view/key_groups.h"

#include <stdbool.h>

struct connection;
struct request;
struct worker;

/* True if a key of the command is in a group. */
bool moving_keys_any_grouped(const struct key_groups *groups, const struct command *command,
                             const struct bytes *argv, size_t argc);
/* True if key groups may have put the command's keys into several slots. A cluster client cannot
 * know that, so it gets no CROSSSLOT. Any thread. */
bool moving_keys_excuse_crossing(const struct key_groups *groups, const struct command *command,
                                 const struct bytes *argv, size_t argc);

/* Why the client's next command has to wait; and whether that still holds. */
enum client_hold moving_keys_hold(const struct connection *connection,
                                  const struct prepared *prepared);
bool moving_keys_hold_lasts(const struct worker *worker, enum client_hold hold);
/* True if the request names a key that is moving, and so has to wait. Its text must be set. */
bool moving_keys_hold_request(struct request *request);
/* Gives the request the slot that its first key has now. False: its keys are in several. */
bool moving_keys_route_anew(struct request *request);
/* For a request whose keys a move has put into several slots: see together.h. */
void moving_keys_make_transaction(struct request *request);
/* Sends a TORC.ONCE that has not started yet to the first former slot of its first key. */
void moving_keys_ask_first_slot(struct request *request, uint16_t former_slot);
/* Call it when a former slot of a TORC.ONCE's first key has refused the write, and so has no
 * outcome for it. Gives the request the next former slot, or after the last one the key's present
 * slot. Begins again if keys have moved meanwhile. */
void moving_keys_ask_next_slot(struct request *request);

#endif
