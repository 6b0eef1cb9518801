#include "node/config/config_options.h"
#include "node/config/event_classes.h"

#include "base/log.h"
#include "node/resp/number.h"
#include "node/store/store.h"

#include <arpa/inet.h>
#include <string.h>

#define THREADS_MAX WORKERS_MAX

static const struct config_choice acks_choices[] = {
    {"in-sync", ACKS_IN_SYNC},
    {"primary", ACKS_PRIMARY},
    {NULL, 0},
};

static const struct config_choice io_choices[] = {
    {"auto", IO_AUTO}, {"uring", IO_URING}, {"poll", IO_POLL}, {NULL, 0}};

static const struct config_choice secret_mode_choices[] = {
    {"require", SECRET_REQUIRE}, {"accept", SECRET_ACCEPT}, {NULL, 0}};

static const struct config_choice tls_clients_choices[] = {{"no", TLS_CLIENTS_NO},
                                                           {"optional", TLS_CLIENTS_OPTIONAL},
                                                           {"required", TLS_CLIENTS_REQUIRED},
                                                           {NULL, 0}};

static const struct config_choice last_copy_choices[] = {{"empty", 0}, {"older", 1}, {NULL, 0}};

static const struct config_choice info_scope_choices[] = {
    {"node", INFO_SCOPE_NODE}, {"cluster", INFO_SCOPE_CLUSTER}, {NULL, 0}};
static const struct config_choice pipeline_order_choices[] = {
    {"ranked", ORDER_RANKED}, {"strict", ORDER_STRICT}, {NULL, 0}};
static const struct config_choice yes_choices[] = {{"yes", 1}, {"no", 0}, {NULL, 0}};

const struct config_choice config_eviction_choices[] = {
    {"none", EVICTION_NONE},
    {"s3fifo", EVICTION_S3FIFO},
    {"lru", EVICTION_LRU},
    {"lfu", EVICTION_LFU},
    {"ttl", EVICTION_TTL},
    {"random", EVICTION_RANDOM},
    /* the first CONFIG_OWN_POLICIES end here; Redis's names follow, one for each policy */
    {"noeviction", EVICTION_NONE},
    {"allkeys-s3fifo", EVICTION_S3FIFO},
    {"allkeys-lru", EVICTION_LRU},
    {"allkeys-lfu", EVICTION_LFU},
    {"allkeys-random", EVICTION_RANDOM},
    {"volatile-ttl", EVICTION_TTL},
    {"volatile-lru", EVICTION_VOLATILE_LRU},
    {"volatile-lfu", EVICTION_VOLATILE_LFU},
    {"volatile-random", EVICTION_VOLATILE_RANDOM},
    {NULL, 0},
};

static const struct config_choice log_level_choices[] = {
    {"debug", LOG_DEBUG}, {"info", LOG_INFO}, {"warning", LOG_WARNING},
    {"error", LOG_ERROR}, {NULL, 0},
};

static bool is_letter_or_digit(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

static bool check_address(struct bytes text)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (text.size >= sizeof(copy)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return inet_pton(AF_INET, copy, &address) == 1 || inet_pton(AF_INET6, copy, &address) == 1;
}

static bool check_host(struct bytes text)
{
    if (text.size == 0 || text.size > HOST_SIZE_MAX) {
        return false;
    }
    if (memchr(text.data, ':', text.size) != NULL) {
        return check_address(text);
    }
    for (size_t i = 0; i < text.size; i++) {
        if (!is_letter_or_digit(text.data[i]) && strchr("-._", text.data[i]) == NULL) {
            return false;
        }
    }
    return true;
}

/* An empty text is allowed: the node then finds its address itself. */
static bool check_announce(struct bytes text)
{
    return text.size == 0 || check_host(text);
}

static bool check_word(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return true;
}

/* HOST:PORT; IPv6 addresses are in brackets. */
static bool check_host_port(struct bytes text)
{
    const char *colon = memrchr(text.data, ':', text.size);
    if (colon == NULL) {
        return false;
    }
    struct bytes host = {text.data, (size_t)(colon - text.data)};
    struct bytes digits = {colon + 1, text.size - host.size - 1};
    uint64_t port = 0;
    if (!parse_uint64(digits, &port) || port == 0 || port > UINT16_MAX) {
        return false;
    }
    if (host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') {
        return check_address((struct bytes){host.data + 1, host.size - 2});
    }
    return memchr(host.data, ':', host.size) == NULL && check_host(host);
}

/* Items with commas between them, or none. */
static bool check_list(struct bytes text, bool (*check_item)(struct bytes item))
{
    for (size_t start = 0, end = 0; text.size > 0 && end <= text.size; end++) {
        if (end == text.size || text.data[end] == ',') {
            if (!check_item((struct bytes){text.data + start, end - start})) {
                return false;
            }
            start = end + 1;
        }
    }
    return true;
}

static bool check_join(struct bytes text)
{
    return check_list(text, check_host_port);
}

static bool check_http_hosts(struct bytes text)
{
    return bytes_equal(text, BYTES_LITERAL("*")) || check_list(text, check_host);
}

#define AT(member) .offset = offsetof(struct config, member)
#define CREDENTIALS_FILE                                                                           \
    .argument = "FILE", .group = CONFIG_GROUP_ENCRYPTION, .kind = CONFIG_TEXT,                     \
    .storage = STORE_CHARS, .min = 1, .max = CONFIG_PATH_SIZE_MAX
#define PORT_OR_ZERO .kind = CONFIG_INTEGER, .storage = STORE_U16, .max = UINT16_MAX
#define TLS_PORT .argument = "PORT", .group = CONFIG_GROUP_ENCRYPTION, PORT_OR_ZERO
#define PORT_NUMBER .kind = CONFIG_INTEGER, .storage = STORE_U16, .min = 1, .max = UINT16_MAX

static const struct config_option options[] = {
    {.name = "port",
     .argument = "PORT",
     PORT_OR_ZERO,
     AT(port),
     .initial = "7001",
     .help = "client port: any client reaches any key here; 0 leaves only the TLS ports (default "
             "7001)"},
    {.name = "direct-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(direct_port),
     .help = "port for cluster-aware clients: answers MOVED for what is elsewhere (default port "
             "+ 1000)"},
    {.name = "http-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(http_port),
     .help = "dashboard, /metrics and probes (default port + 2000)"},
    {.name = "http-hosts",
     .argument = "NAME[,...]",
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(http_hosts),
     .max = CONFIG_HOSTS_SIZE_MAX,
     .check = check_http_hosts,
     .expected = "NAME[,NAME...] without schemes and ports, or *",
     .initial = "",
     .help = "more DNS names under which the dashboard opens without a password (default none)"},
    {.name = "bus-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(bus_port),
     .help = "port between nodes, TCP and UDP (default port + 10000)"},
    {.name = "bind",
     .argument = "ADDR",
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(bind),
     .min = 1,
     .max = HOST_SIZE_MAX,
     .check = check_address,
     .expected = "an IPv4 or IPv6 address",
     .initial = "127.0.0.1",
     .help = "address to listen on (default 127.0.0.1)"},
    {.name = "announce",
     .argument = "HOST",
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(announce),
     .max = HOST_SIZE_MAX,
     .check = check_announce,
     .expected = "an address or a DNS name",
     .initial = "",
     .help = "address or DNS name by which clients and other nodes reach this one (default: the "
             "bound address, or the one others see)"},
    {.name = "announce-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(announce_port),
     .help = "by which clients reach the client port, if a NAT or a container changes it (default: "
             "the port itself)"},
    {.name = "announce-direct-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(announce_direct_port),
     .help = "the same for the direct port, to which MOVED sends clients"},
    {.name = "announce-bus-port",
     .argument = "PORT",
     PORT_NUMBER,
     AT(announce_bus_port),
     .help = "the same for the port between nodes, TCP and UDP"},
    {.name = "join",
     .argument = "HOST:PORT[,...]",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(join),
     .max = CONFIG_JOIN_SIZE_MAX,
     .check = check_join,
     .expected = "HOST:PORT[,HOST:PORT...]",
     .initial = "",
     .help = "client ports of any nodes of the cluster to join (default: found a new one)"},
    {.name = "bootstrap",
     .argument = "YES",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_CHOICE,
     .storage = STORE_BOOL,
     AT(bootstrap),
     .choices = yes_choices,
     .initial = "no",
     .help = "yes: if all nodes of --join are new, the first of them founds the cluster; no: they "
             "wait (default no)"},
    {.name = "cluster-name",
     .argument = "NAME",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(cluster_name),
     .min = 1,
     .max = CLUSTER_NAME_SIZE_MAX,
     .check = check_word,
     .expected = "a name of printable characters without spaces",
     .initial = "torc",
     .help = "a node joins only a cluster of this name (default torc)"},
    {.name = "copies",
     .argument = "N",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_INTEGER,
     .storage = STORE_UNSIGNED,
     AT(copies),
     .min = 1,
     .max = COPIES_MAX,
     .initial = "2",
     .help = "owners of each key, 1 to 4; what the founding node says counts (default 2)"},
    {.name = "databases",
     .argument = "N",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(databases),
     .min = 1,
     .max = DATABASES_MAX,
     .initial = "16",
     .help = "numbered databases, 1 to 1024, for SELECT on the client port; what the founding node "
             "says counts (default 16)"},
    {.name = "last-copy-lost",
     .argument = "WHAT",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_CHOICE,
     .storage = STORE_BOOL,
     AT(keeps_older),
     .choices = last_copy_choices,
     .initial = "empty",
     .help = "if all copies with the last writes are lost: a slot begins empty, or goes on with an "
             "older copy that is left; what the founding node says counts (default empty)"},
    {.name = "acks",
     .argument = "WHEN",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ACKS,
     AT(acks),
     .choices = acks_choices,
     .initial = "in-sync",
     .help = "when a write is answered: in-sync, after every in-sync copy has it, or primary, at "
             "once (default in-sync)"},
    {.name = "weight",
     .argument = "W",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_WEIGHT,
     .storage = STORE_U32,
     AT(weight),
     .max = WEIGHT_MAX,
     .initial = "1",
     .help = "share of the keys relative to a node of weight 1, 0 to 100; 0 votes and holds "
             "nothing (default 1)"},
    {.name = "zone",
     .argument = "NAME",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(zone),
     .max = ZONE_SIZE_MAX,
     .check = check_word,
     .expected = "a name of printable characters without spaces",
     .initial = "",
     .help = "copies of a key are kept in different zones where there are enough (default none)"},
    {.name = "lease-ms",
     .argument = "MS",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_INTEGER,
     .storage = STORE_U32,
     AT(lease_ms),
     .min = 100,
     .max = 60000,
     .initial = "2000",
     .help = "silence after which a node has failed and its replicas take over; what the founding "
             "node says counts (default 2000)"},
    {.name = "replace-after",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_INTEGER,
     .storage = STORE_U32,
     AT(replace_after_s),
     .max = 31536000,
     .initial = "600",
     .help = "a node down for so long is given up, and the others make its copies anew; 0 is never "
             "(default 600)"},
    {.name = "leave-timeout",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_INTEGER,
     .storage = STORE_U32,
     AT(leave_timeout_s),
     .max = 86400,
     .initial = "30",
     .help = "how long a node that is told to stop takes to hand its slots over (default 30)"},
    {.name = "auto-rebalance",
     .argument = "YES",
     .group = CONFIG_GROUP_CLUSTER,
     .kind = CONFIG_CHOICE,
     .storage = STORE_BOOL,
     AT(auto_rebalance),
     .choices = yes_choices,
     .initial = "yes",
     .help = "yes: the node takes its share of the keys when it joins; no: it waits for "
             "torc-ring add (default yes)"},
    {.name = "secret-file",
     CREDENTIALS_FILE,
     AT(secret_file),
     .help = "holds the cluster secret, which authenticates and encrypts all traffic between "
             "nodes; two lines during a rotation (default none)"},
    {.name = "secret-mode",
     .argument = "MODE",
     .group = CONFIG_GROUP_ENCRYPTION,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(secret_mode),
     .choices = secret_mode_choices,
     .changeable = true,
     .initial = "require",
     .help = "require refuses nodes without the secret; accept admits them, while a running "
             "cluster gets its first secret (default require)"},
    {.name = "tls-port",
     TLS_PORT,
     AT(tls_port),
     .help = "client port with TLS; also enables HTTPS on the HTTP port (default 0: none)"},
    {.name = "tls-direct-port",
     TLS_PORT,
     AT(tls_direct_port),
     .help = "direct port with TLS (default TLS port + 1000)"},
    {.name = "announce-tls-port",
     TLS_PORT,
     AT(announce_tls_port),
     .help = "like --announce-port, for the TLS port"},
    {.name = "announce-tls-direct-port",
     TLS_PORT,
     AT(announce_tls_direct_port),
     .help = "like --announce-direct-port, for the TLS direct port"},
    {.name = "tls-cert",
     CREDENTIALS_FILE,
     AT(tls_cert),
     .help = "the node's certificate and its chain, in PEM format"},
    {.name = "tls-key",
     CREDENTIALS_FILE,
     AT(tls_key),
     .help = "its private key, in PEM format, without a passphrase"},
    {.name = "tls-ca",
     CREDENTIALS_FILE,
     AT(tls_ca),
     .help = "the authorities that sign the certificates of clients, in PEM format"},
    {.name = "tls-clients",
     .argument = "MODE",
     .group = CONFIG_GROUP_ENCRYPTION,
     .kind = CONFIG_CHOICE,
     .storage = STORE_UNSIGNED,
     AT(tls_clients),
     .choices = tls_clients_choices,
     .initial = "no",
     .help = "client certificates: no, optional or required (default no)"},
    {.name = "threads",
     .argument = "N",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_UNSIGNED,
     AT(threads),
     .min = 1,
     .max = THREADS_MAX,
     .help = "worker threads (default: the cores that the machine or its container gives, at most "
             "16)"},
    {.name = "io",
     .argument = "HOW",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_UNSIGNED,
     AT(io),
     .choices = io_choices,
     .initial = "auto",
     .help = "network I/O: uring batches system calls with io_uring, poll uses recv and send, auto "
             "is uring where the kernel allows it (default auto)"},
    {.name = "memory",
     .argument = "BYTES",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_SIZE,
     .storage = STORE_ATOMIC_U64,
     AT(memory_bytes_max),
     .max = INT64_MAX,
     .changeable = true,
     .help = "most memory of the process, e.g. 512mb or 4gb; 0 is no limit (default: 80 % of what "
             "the container may use, else 0)"},
    {.name = "eviction",
     .argument = "POLICY",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(eviction),
     .choices = config_eviction_choices,
     .changeable = true,
     .shared = true,
     .initial = "s3fifo",
     .help =
         "what makes room at the limit: none, s3fifo, lru, lfu, ttl or random, or one of Redis's "
         "names such as volatile-lru (default s3fifo)"},
    {.name = "migration-rate",
     .argument = "BYTES",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_SIZE,
     .storage = STORE_ATOMIC_U64,
     AT(migration_rate),
     .max = INT64_MAX,
     .changeable = true,
     .initial = "0",
     .help = "most bytes a second that the node sends of slots that move or are refilled; 0 is no "
             "limit (default 0)"},
    {.name = "clients-max",
     .argument = "N",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(clients_max),
     .min = 1,
     .max = 10000000,
     .changeable = true,
     .initial = "10000",
     .help = "most client connections (default 10000)"},
    {.name = "notify-keyspace-events",
     .argument = "CLASSES",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_TEXT,
     .storage = STORE_EVENT_CLASSES,
     AT(event_classes),
     .max = 64,
     .check = event_classes_check,
     .expected = "letters of g$lshzxetA for the events, and K or E for the channels",
     .changeable = true,
     .shared = true,
     .initial = "",
     .help = "events of keys that are published, by Redis's letters, e.g. KEA for all (default: "
             "none)"},
    {.name = "client-output-buffer-limit",
     .argument = "LIMITS",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_TEXT,
     .storage = STORE_OUTPUT_LIMITS,
     AT(output_limits),
     .min = 1,
     .max = CONFIG_PATH_SIZE_MAX,
     .check = output_limits_check,
     .expected = "a list of 'CLASS HARD SOFT SECONDS' with the classes normal, replica and pubsub, "
                 "such as 'pubsub 32mb 8mb 60'",
     .changeable = true,
     .initial = "normal 0 0 0 replica 256mb 64mb 60 pubsub 32mb 8mb 60",
     .help = "a client that leaves more output unread is disconnected, as in Redis: for each class "
             "of clients a hard limit, a soft one and its seconds (default normal 0 0 0 replica "
             "256mb 64mb 60 pubsub 32mb 8mb 60)"},
    {.name = "idle-timeout",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(idle_timeout_s),
     .max = INT32_MAX,
     .changeable = true,
     .shared = true,
     .initial = "0",
     .help = "a client idle for so long is disconnected; 0 is never (default 0)"},
    {.name = "tcp-keepalive",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(tcp_keepalive_s),
     .max = 32767, /* the kernel's */
     .changeable = true,
     .initial = "300",
     .help = "after so long a silence a client's machine is asked whether it is still there; 0 is "
             "never (default 300)"},
    {.name = "tracking-table-max-keys",
     .argument = "N",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(tracking_keys_max),
     .max = INT64_MAX,
     .changeable = true,
     .shared = true,
     .initial = "1000000",
     .help = "most keys that are tracked for clients with CLIENT TRACKING; beyond that, some are "
             "invalidated; 0 is no limit (default 1000000)"},
    {.name = "proxy-timeout-ms",
     .argument = "MS",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(proxy_timeout_ms),
     .min = 1,
     .max = 600000,
     .changeable = true,
     .shared = true,
     .initial = "5000",
     .help = "how long a request may wait for another node (default 5000)"},
    {.name = "pipeline-order",
     .argument = "ORDER",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(pipeline_order),
     .choices = pipeline_order_choices,
     .changeable = true,
     .shared = true,
     .initial = "ranked",
     .help = "ranked: in a pipeline, data is written before what refers to it, and messages come "
             "last; strict: each command waits for the one before it (default ranked)"},
    {.name = "batch-wait-us",
     .argument = "US",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(batch_wait_us),
     .max = 1000,
     .changeable = true,
     .initial = "200",
     .help = "how long a busy worker may collect requests of many clients, to save CPU; 0 is never "
             "(default 200)"},
    {.name = "busy-reply-threshold",
     .argument = "MS",
     .group = CONFIG_GROUP_RESOURCE,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(busy_reply_threshold_ms),
     .max = INT32_MAX,
     .changeable = true,
     .initial = "5000",
     .help = "after so long, requests for keys that a script works on are answered with BUSY; 0 is "
             "never (default 5000)"},
    {.name = "requirepass",
     .argument = "PASSWORD",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(requirepass),
     .max = PASSWORD_SIZE_MAX,
     .hidden = true,
     .initial = "",
     .help = "the password of the default user; ps shows it, so prefer --requirepass-file (default "
             "none)"},
    {.name = "requirepass-file",
     .argument = "FILE",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(requirepass_file),
     .max = CONFIG_PATH_SIZE_MAX,
     .initial = "",
     .help = "a file with the password of the default user (default none)"},
    {.name = "aclfile",
     .argument = "FILE",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(aclfile),
     .max = CONFIG_PATH_SIZE_MAX,
     .initial = "",
     .help = "users in Redis's ACL format; they replace the cluster's users when the file has "
             "changed, and on ACL LOAD (default none)"},
    {.name = "protected-mode",
     .argument = "YES",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(protected_mode),
     .choices = yes_choices,
     .changeable = true,
     .shared = true,
     .initial = "yes",
     .help = "yes: while the default user has no password, only clients on loopback are served; "
             "no: all are (default yes)"},
    {.name = "login-timeout",
     .argument = "SECONDS",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(login_timeout_s),
     .max = INT32_MAX,
     .changeable = true,
     .shared = true,
     .initial = "60",
     .help =
         "a client that has not logged in after so long is disconnected; 0 is never (default 60)"},
    {.name = "acllog-max-len",
     .argument = "N",
     .group = CONFIG_GROUP_USERS,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U32,
     AT(acl_log_count_max),
     .max = 100000,
     .changeable = true,
     .initial = "128",
     .help = "most entries of ACL LOG (default 128)"},
    {.name = "state-dir",
     .argument = "DIR",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_TEXT,
     .storage = STORE_CHARS,
     AT(state_dir),
     .min = 1,
     .max = CONFIG_PATH_SIZE_MAX,
     .help = "directory for the node's identity and its votes (default ./torc-PORT)"},
    {.name = "log-level",
     .argument = "LEVEL",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(log_level),
     .choices = log_level_choices,
     .changeable = true,
     .initial = "info",
     .help = "debug, info, warning or error (default info)"},
    {.name = "stuck-after-ms",
     .argument = "MS",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(stuck_after_ms),
     .min = 1000, /* a worker that rests wakes twice a second */
     .max = 86400000,
     .may_be_off = true,
     .changeable = true,
     .initial = "2000",
     .help = "the node gives up its lease if a thread makes no progress for so long; -1: never "
             "(default 2000)"},
    {.name = "helper-stuck-after-ms",
     .argument = "MS",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(helper_stuck_after_ms),
     .min = 1000,
     .max = 86400000,
     .may_be_off = true,
     .changeable = true,
     .initial = "60000",
     .help = "the same for a thread that executes long commands, but never before "
             "--stuck-after-ms (default 60000)"},
    {.name = "slowlog-log-slower-than",
     .argument = "US",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(slowlog_threshold_us),
     .max = INT64_MAX,
     .may_be_off = true,
     .changeable = true,
     .shared = true,
     .initial = "10000",
     .help =
         "SLOWLOG records commands that run for this many microseconds; -1: none (default 10000)"},
    {.name = "slowlog-max-len",
     .argument = "N",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(slowlog_count_max),
     .max = INT64_MAX,
     .changeable = true,
     .shared = true,
     .initial = "128",
     .help = "entries that each node keeps in its slow log (default 128)"},
    {.name = "latency-monitor-threshold",
     .argument = "MS",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_INTEGER,
     .storage = STORE_ATOMIC_U64,
     AT(spike_threshold_ms),
     .max = INT64_MAX,
     .changeable = true,
     .shared = true,
     .initial = "0",
     .help = "LATENCY records commands that run for this many milliseconds; 0: none (default 0)"},
    {.name = "info-scope",
     .argument = "SCOPE",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(info_scope),
     .choices = info_scope_choices,
     .changeable = true,
     .shared = true,
     .initial = "node",
     .help = "node or cluster: whose memory, clients and requests plain INFO shows on the client "
             "port (default node)"},
    {.name = "latency-tracking",
     .argument = "YES",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_CHOICE,
     .storage = STORE_ATOMIC_INT,
     AT(latency_tracking),
     .choices = yes_choices,
     .changeable = true,
     .initial = "yes",
     .help = "yes: INFO latencystats shows how long commands take; no: it does not (default yes)"},
    {.name = "latency-tracking-info-percentiles",
     .argument = "LIST",
     .group = CONFIG_GROUP_OPERATION,
     .kind = CONFIG_TEXT,
     .storage = STORE_PERCENTILES,
     AT(latency_percentiles),
     .max = CONFIG_PATH_SIZE_MAX,
     .check = percentiles_check,
     .expected = "a list of at most 16 numbers from 0 to 100, such as '50 99 99.9'",
     .changeable = true,
     .initial = "50 99 99.9",
     .help = "the percentiles that INFO latencystats shows (default 50 99 99.9)"},
};

const struct config_option *config_option_at(size_t index)
{
    return index < sizeof(options) / sizeof(options[0]) ? &options[index] : NULL;
}

const struct config_option *config_option_find(struct bytes name)
{
    const struct config_option *option = NULL;
    for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
        if (bytes_equal_nocase(name, option->name)) {
            return option;
        }
    }
    return NULL;
}
