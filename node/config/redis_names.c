#include "node/config/redis_names.h"

#include "node/config/config_options.h"

#include <stddef.h>
#include <strings.h>

/* clang-format off */
static const char *const idle[] = {
    "active-defrag-cycle-max", "active-defrag-cycle-min",
    "active-defrag-ignore-bytes", "active-defrag-max-scan-fields", "active-defrag-threshold-lower",
    "active-defrag-threshold-upper", "active-expire-effort", "activedefrag", "activerehashing",
    "always-show-logo", "aof-disable-auto-gc", "aof-load-truncated",
    "aof-rewrite-incremental-fsync", "aof-timestamp-enabled", "aof-use-rdb-preamble",
    "aof_rewrite_cpulist", "appenddirname", "appendfilename", "appendfsync", "appendonly",
    "auto-aof-rewrite-min-size", "auto-aof-rewrite-percentage", "bgsave_cpulist",
    "bind-source-addr", "bio_cpulist", 
    "client-query-buffer-limit", "cluster-allow-pubsubshard-when-down",
    "cluster-allow-reads-when-down", "cluster-allow-replica-migration",
    "cluster-announce-human-nodename", "cluster-config-file",
    "cluster-enabled", "cluster-link-sendbuf-limit", "cluster-migration-barrier",
    "cluster-preferred-endpoint-type", "cluster-replica-no-failover",
    "cluster-replica-validity-factor", "cluster-require-full-coverage",
    "cluster-slave-no-failover", "cluster-slave-validity-factor", "crash-log-enabled",
    "crash-memcheck-enabled", "daemonize", "databases", "dbfilename", "disable-thp", "dynamic-hz",
    "enable-debug-command", "enable-module-command", "enable-protected-configs",
    "hash-max-listpack-entries", "hash-max-listpack-value", "hash-max-ziplist-entries",
    "hash-max-ziplist-value", "hll-sparse-max-bytes", "hz", "ignore-warnings",
    "io-threads-do-reads", "jemalloc-bg-thread",
    "lazyfree-lazy-eviction", "lazyfree-lazy-expire",
    "lazyfree-lazy-server-del", "lazyfree-lazy-user-del", "lazyfree-lazy-user-flush",
    "lfu-decay-time", "lfu-log-factor", "list-compress-depth", "list-max-listpack-size",
    "list-max-ziplist-size", "logfile",  "maxmemory-clients",
    "maxmemory-eviction-tenacity", "maxmemory-samples",
    "no-appendfsync-on-rewrite", "oom-score-adj", "oom-score-adj-values",
    "pidfile", "proc-title-template", "propagation-error-behavior",
    "proto-max-bulk-len", "rdb-del-sync-files", "rdb-save-incremental-fsync", "rdbchecksum",
    "rdbcompression", "repl-backlog-size", "repl-backlog-ttl", "repl-disable-tcp-nodelay",
    "repl-diskless-load", "repl-diskless-sync", "repl-diskless-sync-delay",
    "repl-diskless-sync-max-replicas", "repl-diskless-sync-period", "repl-ping-replica-period",
    "repl-ping-slave-period", "repl-timeout", "replica-announce-ip", "replica-announce-port",
    "replica-announced", "replica-ignore-disk-write-errors", "replica-ignore-maxmemory",
    "replica-lazy-flush", "replica-priority", "replica-read-only", "replica-serve-stale-data",
    "sanitize-dump-payload", "save", "server_cpulist", "set-max-intset-entries",
    "set-max-listpack-entries", "set-max-listpack-value", "set-proc-title", "shutdown-on-sigint",
    "shutdown-on-sigterm", "shutdown-timeout", "slave-announce-ip", "slave-announce-port",
    "slave-ignore-maxmemory", "slave-lazy-flush", "slave-priority", "slave-read-only",
    "slave-serve-stale-data", "socket-mark-id",
    "stream-node-max-bytes",
    "supervised", "syslog-enabled", "syslog-facility", "syslog-ident", "tcp-backlog",
    "tls-session-cache-size", "tls-session-cache-timeout", "tls-session-caching",
    "zset-max-listpack-entries",
    "zset-max-listpack-value", "zset-max-ziplist-entries", "zset-max-ziplist-value",
    "aof-rewrite-cpulist", "bgsave-cpulist", "bio-cpulist", "hide-user-data-from-log",
    "locale-collate", "max-new-connections-per-cycle", "max-new-tls-connections-per-cycle",
    "server-cpulist",
    /* Redis 8 and Valkey */
    "active-defrag-cycle-us", "aof-load-corrupt-tail-max-size", "array-slice-size",
    "array-sparse-kmax", "array-sparse-kmin", "cluster-announce-client-ipv4",
    "cluster-announce-client-ipv6", "cluster-announce-client-port",
    "cluster-announce-client-tls-port", "cluster-blacklist-ttl",
    "cluster-compatibility-sample-ratio", "cluster-config-save-behavior", "cluster-databases",
    "cluster-manual-failover-timeout", "cluster-message-gossip-perc", "cluster-ping-interval",
    "cluster-slot-migration-handoff-max-lag-bytes", "cluster-slot-migration-log-max-len",
    "cluster-slot-migration-max-archived-tasks", "cluster-slot-migration-sync-buffer-drain-timeout",
    "cluster-slot-migration-write-pause-timeout", "cluster-slot-stats-enabled",
    "dual-channel-replication-enabled", "events-per-io-thread", "extended-redis-compatibility",
    "hash-seed", "import-mode", "io-threads-always-active", "key-memory-histograms",
    "lazyexpire-nested-arbitrary-keys", "list-max-ziplist-entries", "list-max-ziplist-value",
    "log-format", "log-timestamp-format", "lookahead", "lua-enable-deprecated-api",
    "lua-enable-insecure-api", "lua-replicate-commands", "min-io-threads-avoid-copy-reply",
    "min-string-size-avoid-copy-reply", "min-string-size-avoid-copy-reply-threaded", "mptcp",
    "prefetch-batch-max-size", "rdb-version-check", "rdma-bind", "rdma-completion-vector",
    "rdma-port", "rdma-rx-size", "repl-mptcp", "repl-rdb-channel", "replica-full-sync-buffer-limit",
    "slot-migration-max-failover-repl-bytes", "slowlog-entry-max-argc",
    "slowlog-entry-max-string-len",
    "tls-auto-reload-interval", "unixsocketgroup", "vset-force-single-threaded-execution",
    /* CONFIG GET * leaves these out */
    "debug-context", "enable-debug-assert", "key-load-delay",
    "loading-process-events-interval-bytes", "rdb-key-save-delay", "use-exit-on-panic",
    "watchdog-period",
};

static const char *const needed[] = {
    "loadmodule", "masterauth", "masteruser", "rename-command", "replicaof",
    "slaveof", "tls-ca-cert-dir",
    "tls-ciphers", "tls-ciphersuites", "tls-client-cert-file",
    "tls-client-key-file", "tls-client-key-file-pass", "tls-cluster", "tls-dh-params-file",
    "tls-key-file-pass", "tls-prefer-server-ciphers", "tls-protocols",
    "tls-replication", "primaryauth", "primaryuser", "tls-auth-clients-user",
};
/* clang-format on */

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static bool is_among(struct bytes name, const char *const *names, size_t count)
{
    bool found = false;
    for (size_t i = 0; i < count && !found; i++) {
        found = bytes_equal_nocase(name, names[i]);
    }
    return found;
}

enum redis_name redis_name_find(struct bytes name)
{
    return is_among(name, idle, COUNT(idle))       ? REDIS_NAME_IDLE
           : is_among(name, needed, COUNT(needed)) ? REDIS_NAME_NEEDED
                                                   : REDIS_NAME_UNKNOWN;
}

/* Values of needed directives that ask for nothing but what Torc does. */
static const struct {
    const char *name, *words;
} harmless[] = {
    {"replicaof", "no one"},
    {"slaveof", "no one"},
    {"tls-protocols", "TLSv1.2 TLSv1.3"},
    {"tls-protocols", "TLSv1.3 TLSv1.2"},
};

static bool has_words(struct bytes value, struct bytes words)
{
    for (;;) {
        const struct bytes given = config_next_word(&value);
        const struct bytes word = config_next_word(&words);
        if (given.size == 0 || given.size != word.size) {
            return given.size == word.size;
        }
        if (strncasecmp(given.data, word.data, word.size) != 0) {
            return false;
        }
    }
}

bool redis_name_is_idle_with(struct bytes name, struct bytes value)
{
    bool is_harmless =
        value.size == 0 || bytes_equal_nocase(value, "no") || bytes_equal_nocase(value, "off");
    for (size_t i = 0; i < COUNT(harmless) && !is_harmless; i++) {
        is_harmless = bytes_equal_nocase(name, harmless[i].name) &&
                      has_words(value, bytes_of(harmless[i].words));
    }
    const enum redis_name kind = redis_name_find(name);
    return kind == REDIS_NAME_IDLE || (kind == REDIS_NAME_NEEDED && is_harmless);
}
