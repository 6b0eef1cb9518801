/*
 * Everything that an operator can set: by option, in the config file, and partly by CONFIG SET
 * while the node runs. One table describes each option: name, kind, default, accepted values,
 * whether it may change at run time, and Redis's name for it.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_H
#define TORC_NODE_CONFIG_CONFIG_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "node/config/output_limits.h"
#include "node/config/percentiles.h"
#include "node/config/shown_zone.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CONFIG_PATH_SIZE_MAX 1023
#define CONFIG_JOIN_SIZE_MAX 4095
#define CONFIG_USER_LINES_SIZE_MAX 16384 /* about a hundred users */
#define CONFIG_GROUP_LINES_SIZE_MAX 4096
#define CONFIG_TENANT_LINES_SIZE_MAX 8192
#define CONFIG_HOSTS_SIZE_MAX 1023
#define CONFIG_PREFIXES_MAX 16 /* of --metrics-prefixes; each sample is compared with all */
#define CONFIG_PREFIX_SIZE_MAX 63
#define CONFIG_PREFIXES_SIZE_MAX (CONFIG_PREFIXES_MAX * (CONFIG_PREFIX_SIZE_MAX + 1) - 1)
#define CONFIG_SENTINEL_NAME_SIZE_MAX 127

/* Default distance of the other ports from the client port. */
#define CONFIG_DIRECT_PORT_OFFSET 1000
#define CONFIG_HTTP_PORT_OFFSET 2000
#define CONFIG_BUS_PORT_OFFSET 10000

enum io_choice { IO_AUTO, IO_URING, IO_POLL };

#define CONFIG_OFF UINT64_MAX /* of an option that a negative number turns off */

enum config_acks { ACKS_IN_SYNC, ACKS_PRIMARY };
enum direct_port_events { DIRECT_EVENTS_ALL, DIRECT_EVENTS_OWN };
enum info_scope { INFO_SCOPE_NODE, INFO_SCOPE_CLUSTER };
/* Only a connection can have ORDER_DEFAULT: it then follows the cluster's option. */
enum pipeline_order { ORDER_DEFAULT, ORDER_RANKED, ORDER_STRICT };
enum compress_mode { COMPRESS_OFF, COMPRESS_AUTO };
enum tls_clients { TLS_CLIENTS_NO, TLS_CLIENTS_OPTIONAL, TLS_CLIENTS_REQUIRED };
enum slow_node_exclude { EXCLUDE_AUTO, EXCLUDE_YES, EXCLUDE_NO };
enum secret_mode { SECRET_REQUIRE, SECRET_ACCEPT, SECRET_NONE };

/* The logs of COMMANDLOG. The first is SLOWLOG too. */
enum command_log_type {
    COMMAND_LOG_SLOW,
    COMMAND_LOG_LARGE_REQUEST,
    COMMAND_LOG_LARGE_REPLY,
    COMMAND_LOG_TYPES
};

struct command_log_limits {
    _Atomic uint64_t threshold; /* microseconds or bytes; CONFIG_OFF = nothing is logged */
    _Atomic uint64_t count_max; /* default 128 */
};

/* What the words of a Redis file ask for, where no option of Torc says otherwise. */
struct redis_words {
    bool evicts_nothing; /* there is no policy, which means noeviction in Redis */
    /* The rest counts only at a node that founds a cluster. */
    bool saves;                /* persist snapshot */
    uint32_t snapshot_every_s; /* with `saves` */
    /* A file or folder with data of Redis, beside which the node refuses to start; "" = none. */
    char data_path[2 * CONFIG_PATH_SIZE_MAX + 2];
};

struct config {
    /* constant after start */
    uint16_t port;                        /* client; default 7001; 0 = TLS only */
    uint16_t direct_port;                 /* default port + 1000 */
    uint16_t http_port;                   /* default port + 2000 */
    uint16_t bus_port;                    /* default port + 10000 */
    char bind[CONFIG_HOSTS_SIZE_MAX + 1]; /* see bind_addresses.h; default 127.0.0.1 */
    /* The list is from a file, and only its first address must work. For stored files: releases up
     * to 0.4.0 ignored the others, and their files must go on starting nodes. */
    bool bind_is_lenient;
    char announce[HOST_SIZE_MAX + 1];              /* "" = the default: see announce.h */
    char announce_client_ip[IP_TEXT_SIZE_MAX + 1]; /* "" = clients are sent to `announce` */
    uint16_t announce_port;                        /* where others reach `port`; default the same */
    uint16_t announce_direct_port;                 /* likewise for `direct_port` */
    uint16_t announce_bus_port;                    /* likewise for `bus_port`, TCP and UDP */
    uint16_t sentinel_port;                        /* 0 = none */
    uint16_t announce_sentinel_port;
    uint16_t replica_port; /* 0 = none */
    uint16_t announce_replica_port;
    uint16_t memcached_port; /* 0 = none */
    uint16_t memcached_database;
    char memcached_user[USER_NAME_SIZE_MAX + 1]; /* "" = none */
    char sentinel_name[CONFIG_SENTINEL_NAME_SIZE_MAX + 1];
    bool clients_reach_nodes;                   /* at their announced addresses; default no */
    char unix_socket[CONFIG_PATH_SIZE_MAX + 1]; /* "" = none */
    char unix_socket_mode[sizeof("0777")];      /* octal; 0 = by the umask */
    char join[CONFIG_JOIN_SIZE_MAX + 1]; /* HOST:PORT[,HOST:PORT...]; "" = create a cluster */
    unsigned threads;                    /* default: the machine's cores, at most 16 */
    unsigned io;                         /* enum io_choice */
    _Atomic uint32_t copies;             /* default 2; once in a cluster, the cluster's number */
    uint32_t weight;                     /* thousandths; default WEIGHT_UNIT */
    char zone[ZONE_SIZE_MAX + 1];
    char cluster_name[CLUSTER_NAME_SIZE_MAX + 1]; /* default "torc" */
    char state_dir[CONFIG_PATH_SIZE_MAX + 1];     /* default ./torc-PORT */
    char data_dir[CONFIG_PATH_SIZE_MAX + 1];      /* default: `data` in state_dir */
    char config_file[CONFIG_PATH_SIZE_MAX + 1];
    bool only_checks;         /* --check-config: the node does not start, and changes no file */
    unsigned log_format;      /* enum log_format */
    uint32_t lease_ms;        /* default 2000; the cluster has its founder's value */
    uint32_t leave_timeout_s; /* default 30 */
    enum config_acks acks;
    bool bootstrap;         /* the first node of `join` founds the cluster if there is none */
    bool rejoin;            /* after its removal, the node starts again as a new node; default no */
    bool auto_rebalance;    /* gets its share of the slots when it joins; default yes */
    bool threads_given;     /* the operator has set --threads */
    bool memory_given;      /* the operator has set --memory: see config_machine.h */
    bool persist_given;     /* the operator has set --persist */
    unsigned persist_asked; /* the enum persist_mode of --persist, or else of `appendonly yes` */
    struct redis_words redis_words;
    /* --last-copy-lost older; once the node has a view, the cluster's value. Any thread. */
    _Atomic int keeps_older;

    uint16_t tls_port;        /* 0 = no TLS, and the next five are unused */
    uint16_t tls_direct_port; /* default tls_port + 1000 */
    uint16_t announce_tls_port;
    uint16_t announce_tls_direct_port;
    uint16_t tls_replica_port; /* 0 = none */
    uint16_t announce_tls_replica_port;
    uint16_t tls_memcached_port; /* 0 = none */
    unsigned tls_clients;        /* enum tls_clients */
    char tls_cert[CONFIG_PATH_SIZE_MAX + 1];
    char tls_key[CONFIG_PATH_SIZE_MAX + 1];
    char tls_ca[CONFIG_PATH_SIZE_MAX + 1];
    char secret_file[CONFIG_PATH_SIZE_MAX + 1]; /* "" = the node has no secret */
    _Atomic int secret_mode;                    /* enum secret_mode; CONFIG SET may change it */

    /* see access/user_options.h; "" = not given */
    char requirepass[PASSWORD_SIZE_MAX + 1];
    char requirepass_file[CONFIG_PATH_SIZE_MAX + 1];
    char aclfile[CONFIG_PATH_SIZE_MAX + 1];
    char user_lines[CONFIG_USER_LINES_SIZE_MAX + 1];     /* of the config file, as in an ACL file */
    char group_lines[CONFIG_GROUP_LINES_SIZE_MAX + 1];   /* likewise: see group_line.h */
    char tenant_lines[CONFIG_TENANT_LINES_SIZE_MAX + 1]; /* likewise: see tenant_line.h */

    char http_hosts[CONFIG_HOSTS_SIZE_MAX + 1]; /* NAME[,NAME...]: see admin/http_hosts.h */
    char metrics_prefixes[CONFIG_PREFIXES_SIZE_MAX + 1]; /* PREFIX[,PREFIX...] */

    char flash_dir[CONFIG_PATH_SIZE_MAX + 1]; /* empty = no flash */
    _Atomic uint64_t flash_size;

    _Atomic uint32_t databases; /* default 16; once in a cluster, the value of its founder */
    _Atomic int persist;        /* enum persist_mode; once in a cluster, that of the view */

    /* CONFIG SET may change these at any time: relaxed atomics, any thread */
    _Atomic uint64_t memory_bytes_max; /* 0 = no limit */
    _Atomic uint64_t flash_write_rate; /* bytes a second; 0 = no limit */
    _Atomic uint64_t migration_rate;   /* bytes a second; 0 = what clients leave of the CPU */
    _Atomic int eviction;              /* enum eviction_policy; default EVICTION_S3FIFO */
    _Atomic int compress;              /* enum compress_mode */
    _Atomic int log_level;
    _Atomic uint32_t feature_level_max;  /* default FEATURE_LEVEL; the cluster may be above it */
    _Atomic uint32_t proxy_timeout_ms;   /* default 5000 */
    _Atomic int replica_reads;           /* see requests/execute/replica_read.h; default no */
    _Atomic uint32_t min_replicas;       /* read it with config_min_replicas; default 0 */
    _Atomic uint32_t min_replicas_lag_s; /* likewise; default 10 */
    _Atomic uint32_t slow_node_ms; /* see ring/membership/probes.h; default 50; 0 = only report */
    _Atomic int slow_node_exclude; /* enum slow_node_exclude; default auto */
    _Atomic uint32_t replace_after_s;         /* default 600; 0 = never */
    _Atomic uint32_t snapshot_every_s;        /* default 300; 0 = never */
    _Atomic int appendfsync;                  /* how `appendonly yes` syncs; default everysec */
    _Atomic int stops_writes_on_save_error;   /* stop-writes-on-bgsave-error; default yes */
    _Atomic uint32_t batch_wait_us;           /* see os/pacing.h; default 200; 0 = never */
    _Atomic uint32_t busy_reply_threshold_ms; /* see script_run.h; default 5000; 0 = never */
    _Atomic int protected_mode;               /* default yes */
    _Atomic uint32_t login_timeout_s;         /* default 60; 0 = never */
    _Atomic int users_get_all_channels;       /* acl-pubsub-default; default no */
    _Atomic uint32_t acl_log_count_max;       /* default 128 */
    _Atomic uint32_t clients_max;             /* default 10000 */
    _Atomic uint32_t idle_timeout_s;          /* Redis's timeout; default 0 = never */
    _Atomic uint64_t tracking_keys_max;       /* see tracking.h; 0 = no limit */
    _Atomic uint64_t trim_step_max;           /* stream-node-max-entries; 0 = no limit */
    _Atomic uint32_t producer_duration_s;     /* stream-idmp-duration */
    _Atomic uint32_t producer_count_max;      /* stream-idmp-maxsize */
    _Atomic uint32_t tcp_keepalive_s;         /* of clients; default 300; 0 = none */
    _Atomic int cluster_commands;   /* 0 = the client port hides the cluster; default yes */
    _Atomic int direct_port_events; /* enum direct_port_events */
    _Atomic int info_scope;         /* enum info_scope */
    _Atomic int pipeline_order;     /* enum pipeline_order; default ORDER_RANKED */
    _Atomic int latency_tracking;   /* keep the times of commands for INFO latencystats; 0 = no */
    _Atomic uint32_t event_classes; /* notify-keyspace-events: see event_classes.h; default 0 */
    _Atomic uint64_t helper_stuck_after_ms; /* default 60000; CONFIG_OFF = never */
    _Atomic uint64_t
        stuck_after_ms; /* see control/health/watchdog.h; default 2000; CONFIG_OFF = never */
    struct command_log_limits command_logs[COMMAND_LOG_TYPES];
    _Atomic uint64_t spike_threshold_ms; /* latency-monitor-threshold; default 0 = off */
    struct percentiles latency_percentiles;
    struct availability_zone availability_zone;
    struct output_limit output_limits[OUTPUT_CLASS_COUNT];
};

void config_defaults(struct config *config);
/* The port that names the node: --port, or --tls-port if that is 0. */
static inline uint16_t config_main_port(const struct config *config)
{
    return config->port != 0 ? config->port : config->tls_port;
}

/* True if the options give a password, an ACL file or user lines. */
static inline bool config_names_users(const struct config *config)
{
    return config->requirepass[0] != '\0' || config->requirepass_file[0] != '\0' ||
           config->aclfile[0] != '\0' || config->user_lines[0] != '\0';
}

/* The replicas that a write needs: see requests/execute/write_checks.h. As in Redis,
 * min-replicas-max-lag 0 turns that check off. */
static inline uint32_t config_min_replicas(const struct config *config)
{
    const uint32_t wanted = atomic_load_explicit(&config->min_replicas, memory_order_relaxed);
    return wanted > 0 && atomic_load(&config->min_replicas_lag_s) > 0 ? wanted : 0;
}

/* The duration or size from which a command is recorded in that log. */
static inline uint64_t config_log_threshold(const struct config *config, enum command_log_type type)
{
    return atomic_load_explicit(&config->command_logs[type].threshold, memory_order_relaxed);
}
/* The shortest time of a command that the slow log or the latency monitor records. */
static inline uint64_t config_slow_us(const struct config *config)
{
    uint64_t log_us = config_log_threshold(config, COMMAND_LOG_SLOW);
    uint64_t spike_ms = atomic_load_explicit(&config->spike_threshold_ms, memory_order_relaxed);
    return spike_ms != 0 && spike_ms <= log_us / 1000 ? spike_ms * 1000 : log_us;
}

enum config_outcome { CONFIG_RUN, CONFIG_EXIT_OK, CONFIG_EXIT_USAGE };
/* Reads the file of --config first; options override it. Computes the ports and the folder that are
 * not set. Prints --help and --version to stdout. Prints errors and notices to stderr, as JSON if
 * --log-format says so. */
enum config_outcome config_parse(struct config *config, int argc, char **argv) TORC_MUST_USE;

/* Redis's name of the present eviction policy; static storage. */
const char *config_redis_policy(const struct config *config);

struct config_reader {
    bool (*wants)(void *context, const char *name);
    void (*take)(void *context, const char *name, const char *value); /* borrowed until return */
    void *context;
};
/* CONFIG GET: offers the reader every parameter, under Torc's name and under Redis's name for it.
 * Formats only the values that the reader wants. */
void config_get(const struct config *config, const struct config_reader *reader);
/* CONFIG SET: 0, TORC_ENOTFOUND, TORC_EINVAL (`error` says what is accepted), TORC_EEXIST (cannot
 * change while the node runs). */
int config_set(struct config *config, struct bytes name, struct bytes value,
               struct buf *error) TORC_MUST_USE;
/* Returns what config_set would return, but changes nothing. So all settings of one command can be
 * checked before the first is changed. */
int config_check(struct bytes name, struct bytes value, struct buf *error) TORC_MUST_USE;
/* True for a name of Redis that CONFIG SET accepts although nothing depends on it. */
bool config_has_no_effect(struct bytes name);
/* Torc's own name of an option that holds for the whole cluster; NULL for any other. */
const char *config_shared_name(struct bytes name);

#endif
