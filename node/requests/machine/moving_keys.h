/*
 * Clients' requests while keys move to or from a key group (ring/key_groups.h). The client's node
 * holds a request that names such keys in the client's input, and finishes those that are under way
 * before the keys are frozen. So the order on a connection needs no rule of its own. A blocking
 * command is recalled, and begins again.
 *
 * A script, a transaction or SORT may use keys that it does not name. It goes ahead, and nothing
 * follows it on its connection. If it meets a frozen key, it is undone and refused (key_check.h),
 * and waits as a request until the keys have moved. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_MOVING_KEYS_H
#define TORC_NODE_REQUESTS_MACHINE_MOVING_KEYS_H

#include "node/requests/machine/client_hold.h"
#include "node/requests/machine/prepared.h"
#include "ring/key_groups.h"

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
/* True if the request, which has its text, has to wait for the change under way. */
bool moving_keys_hold_request(struct request *request);
/* Gives the request the slot that its first key has now. False: its keys are in several. */
bool moving_keys_route_anew(struct request *request);

#endif
