/*
 * The limits that several modules share, each with its reason. A build with -DTORC_TINY_LIMITS runs
 * the tests with limits so small that every one of them is hit.
 */
#ifndef TORC_BASE_LIMITS_H
#define TORC_BASE_LIMITS_H

#include <assert.h>

/* Cluster */
#ifndef SLOT_BITS
#define SLOT_BITS 14 /* the simulator of whole clusters is built with fewer slots */
#endif
#define SLOT_COUNT (1 << SLOT_BITS) /* 16384 as in Redis Cluster, whose clients route by them */
#define COPIES_MAX 4   /* owners of a slot; more copies cost more than they save in a cache */
#define WORKERS_MAX 64 /* threads of a node: one bit each in the masks of who waits */
#define CACHE_LINE 64  /* bytes */
/* A pub/sub channel's name is sent to other nodes, and with every message to a subscriber. */
#define CHANNEL_SIZE_MAX (1u << 20)
#define NODES_MAX 4096   /* members of one view; a view stays under 2 MiB */
#define VOTERS_MAX 5     /* two may fail; more voters only slow a decision down */
#define LEASE_MS_MIN 100 /* shorter ones lapse whenever a machine is busy */
#define LEASE_MS_MAX 60000
#define REMOVED_MAX 256          /* removed nodes that a view remembers, so that they stay away */
#define NODE_ID_SIZE 20          /* bytes; 40 hex characters as in Redis Cluster */
#define HOST_SIZE_MAX 255        /* a DNS name, without the terminating zero */
#define IP_TEXT_SIZE_MAX 45      /* an IPv6 address, without the terminating zero */
#define ZONE_SIZE_MAX 31         /* without the terminating zero */
#define CLUSTER_NAME_SIZE_MAX 63 /* without the terminating zero */
#define WEIGHT_UNIT 1000         /* a weight of 1.0; weights are stored in thousandths */
#define WEIGHT_MAX (100 * WEIGHT_UNIT)
#define DATABASES_MAX 1024   /* numbered; each that is used costs a node a mebibyte */
#define DATABASES_DEFAULT 16 /* as in Redis */

/* Requests, the same figures as Redis where a client could notice */
#ifdef TORC_TINY_LIMITS
#define REQUEST_BULK_SIZE_MAX (64u * 1024)
#define REQUEST_ARGUMENTS_MAX 256
#define LIBTORC_ARGUMENTS_MAX 256
#define REQUEST_INLINE_SIZE_MAX 1024
#define REQUEST_LARGE (80u * 1024)
#define CONNECTION_BATCH_MAX 2
#define CONNECTION_PENDING_MAX 4
#define CONNECTION_PENDING_BYTES (16u * 1024)
#define CONNECTION_OUTPUT_PAUSE (4u * 1024)
#define CONNECTION_OUTPUT_TOTAL (64u * 1024)
#define CONNECTION_TURN_BYTES (4u * 1024)
#define CONNECTION_BLOCKED_INPUT (4u * 1024)
#define CONNECTION_INVALIDATIONS_MAX (16u * 1024)
#define CONNECTION_READ_SIZE 512
#define CONNECTION_READ_TRUST 1024
#define CONNECTION_INPUT_MAX (1024u * 1024)
#define STREAM_BACKLOG_SIZE_MAX (64u * 1024)
#define CONTAINER_SIZE_MAX (4u * 1024 * 1024) /* what the tests of large ones need */
#define ZSET_STEP_TAGS 5
#else
#define REQUEST_BULK_SIZE_MAX (512u * 1024 * 1024) /* proto-max-bulk-len of Redis */
/* The multibulk length limit of Redis 7. The size of a request bounds its arguments long before. */
#define REQUEST_ARGUMENTS_MAX 0x7fffffff
/* Of a request that libtorc sends: the multibulk length limit of Redis 6. */
#define LIBTORC_ARGUMENTS_MAX (1024 * 1024)
#define REQUEST_INLINE_SIZE_MAX (64u * 1024) /* inline request limit of Redis */
/* A request of so many bytes takes a millisecond and more: see requests/machine/long_command.h. */
#define REQUEST_LARGE (512u * 1024)
#define CONNECTION_BATCH_MAX 32 /* requests parsed, hashed and prefetched together */
/* Replies a connection may wait for before it is read no further. */
#define CONNECTION_PENDING_MAX 1024
/* Bytes of replies that a connection may wait for, estimated from the size of its recent
 * replies. */
#define CONNECTION_PENDING_BYTES (2u * 1024 * 1024)
/* Bytes of unread replies at which a client's requests stop being executed. The last reply may
 * exceed the limit. */
#define CONNECTION_OUTPUT_PAUSE (1024u * 1024)
/* Unread replies of all clients together; with --memory, the limit is a quarter of --memory
 * instead. Above the limit, each client must read all its replies before its next request is
 * executed. */
#define CONNECTION_OUTPUT_TOTAL (256u * 1024 * 1024)
/* Bytes of replies after which a client has to let others have their turn. */
#define CONNECTION_TURN_BYTES (256u * 1024)
/* Input that is buffered for a blocked client. The node keeps reading, to notice a disconnect. */
#define CONNECTION_BLOCKED_INPUT (1024u * 1024)
/* Unsent bytes at which a client that gets invalidations, and does not read them, is closed. */
#define CONNECTION_INVALIDATIONS_MAX (64u * 1024 * 1024)
#define CONNECTION_READ_SIZE (16u * 1024)    /* bytes asked of the kernel at a time */
#define CONNECTION_READ_TRUST (1024u * 1024) /* of a bulk's claimed size, allocated ahead */
/* Of one request; Redis's query buffer limit. */
#define CONNECTION_INPUT_MAX (1024u * 1024 * 1024)
/* Unacknowledged bytes towards one replica. */
#define STREAM_BACKLOG_SIZE_MAX (256u * 1024 * 1024)
/* Bytes of a container's values with their sizes: its dump, which is a few bytes more, is one
 * argument of RESTORE and one operation of a refill. */
#define CONTAINER_SIZE_MAX (REQUEST_BULK_SIZE_MAX - 1024u)
#define ZSET_STEP_TAGS 0xffffffu /* see store/types/zset/zset_large.c: they fill three bytes */
#endif

/* A node that has forwarded a blocking command sends it again after this time. The command's
 * request ID is valid for a minute, which leaves half a minute for retries. */
#ifdef TORC_TINY_LIMITS
#define BLOCKING_TURN_MS 50u
#else
#define BLOCKING_TURN_MS 30000u
#endif

/* The cluster-wide settings. Every change sends all of them to every node, which writes them down.
 */
#ifdef TORC_TINY_LIMITS
#define SETTINGS_BYTES_MAX (64u * 1024)
#define SETTINGS_COUNT_MAX 256
#define SETTINGS_REMEMBERED 16
#else
#define SETTINGS_BYTES_MAX (16u * 1024 * 1024) /* as bytes, names and values with their sizes */
#define SETTINGS_COUNT_MAX 65536               /* names */
#define SETTINGS_REMEMBERED 256                /* ids of the last changes: see settings.h */
#endif

/* Users. Each node reads their rules on its control thread, and compares each request with them. */
#define USERS_MAX 4096u
#define USER_NAME_SIZE_MAX 255
#define USER_RULES_SIZE_MAX (64u * 1024) /* as text */
#define USER_LIST_MAX 1024 /* passwords; in a selector: key patterns, channels, command rules */
#define USER_SELECTORS_MAX 64
#define PASSWORD_SIZE_MAX 4096 /* of requirepass; it must fit into an anonymous request */
#define PREFIX_LIMITS_MAX 256u /* each key of a request is compared with all of them */
#define LIMIT_PREFIX_SIZE_MAX 1024u
/* Before a client has logged in: enough for the greeting of any client library. */
#define ANONYMOUS_INPUT_MAX (16u * 1024)
#define ANONYMOUS_REQUESTS_MAX 64

/* Members in one reply to SRANDMEMBER key -N and the like, whose size the key does not bound. */
#define DRAW_COUNT_MAX (1024 * 1024)

/* The product of the sizes of the strings of LCS, as in Redis. */
#define LCS_PAIRS_MAX (128u * 1024 * 1024)
/* The values of a SORT with 16 bytes for each, so that a list can store them. */
#define SORT_RESULT_SIZE_MAX CONTAINER_SIZE_MAX
/* Keys that BY, or GET, reads across slots. All their slots are held meanwhile. */
#define SORT_LOOKUPS_MAX 100000u

/* Between nodes */
/* Bytes sent to one connection before others have their turn. Otherwise a large reply to a fast
 * reader would occupy the worker until all of it is sent. */
#define SEND_TURN_BYTES (512u * 1024)
/* The same for reading, where the kernel also has to find memory for what was sent. */
#define READ_TURN_BYTES (256u * 1024)

/* The largest request a client may send, and room for what is put around it. */
#define BUS_FRAME_SIZE_MAX (CONNECTION_INPUT_MAX + 1024u * 1024)
#define BUS_PROTOCOL_VERSION 2
/* Unsent replies at which a peer is read no further. */
#define BUS_OUTPUT_PAUSE (4u * 1024 * 1024)
/* Under the usual path MTU of 1500 with IP, UDP and tunnel headers. */
#define GOSSIP_DATAGRAM_SIZE_MAX 1400

static_assert(SLOT_COUNT % 8 == 0, "the moved bitmap is whole bytes");
static_assert(NODES_MAX <= 0xffff - 1, "placement tables hold node indexes in 16 bits");
static_assert(REQUEST_INLINE_SIZE_MAX < REQUEST_BULK_SIZE_MAX,
              "inline requests are the small ones");
static_assert(LIBTORC_ARGUMENTS_MAX <= REQUEST_ARGUMENTS_MAX, "a node takes what libtorc sends");

/* Keys of one WATCH, and of a command that waits in several slots. A worker spends about a
 * microsecond on each, and serves nobody else meanwhile. */
#define WAITED_KEYS_MAX 100000

/* The script cache: how many scripts it keeps that came only by EVAL, as in Redis 7.4; and the
 * total size of all scripts. */
#define SCRIPTS_OF_EVAL_MAX 500
#define SCRIPT_CACHE_BYTES_MAX (64u * 1024 * 1024)
/* What a script may use beside the keys it works on. */
#define SCRIPT_MEMORY_MAX (256u * 1024 * 1024)
/* A script's memory on a worker, where other clients wait. A helper executes a script that needs
 * more. */
#define SCRIPT_MEMORY_SHORT (1024u * 1024)
/* What the libraries of a thread may keep in their local variables from one call to the next.
 * Beyond that they are loaded anew. */
#define LIBRARIES_MEMORY_MAX (64u * 1024 * 1024)

#endif
