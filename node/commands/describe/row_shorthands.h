/* What the rows of the command table have in common. Only for files that hold rows. */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_ROW_SHORTHANDS_H
#define TORC_NODE_COMMANDS_DESCRIBE_ROW_SHORTHANDS_H

#include "node/commands/categories.h"
#include "node/commands/command_ttl.h"
#include "node/commands/describe/command_info.h"
#include "node/commands/key_access.h"

/* A row names only the fields whose default does not fit: see struct command. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

#define READ COMMAND_READONLY
#define READ_PRIMARY (COMMAND_READONLY | COMMAND_AT_PRIMARY)
#define WRITE COMMAND_WRITE
#define GROW (COMMAND_WRITE | COMMAND_DENYOOM)
#define FAST COMMAND_FAST
#define ADMIN COMMAND_ADMIN
#define LOADING COMMAND_LOADING
#define NO_AUTH COMMAND_NO_AUTH
#define BLOCKING COMMAND_BLOCKING
#define SPREADS COMMAND_SPREADS
#define SUBSCRIBED COMMAND_SUBSCRIBED
#define IN_MULTI COMMAND_IN_MULTI

#define NO_KEY 0, 0, 0
#define ONE_KEY 1, 1, 1
#define TWO_KEYS 1, 2, 1
#define ALL_KEYS 1, -1, 1
#define KEY_VALUE_PAIRS 1, -1, 2
#define KEY_PATH_VALUE_TRIPLES 1, -1, 3
#define KEYS_BEFORE_PATH 1, -2, 1
#define SECOND_IS_KEY 2, 2, 1
#define COUNTED_KEYS 2, -1, 1 /* with COMMAND_KEY_COUNT */
#define COUNTED_PAIRS 2, -1, 2
#define COUNTED_BEHIND_TIMEOUT 3, -1, 1
#define KEYS_BEFORE_TIMEOUT 1, -2, 1
#define TARGET_AND_COUNTED 1, -1, 1 /* with COMMAND_KEY_TARGET too */

/* For .access and .access_rest, as in Redis 7.4. */
#define PEEKS KEY_READ_ONLY /* at the type or size */
#define READS (KEY_READ_ONLY | KEY_ACCESS)
#define INSERTS (KEY_READ_WRITE | KEY_INSERT)
#define UPDATES (KEY_READ_WRITE | KEY_UPDATE)
#define DELETES (KEY_READ_WRITE | KEY_DELETE) /* a part of the value */
#define TAKES (DELETES | KEY_ACCESS)
#define CREATES (KEY_OVERWRITE | KEY_INSERT)
#define REPLACES (KEY_OVERWRITE | KEY_UPDATE)
#define REMOVES (KEY_REMOVE | KEY_DELETE) /* the key */

#define STORES .access = REPLACES, .access_rest = READS
#define COMBINES .traits = TRAIT_COMBINES
#define MOVES_VALUE .access = TAKES, .access_rest = INSERTS, .traits = TRAIT_MOVES_VALUE
#define POPS_FIRST .access = TAKES, .traits = TRAIT_POPS_FIRST
#define AS_HELP .scope = SCOPE_NODE, .traits = TRAIT_UNORDERED, .info = INFO_STALE
#define SECRETS(...)                                                                               \
    .secrets = (const struct command_secret[])                                                     \
    {                                                                                              \
        __VA_ARGS__,                                                                               \
        {                                                                                          \
            0                                                                                      \
        }                                                                                          \
    }
#define NO_EVENT .event = ""

/* For .info. */
#define NOSCRIPT INFO_NOSCRIPT
#define STALE INFO_STALE
#define ON_NODES (TIP_TO_NODES | TIP_ALL_OK)
#define ON_SHARDS (TIP_TO_SHARDS | TIP_ALL_OK)

#define O_N_ARGUMENTS "O(N) where N is the number of keys given."
#define O_N_KEYS "O(N) where N is the number of keys of the cluster."
#define O_N_NODES "O(N) where N is the number of nodes of the cluster."
#define O_N_VALUES "O(N) where N is the number of values given or returned."
#define O_LIST_PLACE "O(N) where N is the distance to the nearer end in chunks of 8 KiB."
#define O_N_FIELDS "O(N) where N is the number of fields given or returned."
#define O_HASH_SIZE "O(N) where N is the size of the hash."
#define O_N_MEMBERS "O(N) where N is the number of members given or returned."
#define O_FIRST_SET "O(N*M) where N is the size of the first set and M the number of sets."
#define O_SMALLEST_SET "O(N*M) where N is the size of the smallest set and M the number of sets."
#define O_ALL_SETS "O(N) where N is the size of all sets together."
#define O_LOG "O(log(N)) where N is the size of the sorted set."
#define O_LOG_EACH                                                                                 \
    "O(M*log(N)) where N is the size of the sorted set and M the number of members given, "        \
    "returned or removed."
#define O_LOG_RANGE                                                                                \
    "O(log(N)+M) where N is the size of the sorted set and M the number of members returned."
#define O_STORE_RANGE                                                                              \
    "O(log(N)+M*log(M)) where N is the size of the sorted set and M the number of members stored."
#define O_COMBINE                                                                                  \
    "O(N*K+M*log(M)) where N is the number of members looked at, K the number of keys and M the "  \
    "number of members that come of it."
#define O_STREAM_RANGE                                                                             \
    "O(log(N)+M) where N is the size of the stream and M the number of entries returned."
#define O_PENDING                                                                                  \
    "O(M*log(N)) where N is the number of pending entries and M the number of entries given or "   \
    "returned."
#define O_N_CHANNELS "O(N) where N is the number of channels or patterns given."
#define O_N_SUBSCRIBERS "O(N) where N is the number of subscribers and patterns."
#define O_SUBCOMMAND "Depends on the subcommand."
#define O_N_CLIENTS "O(N) where N is the number of connections of the node."

#endif
