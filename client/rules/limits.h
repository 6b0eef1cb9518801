/*
 * Limits of the client library, with their reasons. Limits that the node has too are in
 * base/limits.h.
 */
#ifndef TORC_CLIENT_RULES_LIMITS_H
#define TORC_CLIENT_RULES_LIMITS_H

#include "base/limits.h"

#define SEEDS_MAX 64                    /* one that answers is enough */
#define CONNECT_TIMEOUT_MS_DEFAULT 1000 /* a lost SYN is sent again after 1 s; then try another */
#define STAGGER_MS_MAX 250   /* until the next seed or address is tried too; as in RFC 8305 */
#define SEED_ADDRESSES_MAX 4 /* of one name, that are asked besides the first to connect */
#define LOOKUP_BUSY_MS 250   /* that a fork waits for getaddrinfo, which may list every interface */
#define TIMEOUT_MS_DEFAULT 5000 /* longer than a failover, which takes about one lease */
#define TIMEOUT_MS_MAX (24 * 60 * 60 * 1000) /* so that sums of times do not overflow */
#define COMMANDS_MAX 8192                    /* rows from COMMAND, subcommands included */
#define COMMAND_NAME_SIZE_MAX 63             /* of "container|subcommand", without the final zero */
#define ROUTING_EXCEPTIONS_MAX 64 /* slots with another owner than in the view, after MOVED */
#define REDIRECTS_AT_ONCE 3       /* redirects followed without a delay; more of them are a loop */
#define RETRY_DELAY_MS_MIN 20
#define RETRY_DELAY_MS_MAX 250
#define RETRY_BUDGET_MAX 100       /* retries at once, after a time without retries */
#define RETRY_BUDGET_PER_SECOND 50 /* ... and while no retry succeeds */
#define BREAKER_FAILURES_DEFAULT 5
#define BREAKER_FAILURES_MAX 1000000
#define BREAKER_OPEN_MS_DEFAULT 500
#define BREAKER_OPENINGS_MAX 4  /* doublings: a dead node is tested at least every 8 s */
#define REFRESH_INTERVAL_MS 500 /* between requests for a view; a failover takes some of these */
#define REFRESH_URGENT_MS 100   /* longest random delay of the first request ... */
#define REFRESH_SPREAD_MS 1000  /* ... and if MOVED has named the new owner already */
#define VIEW_CHECK_MS 2000      /* a busy handle asks for the epoch after one to two of these */
#define REFRESH_NODES_MAX 8     /* nodes asked in one refresh, besides the seeds */
#define VIEW_WATCH_MS 400       /* between questions while a call waits; it adds to a failover */
#define VIEW_WATCH_SLOW_MS 5000 /* ... without epochs; Valkey Cluster fails over after 15 s */
#define VIEW_WATCH_NODE_COUNT 3 /* that take turns; each costs a connection */
/* Of TCP; finds a connection that a restarted machine has forgotten. */
#define KEEPALIVE_IDLE_S 15
#define CONNECTIONS_PER_NODE_MAX 16
#define DEDICATED_CONNECTIONS_MAX 64 /* to one node, for commands that may wait at the server */
#define QUICK_LANE_PAUSE_MS 1000     /* after a node has turned a quick connection away */
#define NEAR_BYTES_MIN (64u * 1024)
#define NEAR_STALE_MS_DEFAULT 2000
#define NEAR_STALE_MS_MIN 100
#define NEAR_PINGS 3               /* pings of a node in near_stale_ms */
#define NEAR_RETRY_MS 1000         /* until a node is asked again to report changes ... */
#define NEAR_REFUSED_MS 30000      /* ... and if it has refused */
#define NEAR_NODES_MAX 1024        /* nodes that were ever asked to report changes */
#define ABSENT_KEYS_MAX 16384      /* remembered by torc_get_or_load; 512 KiB */
#define SUBSCRIPTION_PING_MS 15000 /* finds a node that is gone without closing the connection */
/* Bytes of messages that the program has not taken. */
#define SUBSCRIPTION_WAITING_MAX ((size_t)32 * 1024 * 1024)
/* An outage is forgotten if the timers are so late. A TLS handshake takes two turns of the engine,
 * and a node allows 10 s for it. */
#define OUTAGE_UNWATCHED_MS 4000
#define LOAD_LEASE_MS_DEFAULT 10000 /* longer than a query that a user would wait for */
#define LOADS_AWAITED_MAX 2   /* by one call: that of a dead loader, and the one that replaces it */
#define LEASE_FROZEN_MS 60000 /* a node that is silent for longer has been replaced */
#define LEASE_LATE_MS_MAX 8000 /* between looks for a lease whose request may be under way */
#define CONSUMER_STREAMS_MAX 1024
#define CONSUMER_BATCH_DEFAULT 16 /* entries of one XREADGROUP */
#define CONSUMER_BATCH_MAX 65536  /* their replies are in memory at one time */
#define CONSUMER_IDLE_MS_DEFAULT 60000
#define CONSUMER_WAIT_MS 5000 /* of one XREADGROUP: a node that is gone is noticed after that */
#define CONSUMER_RETRY_MS 500 /* between attempts while the server refuses */
#define CONSUMER_ACK_MS 100   /* acknowledgements wait that long for others */
#define OUTSTANDING_MAX_DEFAULT 65536 /* calls; about 20 MB of small ones */
#define OUTSTANDING_MAX (16 * 1024 * 1024)
#define OUTSTANDING_SIZE_MAX ((size_t)1024 * 1024 * 1024) /* bytes; two of the largest values */
#define FLUSH_CALLS_MAX 128           /* in one writev; the kernel takes 1024 pieces */
#define FLUSH_SIZE_MAX (1024u * 1024) /* bytes after which a writev gets no further call */
#define IDLE_CHECK_MS 20      /* a connection quiet for longer is checked before it is used */
#define CORKED_CALLS_MAX 64   /* calls queued behind others in flight; then all are sent */
#define LOOP_STAND_BY_US 2000 /* how late changes may be noticed; at most 500 wake-ups a second */
#define GATHER_US 200 /* the longest time for which a call waits for others to be sent with it */
#define GATHER_CALLS_MIN 3   /* calls answered together; to gather two gains nothing */
#define GATHER_SKIPS_MAX 255 /* batches not gathered, after gathering has failed repeatedly */
#define REPLIES_AT_ONCE 256  /* parsed before they are handled under the lock */
#define REPLY_DEPTH_MAX 512  /* arrays in arrays; whoever walks a reply needs stack for each */
#define EVENTS_AT_ONCE 64    /* from one epoll_wait */
/* Calls of epoll_wait before timers run; a flood must not stop them. */
#define CATCH_UP_ROUNDS_MAX 16
#define CANCEL_LOOK_MS 100 /* a sleeping thread notices pthread_cancel so late at most */
#define TIMER_GRAIN_MS 4   /* timers that are closer together than this run together */
#define ERROR_TEXT_SIZE 512
#define RECEIVE_SIZE (64u * 1024) /* bytes of one recv */
#define PIPELINE_WINDOW 8192      /* calls of a pipeline that are outstanding at one time ... */
#define PIPELINE_WINDOW_SIZE (16u * 1024 * 1024) /* ... and their bytes: enough for any network */
#define ARGUMENTS_KEPT 4096 /* calls for which a pipeline keeps its memory when it is reset */
#ifdef TORC_TINY_LIMITS
#define PIPELINE_COMMANDS_MAX 64
#define PIPELINE_SIZE_MAX (256u * 1024)
#else
#define PIPELINE_COMMANDS_MAX (1024u * 1024)           /* as many as arguments of one request */
#define PIPELINE_SIZE_MAX ((size_t)1024 * 1024 * 1024) /* bytes; two of the largest values */
#endif

#endif
