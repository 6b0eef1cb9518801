/*
 * The options of a handle, checked, with defaults filled in. Pure; one owner.
 */
#ifndef TORC_CLIENT_RULES_OPTIONS_H
#define TORC_CLIENT_RULES_OPTIONS_H

#include "base/attributes.h"
#include "client/rules/endpoint.h"
#include "client/rules/limits.h"
#include "torc/torc.h"

struct client_options {
    struct endpoint *seeds; /* owned */
    size_t seed_count;
    bool seed_only;    /* the one seed gets all commands */
    bool is_ring_tool; /* connections begin with HELLO_OF_RING_TOOL */
    unsigned database;
    unsigned connect_timeout_ms;
    unsigned timeout_ms;
    unsigned attempt_timeout_ms; /* 0 = only timeout_ms */
    unsigned connections_per_node;
    size_t outstanding_max;
    unsigned breaker_failures;
    unsigned breaker_open_ms;
    bool fail_fast;
    bool unnamed_writes;
    char *user;     /* owned; NULL = the server's default user */
    char *password; /* owned; NULL = no AUTH */
    enum torc_read_from read_from;
    char zone[ZONE_SIZE_MAX + 1];
    size_t near_bytes; /* 0 = no near cache */
    unsigned near_stale_ms;
    bool has_zone;           /* `zone` was given */
    torc_fallback *fallback; /* NULL = none */
    void *fallback_context;
};

/* 0, TORC_EINVAL, TORC_ETOOBIG, TORC_ENOMEM. On failure `error` names the option and what it
 * accepts, and *out needs no deinit. NULL as `options` is TORC_EINVAL. */
int client_options_read(struct client_options *out, const struct torc_options *options,
                        char error[ERROR_TEXT_SIZE]) TORC_MUST_USE;
void client_options_deinit(struct client_options *options);

#endif
