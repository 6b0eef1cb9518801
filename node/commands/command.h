/*
 * What the table says about each command: its name, how many arguments it takes, where its keys
 * are, which nodes execute it, and its handler. COMMAND, COMMAND DOCS and the documentation come
 * from it. Constant after start; any thread.
 */
#ifndef TORC_NODE_COMMANDS_COMMAND_H
#define TORC_NODE_COMMANDS_COMMAND_H

#include "base/bytes.h"
#include "ring/key_groups.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct reply_merge;

/* Executes the command: reads call->argv, and writes exactly one reply to call->reply. */
typedef void command_handler(struct call *call);

enum command_flag {
    COMMAND_WRITE = 1 << 0,
    COMMAND_READONLY = 1 << 1,
    COMMAND_DENYOOM = 1 << 2, /* may need memory: over --memory, evict first or refuse */
    COMMAND_FAST = 1 << 3,
    COMMAND_ADMIN = 1 << 4,
    COMMAND_LOADING = 1 << 5,  /* works before the node has joined its cluster */
    COMMAND_INTERNAL = 1 << 6, /* only between nodes; unknown to clients */
    COMMAND_NO_AUTH = 1 << 7,
    COMMAND_BLOCKING = 1 << 8,
    COMMAND_NODE_PART = 1 << 9,    /* one node's part of a command for all nodes */
    COMMAND_KEY_COUNT = 1 << 10,   /* the argument before the first key is the number of keys */
    COMMAND_KEY_TARGET = 1 << 11,  /* with KEY_COUNT: the result's key comes before that */
    COMMAND_NAMES_WRITE = 1 << 12, /* contains a command to execute: see named_write.h */
    COMMAND_SUBSCRIBED = 1 << 13,  /* a subscribed RESP2 client may send it */
    COMMAND_IN_MULTI = 1 << 14,    /* also executed at once between MULTI and EXEC */
    COMMAND_BATCH = 1 << 15,       /* executes other commands, which may read keys */
    COMMAND_SCRIPT = 1 << 16,      /* with DENYOOM: it decides itself; see call.no_memory */
    COMMAND_LONG = 1 << 17,        /* without a slot: a helper executes it */
    COMMAND_TOGETHER = 1 << 18,    /* executes a command whose keys are in several slots */
    COMMAND_ANY_KEY = 1 << 19,     /* may change any key of its slot, not only those it names */
    COMMAND_KEY_STREAMS = 1 << 20, /* the keys are the first half of what follows STREAMS */
    COMMAND_ECHOES = 1 << 21,      /* without a slot: a helper executes it if it is large */
    COMMAND_SPREADS = 1 << 22,     /* changes no key, but CLIENT PAUSE WRITE holds it: PUBLISH */

    COMMAND_ALL_ACKS = 1 << 23,   /* its reply waits for the replicas also with --acks primary */
    COMMAND_AT_PRIMARY = 1 << 24, /* a read whose reply may differ between copies */

    /* See key_options.h. A *form* is a variant of a command's row, for one position of its keys. */
    COMMAND_KEY_STORE = 1 << 25,    /* a second key may follow the word STORE */
    COMMAND_KEY_PATTERNS = 1 << 26, /* patterns may name keys; of a form: they do */
    COMMAND_ANY_SLOT = 1 << 27,     /* of a form: those keys may be in any slot */
    COMMAND_KEY_OPTIONS = COMMAND_KEY_STORE | COMMAND_KEY_PATTERNS,
    COMMAND_HAS_FORMS = COMMAND_KEY_STREAMS | COMMAND_KEY_OPTIONS,
};

/* Which nodes execute a command. */
enum command_route {
    ROUTE_LOCAL, /* the node that was asked; no slot */
    ROUTE_SLOT,  /* the primary of the keys' slot; several slots: -CROSSSLOT */
    /* With the following routes a command has several parts, whose replies `merge` combines. */
    ROUTE_SPLIT,     /* MGET: each slot's primary gets the keys of that slot */
    ROUTE_ALL_SLOTS, /* DBSIZE: each node answers for its slots; any error fails the command */
    ROUTE_ALL_NODES, /* CLIENT LIST: each node answers for itself; fails only if all nodes fail */
};

/* COMMAND DOCS groups; also the ACL category of the same name. */
enum command_group {
    GROUP_STRING,
    GROUP_LIST,
    GROUP_HASH,
    GROUP_SET,
    GROUP_SORTED_SET,
    GROUP_STREAM,
    GROUP_BITMAP,
    GROUP_HYPERLOGLOG,
    GROUP_GEO,
    GROUP_JSON,
    GROUP_BLOOM,
    GROUP_SEARCH,
    GROUP_GENERIC,
    GROUP_CONNECTION,
    GROUP_PUBSUB,
    GROUP_TRANSACTIONS,
    GROUP_SCRIPTING,
    GROUP_SERVER,
    GROUP_CLUSTER,
};

/* Which earlier commands of a pipeline a command waits for, besides those in its own slot. Data is
 * written first, then references to the data, then messages. See "Order on a connection" in
 * docs/guarantees.md. */
enum command_rank {
    RANK_READ,      /* waits for no other rank, and holds up only fences */
    RANK_EXPIRY,    /* EXPIRE: waits for no other rank, and holds up only messages and fences */
    RANK_DATA,      /* writes to strings, hashes, documents and filters; DEL */
    RANK_REFERENCE, /* writes to lists, sets, sorted sets and streams: waits for data */
    RANK_MESSAGE,   /* PUBLISH: waits for all writes */
    RANK_FENCE,     /* waits for all earlier commands, and holds up all later commands */
};

struct command {
    const char *name; /* lower case; a subcommand is "client|list" */
    int arity;        /* > 0: exactly; < 0: at least -arity; includes the name */
    unsigned flags;
    enum command_route route;
    int8_t first_key; /* index of its argument; 0 = no keys */
    int8_t last_key;  /* negative: from the end; -1 = last */
    int8_t key_step;
    enum command_group group;
    command_handler *handler; /* NULL for a container that has only subcommands */
    const char *summary;
    const char *since; /* Redis version that introduced it */
    const char *complexity;
    /* Ends with a NULL name; or NULL. With HAS_FORMS these are forms of the same command, made by
     * the table, for each place where the keys may be, with and without BLOCK. */
    const struct command *subcommands;
    const char *syntax; /* of its arguments: see admin/command_syntax.h; NULL if it has none */
    /* See requests/fanout/reply_merge.h. NULL for ROUTE_LOCAL and ROUTE_SLOT. */
    const struct reply_merge *merge;
    uint16_t level;  /* the feature level that the cluster needs before a node forwards it */
    uint16_t number; /* given by the table, for counters; below COMMANDS_MAX */
    uint8_t rank;    /* given by the table: enum command_rank, if its keys need no transaction */
};

#define COMMANDS_MAX 1024 /* with subcommands; a worker has counters for each */

struct command_table; /* finds commands by name */

/* Copies the rows and numbers them. `families` ends with NULL, and each of them with a NULL name.
 * Their texts are borrowed. NULL if there is no memory. */
struct command_table *command_table_create(const struct command *const *families);
void command_table_destroy(struct command_table *table);
size_t command_table_count(const struct command_table *table);
const struct command *command_table_at(const struct command_table *table, size_t index);

/* Finds a command by name, in any case; does not look at subcommands. NULL if there is none. Called
 * for every request. */
const struct command *command_find(const struct command_table *table, struct bytes name);
/* Finds the subcommand that argv[1] names, or the form with the keys where this request has them.
 * Returns the command itself if it has no subcommands, or no form for the request, and NULL if the
 * subcommand is unknown or missing. */
const struct command *command_resolve(const struct command *command, const struct bytes *argv,
                                      size_t argc);
/* Finds a command, or a subcommand as "client|list". NULL if clients have none of that name. */
const struct command *command_find_public(const struct command_table *table, struct bytes name);
/* True if the command's name is in a list that spaces separate. */
bool command_is_among(const struct command *command, const char *names);
/* The command or subcommand with this number; NULL if there is none. */
const struct command *command_of_number(const struct command_table *table, size_t number);
size_t command_subcommand_count(const struct command *command);
/* True if every node executes a part of the command, for the slots that it serves. */
static inline bool command_is_node_wide(const struct command *command)
{
    return (command->flags & COMMAND_NODE_PART) != 0 || command->route == ROUTE_ALL_SLOTS;
}
/* True if commands with these flags may use keys of any slot. Once key groups exist, the hash tag
 * of a SORT pattern no longer determines the slot. */
static inline bool command_leaves_slot(unsigned flags, const struct key_groups *groups)
{
    return (flags & COMMAND_ANY_SLOT) != 0 ||
           ((flags & COMMAND_KEY_PATTERNS) != 0 && key_groups_exist(groups));
}
/* True if the command accepts so many arguments. */
static inline bool command_arity_ok(const struct command *command, size_t argc)
{
    return command->arity > 0 ? argc == (size_t)command->arity : argc >= (size_t)-command->arity;
}
/* True for an MSET whose last key has no value. */
static inline bool command_lacks_value(const struct command *command, size_t argc)
{
    return command->route == ROUTE_SPLIT && command->key_step > 1 &&
           argc % (size_t)command->key_step != 1;
}
/* Index after the last key; 0 if the command has no keys. If the number of keys is invalid or
 * larger than the number of arguments, it counts as one: the handler then replies with the
 * error. */
size_t command_keys_end(const struct command *command, const struct bytes *argv, size_t argc);
/* Index of the next key after the one at `index`. If it is at or after command_keys_end, there is
 * none. */
static inline size_t command_key_next(const struct command *command, size_t index)
{
    bool target = (command->flags & COMMAND_KEY_TARGET) != 0 && index == (size_t)command->first_key;
    return index + (size_t)command->key_step + (target ? 1 : 0);
}

#endif
