/*
 * The filters of CLIENT LIST and CLIENT KILL, as in Valkey 9.1: which connections the command
 * means. A connection must pass all of them. A filter borrows from the arguments of its call.
 */
#ifndef TORC_NODE_REQUESTS_COMMANDS_CLIENT_FILTER_H
#define TORC_NODE_REQUESTS_COMMANDS_CLIENT_FILTER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct session;

/* What a filter asks about. */
enum client_property {
    CLIENT_ID,
    CLIENT_TYPE,
    CLIENT_USER,
    CLIENT_ADDRESS,
    CLIENT_LOCAL_ADDRESS,
    CLIENT_IP,
    CLIENT_NAME,
    CLIENT_LIBRARY_NAME,
    CLIENT_LIBRARY_VERSION,
    CLIENT_FLAGS,
    CLIENT_CAPABILITIES,
    CLIENT_DATABASE,
    CLIENT_AGE,
    CLIENT_IDLE_TIME,
    CLIENT_PROPERTIES
};

struct client_condition {
    bool is_set;
    struct bytes text; /* as it was sent */
    uint64_t number;   /* a type, a database, or seconds */
    struct buf ids;    /* of uint64_t; sorted, so that a long list takes little time under a lock */
};

/* Zeroed = every client. */
struct client_filter {
    struct client_condition required[CLIENT_PROPERTIES];
    struct client_condition excluded[CLIENT_PROPERTIES]; /* by the forms with NOT- */
    const struct session *skipped;                       /* SKIPME */
    bool spares_nodes; /* skip other nodes, unless a filter names their type, id or address */
};

enum client_filter_use { FILTER_TO_LIST, FILTER_TO_KILL };

/* Reads the arguments behind the subcommand. False: an error was replied, and there is nothing to
 * free. */
bool client_filter_read(struct client_filter *filter, struct call *call,
                        enum client_filter_use use) TORC_MUST_USE;
void client_filter_deinit(struct client_filter *filter);
/* Under the registry's lock. */
bool client_filter_matches(const struct client_filter *filter, const struct session *session,
                           uint64_t now_ms);

/* Shared by the filters and CLIENT LIST, so that both see the same values. */
#define CLIENT_FLAGS_SIZE 14
void client_flags(const struct session *session, char out[CLIENT_FLAGS_SIZE]);
const char *client_capabilities(const struct session *session);
uint64_t client_age_s(const struct session *session, uint64_t now_ms);
uint64_t client_idle_s(const struct session *session, uint64_t now_ms);

#endif
