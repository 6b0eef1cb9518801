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
    bool is_plain_read;     /* it only reads the keys that it names, and no form of it blocks */
    bool crosses_slots;     /* it has no slot because its keys are in several */
    bool needs_client_port; /* Torc's direct port would not serve it fully */
    bool takes_id;          /* Torc accepts a request ID for it */
    bool is_script;
    bool loads_script;
    enum merge merge; /* on Valkey Cluster */
};

void arguments_deinit(struct arguments *arguments);
/* Sets the count, and allocates if needed. 0 or TORC_ENOMEM. */
int arguments_resize(struct arguments *arguments, size_t count) TORC_MUST_USE;

/* Refuses what the node would refuse. 0, TORC_EINVAL (no arguments, or an empty command name),
 * TORC_ETOOBIG (too many arguments, or one too large). */
int request_check(const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Why a program may not send this command; NULL if it may. Commands that change the state of their
 * connection, or that do not have exactly one reply, would break all others on a shared one. */
const char *request_refusal(const struct bytes *argv, size_t argc);
/* The size of the encoding (an array of bulk strings), and the encoding itself, of that size. */
size_t request_size(const struct bytes *argv, size_t argc);
void request_write(char *out, const struct bytes *argv, size_t argc);
/* Decodes one request; the arguments borrow from it. 0, TORC_ECORRUPT (not exactly one array of
 * bulk strings), TORC_ETOOBIG (too many arguments), TORC_ENOMEM. */
int request_split(struct arguments *out, struct bytes encoded) TORC_MUST_USE;
/* The same for the first of several requests, which it removes from *rest. */
int request_take(struct arguments *out, struct bytes *rest) TORC_MUST_USE;
/* The route by the slots of its keys. An unknown command goes to any node. `groups` may be NULL. */
struct request_route request_route(const struct command_table *table,
                                   const struct key_groups *groups, const struct bytes *argv,
                                   size_t argc);
/* Extends the route of a transaction by that of one of its commands. */
void request_route_add(struct request_route *route, const struct request_route *command);

#endif
