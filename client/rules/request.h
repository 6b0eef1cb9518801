/*
 * Encodes and decodes requests, and finds the slot that a request belongs to. Pure.
 */
#ifndef TORC_CLIENT_RULES_REQUEST_H
#define TORC_CLIENT_RULES_REQUEST_H

#include "base/attributes.h"
#include "client/rules/command_table.h"
#include "ring/view/key_groups.h"

#define REQUEST_NO_SLOT UINT16_MAX

/* An array of arguments, to be reused. Zeroed = empty. */
struct arguments {
    struct bytes *items; /* owned; what they point at is not */
    size_t count;
    size_t capacity;
};

struct request_route {
    uint64_t key_hash; /* of its only key; 0 = it has none, or several */
    uint16_t slot; /* of all its keys; REQUEST_NO_SLOT: any node serves it, at its client port */
    bool readonly; /* it may be executed twice */
    bool blocking; /* it may wait at the server: see blocking.h */
};

void arguments_deinit(struct arguments *arguments);
/* Sets the count, and allocates if needed. 0 or TORC_ENOMEM. */
int arguments_resize(struct arguments *arguments, size_t count) TORC_MUST_USE;

/* Refuses what the node would refuse. 0, TORC_EINVAL (no arguments, or an empty command name),
 * TORC_ETOOBIG (too many arguments, or one too large). */
int request_check(const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* True for commands that change the state of their connection, or that do not have exactly one
 * reply. On a shared connection they would break all other commands. */
bool request_is_connection_bound(const struct bytes *argv, size_t argc);
/* The size of the encoding (an array of bulk strings), and the encoding itself, of that size. */
size_t request_size(const struct bytes *argv, size_t argc);
void request_write(char *out, const struct bytes *argv, size_t argc);
/* Decodes one request; the arguments borrow from it. 0, TORC_ECORRUPT (not exactly one array of
 * bulk strings), TORC_ETOOBIG (too many arguments), TORC_ENOMEM. */
int request_split(struct arguments *out, struct bytes encoded) TORC_MUST_USE;
/* The route by the slots of its keys. An unknown command goes to any node. `groups` may be NULL. */
struct request_route request_route(const struct command_table *table,
                                   const struct key_groups *groups, const struct bytes *argv,
                                   size_t argc);

#endif
