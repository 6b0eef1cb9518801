/*
 * A connected client as commands see it: identity, protocol version, name. Owned by the worker that
 * owns the connection. Other threads reach it only through the registry (CLIENT LIST, CLIENT KILL),
 * so each group of fields says who may touch it.
 */
#ifndef TORC_NODE_CORE_SESSIONS_SESSION_H
#define TORC_NODE_CORE_SESSIONS_SESSION_H

#include "base/limits.h"
#include "node/core/sessions/noted_keys.h"
#include "node/core/sessions/session_writes.h"
#include "ring/interest/interest.h"
#include "ring/node_id.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct export;
struct late_commands;
struct login;
struct merging_client;
struct monitor;
struct sentinel_subscriber;
struct subscription;
struct tracker;
struct transaction;

enum session_access {
    ACCESS_ANY,    /* client port: commands for other nodes' slots are forwarded */
    ACCESS_DIRECT, /* direct port: such commands get MOVED */
    ACCESS_BUS,    /* a peer forwards its clients' commands: never forward again */
};

enum session_reply_mode { REPLY_ON, REPLY_OFF, REPLY_SKIP_NEXT, REPLY_SKIP_THIS };

/* What CLIENT MAINT_NOTIFICATIONS has asked for: see sentinel/moving.h. */
enum session_moving {
    MOVING_OFF,
    MOVING_TO_ADDRESS, /* the notification has to name a node */
    MOVING_BY_ITSELF,  /* the notification must not name a node */
    MOVING_EITHER_WAY,
    MOVING_NOTIFIED,
};

/* Whether the client is blocked, and whether CLIENT UNBLOCK has asked to end that. */
enum session_blocking {
    SESSION_FREE,
    SESSION_BLOCKED,
    SESSION_UNBLOCK_TIMEOUT,
    SESSION_UNBLOCK_ERROR
};

/* What distinguishes a client from a plain one. All of it is in one word, so that a plain client
 * costs one test for each request: filters see only sessions with a bit set (session_filter.h). */
enum session_mode {
    SESSION_TRACKING = 1 << 0,
    SESSION_BCAST = 1 << 1,
    SESSION_OPTIN = 1 << 2,
    SESSION_OPTOUT = 1 << 3,
    SESSION_NOLOOP = 1 << 4,
    SESSION_CACHING = 1 << 5,         /* CLIENT CACHING was sent; it holds for the next command */
    SESSION_REDIRECT_BROKEN = 1 << 6, /* the client that gets its invalidations is gone */
    SESSION_SUBSCRIBED = 1 << 7,      /* to any channel: see pubsub/subscriptions.h */
    SESSION_REDIRECTED_TO = 1 << 8,   /* it gets the invalidations of other clients */
    SESSION_MULTI = 1 << 9,           /* between MULTI and EXEC or DISCARD */
    SESSION_DATABASE = 1 << 10,       /* `database` is not 0 */
    SESSION_CHECKED = 1 << 11,        /* by access rules; set by other threads too: see login.h */
    SESSION_REPLICA = 1 << 12,        /* `is_replica` */
    SESSION_SENTINEL = 1 << 13,       /* `is_sentinel` */
    SESSION_MONITOR = 1 << 14,        /* it has sent MONITOR */
    SESSION_MONITORED = 1 << 15,      /* monitors see its commands; set by other threads too */
};

/* The channel on which RESP2 clients get invalidations of cached keys: see tracking/. */
#define INVALIDATION_CHANNEL "__redis__:invalidate"

#define SESSION_NAME_SIZE_MAX 255
#define SESSION_ADDRESS_SIZE 64 /* "[ipv6]:port" with room */

struct session {
    /* constant once it is open */
    uint64_t id; /* grows; unique in the cluster: see session_registry_init */
    enum session_access access;
    int fd;
    bool tls;            /* it came to a TLS port, and is sent to TLS ports */
    bool has_secret;     /* a node with --join, which has proved that it has the cluster secret */
    bool is_sentinel;    /* it came to the Sentinel port */
    bool is_replica;     /* it came to the replica port, whose access is ACCESS_ANY */
    bool is_unix;        /* it came to the Unix socket */
    bool is_memcached;   /* it came to a memcached port: see memcached/memcached_codec.h */
    uint64_t created_ms; /* monotonic clock */
    char address[SESSION_ADDRESS_SIZE];       /* of the client, "ip:port" */
    char local_address[SESSION_ADDRESS_SIZE]; /* the address it connected to */

    /* worker that owns it */
    int protocol; /* 2 or 3 */
    enum session_reply_mode reply_mode;
    bool close_after_reply;   /* after QUIT or a protocol error: see session_end */
    bool halted;              /* execute none of its input: it is closing or blocked */
    uint8_t pipeline_order;   /* enum pipeline_order: see session_order_is_strict */
    bool anonymous;           /* it has yet to log in, and may send only a little */
    bool counts_nodes;        /* it has sent CLUSTER NODES, so DBSIZE is per node: dispatch.c */
    bool refuses_waits;       /* HELLO NOWAIT: see requests/client/quick_read.h */
    uint64_t last_line_token; /* of HELLO LASTLINE; 0 = it gets no last line */
    struct session_writes writes;
    struct login *login;             /* see access/login.h; NULL for other nodes */
    struct monitor *monitor;         /* see observe/monitor.c; NULL = not a monitor */
    struct export *export;           /* see export/export.h; NULL = no export is running for it */
    uint64_t queued_slots;           /* bit slot % 64 for each request since its queue was empty */
    uint8_t export_options;          /* set by REPLCONF */
    struct tracker *tracker;         /* see tracking.h; NULL = no tracking */
    struct transaction *transaction; /* see transaction.h; NULL = nothing is watched or queued */
    struct merging_client *merging;  /* see merging.h; NULL until an EXEC may be merged */
    struct subscription *subscribed[LISTEN_KINDS];   /* see pubsub/subscriptions.h */
    unsigned searching_patterns;                     /* see pubsub/subscriptions.c */
    struct sentinel_subscriber *sentinel_subscriber; /* see sentinel/subscribers.h */
    unsigned held_requests;                          /* by CLIENT PAUSE: see pause.h */
    struct late_commands *after_exec; /* of the EXEC under way: see late_commands.h; or NULL */
    uint16_t queued_database;         /* in MULTI: where the next command will work */
    uint16_t next_database;           /* to be selected once the EXEC under way has succeeded */
    uint16_t moving_database;         /* the database that was selected when it set `moving` */
    uint8_t moving;                   /* enum session_moving */
    bool wants_debugger;              /* for its next script: see scripts/script_debug.h */

    /* registry lock */
    unsigned worker_index; /* the worker that owns it may read it without the lock */
    const char *user_name; /* borrowed from the login; NULL = "default" */
    char name[SESSION_NAME_SIZE_MAX + 1];
    char library_name[SESSION_NAME_SIZE_MAX + 1];
    char library_version[SESSION_NAME_SIZE_MAX + 1];
    struct session *next, *previous;

    /* any thread, relaxed */
    _Atomic uint64_t last_active_ms; /* monotonic clock */
    _Atomic uint64_t command_count;
    _Atomic uint64_t bytes_in, bytes_out;
    _Atomic uint64_t output_bytes;     /* not yet written to the socket */
    _Atomic uint64_t read_ahead_bytes; /* received and not parsed yet: see read_ahead.h */
    _Atomic uint64_t input_bytes;      /* received and not executed yet */
    _Atomic uint64_t input_room;       /* unused capacity of its input buffer */
    _Atomic(const struct command *) last_command;
    _Atomic uint64_t subscriptions[LISTEN_KINDS]; /* how many of each kind */
    _Atomic bool kill_wanted; /* the worker that owns it closes it when it next looks */
    _Atomic bool no_evict, no_touch;
    _Atomic bool readonly;         /* READONLY: a replica may answer its reads */
    _Atomic bool can_redirect;     /* CLIENT CAPA redirect; only shown */
    _Atomic int blocking;          /* enum session_blocking */
    _Atomic bool paused;           /* CLIENT PAUSE holds something that it has sent */
    _Atomic int protocol_shown;    /* copy of `protocol` for CLIENT LIST in other threads */
    _Atomic unsigned modes;        /* enum session_mode; usually 0 */
    _Atomic uint16_t database;     /* that it has selected: see session_select */
    _Atomic uint64_t redirect;     /* client that gets its invalidations; 0 = itself */
    _Atomic uint64_t queued_count; /* commands since MULTI */
    _Atomic bool awaits_deletion;  /* its blocking command also ends when a key is deleted */
    struct noted_keys watched_keys, awaited_keys;
};

static inline bool session_is_subscribed(const struct session *session)
{
    return (atomic_load_explicit(&session->modes, memory_order_relaxed) & SESSION_SUBSCRIBED) != 0;
}

static inline bool session_in_multi(const struct session *session)
{
    return (atomic_load_explicit(&session->modes, memory_order_relaxed) & SESSION_MULTI) != 0;
}

/* The client's id if it uses CLIENT TRACKING NOLOOP; otherwise 0. Other nodes need the id, so as
 * not to tell the client of its own writes. */
static inline uint64_t session_writer(const struct session *session)
{
    unsigned modes = atomic_load_explicit(&session->modes, memory_order_relaxed);
    return (modes & SESSION_NOLOOP) != 0 ? session->id : 0;
}

/* Under the registry's lock, or by the worker that owns the session. */
static inline const char *session_user_name(const struct session *session)
{
    return session->user_name == NULL ? "default" : session->user_name;
}

/* Only the worker that owns the session may call it. */
static inline void session_select(struct session *session, unsigned database)
{
    atomic_store_explicit(&session->database, (uint16_t)database, memory_order_relaxed);
    if (database != 0) {
        atomic_fetch_or(&session->modes, SESSION_DATABASE);
    } else {
        atomic_fetch_and(&session->modes, ~(unsigned)SESSION_DATABASE);
    }
}

/* How the server looks to a client: only on the direct port does it have to know of slots. */
static inline const char *session_mode_shown(const struct session *session)
{
    return session->is_sentinel               ? "sentinel"
           : session->access == ACCESS_DIRECT ? "cluster"
                                              : "standalone";
}

/* Closes the connection once its replies are sent. */
static inline void session_end(struct session *session)
{
    session->close_after_reply = true;
    session->halted = true;
}

struct session_registry {
    pthread_mutex_t lock;
    struct session *first;  /* lock */
    size_t count;           /* lock */
    _Atomic bool monitored; /* written under the lock */
    _Atomic uint64_t last_id;
};

/* Ids of sessions are below 2^53, because some clients keep them in a double. They begin with 20
 * bits of a hash of the node's id, so that two nodes do not hand out the same ids. */
#define SESSION_ID_COUNT_BITS 33
void session_registry_init(struct session_registry *registry);
void session_registry_set_node(struct session_registry *registry, const struct node_id *node);
void session_registry_deinit(struct session_registry *registry);
/* Lists the session and gives it an id. The caller has set all other constant fields. */
void session_register(struct session_registry *registry, struct session *session);
void session_unregister(struct session_registry *registry, struct session *session);
/* Sets or clears SESSION_MONITORED of all sessions, also of those that come later. */
void session_registry_set_monitored(struct session_registry *registry, bool monitored);
size_t session_count(struct session_registry *registry);

/* What the clients of a node do at the moment. A key counts once, however many clients name it. */
struct session_census {
    size_t subscribers, watchers, memcached_clients;
    size_t watched_keys, awaited_keys;
    size_t keys_awaiting_deletion; /* awaited keys of clients with `awaits_deletion` */
};
struct session_census session_registry_census(struct session_registry *registry);

/* Names the client in an event: "user 'NAME' at ADDRESS". `session` may be NULL. Returns `out`. */
#define SESSION_WHO_SIZE (USER_NAME_SIZE_MAX + SESSION_ADDRESS_SIZE + 16)
const char *session_who(const struct session *session, char out[SESSION_WHO_SIZE]);

#endif
