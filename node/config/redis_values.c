#include "node/config/redis_values.h"

#include "base/text.h"
#include "node/config/config_options.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* ---- options that Torc has ---- */

/* Redis 8.6 can evict the keys that were least recently modified. */
static void replace_policy(struct redis_value *out)
{
    const char *nearest = bytes_equal_nocase(out->nearest, "allkeys-lrm")    ? "allkeys-lru"
                          : bytes_equal_nocase(out->nearest, "volatile-lrm") ? "volatile-lru"
                                                                             : NULL;
    if (nearest != NULL) {
        out->nearest = bytes_of(nearest);
        snprintf(out->difference, sizeof(out->difference),
                 "Torc uses %s instead, so reads also keep a key from eviction", nearest);
    }
}

/* Valkey calls its plain text `legacy`, and also has `logfmt`. */
static void replace_log_format(struct redis_value *out)
{
    const bool is_logfmt = bytes_equal_nocase(out->nearest, "logfmt");
    if (is_logfmt || bytes_equal_nocase(out->nearest, "legacy")) {
        out->nearest = BYTES_LITERAL("text");
    }
    if (is_logfmt) {
        snprintf(out->difference, sizeof(out->difference),
                 "Torc uses text instead; for a log collector, choose json");
    }
}

static void replace_sync(struct redis_value *out)
{
    if (bytes_equal_nocase(out->nearest, "no")) {
        out->nearest = BYTES_LITERAL("everysec");
        snprintf(out->difference, sizeof(out->difference),
                 "Torc uses everysec instead, because it always syncs its log");
    }
}

/* Classes of Redis 8: overwritten keys, changed types, arrays, rate limits, and four channels for
 * the fields of hashes. */
static void drop_event_classes(struct redis_value *out)
{
    static const char absent[] = "ocarSTIV";
    const struct bytes given = out->nearest;
    char dropped[sizeof(absent)] = "";
    size_t kept = 0;
    if (given.size > sizeof(out->scratch)) {
        return; /* too long for the option */
    }
    for (size_t i = 0; i < given.size; i++) {
        if (memchr(absent, given.data[i], strlen(absent)) == NULL) {
            out->scratch[kept++] = given.data[i];
        } else if (strchr(dropped, given.data[i]) == NULL) {
            dropped[strlen(dropped)] = given.data[i];
        }
    }
    if (kept < given.size) {
        out->nearest = (struct bytes){out->scratch, kept};
        snprintf(out->difference, sizeof(out->difference),
                 "Torc publishes no events for the letters '%s'; the other letters count", dropped);
    }
}

/* Redis has a wider range for these numbers. */
static const char *const wider[] = {
    "acllog-max-len", "busy-reply-threshold", "cluster-node-timeout", "databases",
    "io-threads",     "lua-time-limit",       "maxclients",           "tcp-keepalive",
};

static void fit_range(struct redis_value *out, struct bytes name,
                      const struct config_option *option)
{
    size_t i = 0;
    while (i < COUNT(wider) && !bytes_equal_nocase(name, wider[i])) {
        i++;
    }
    uint64_t number = 0;
    if (i < COUNT(wider) && parse_uint64(out->nearest, &number) && number > option->max) {
        assert(option->kind == CONFIG_INTEGER);
        out->nearest = (struct bytes){out->scratch, format_uint64(out->scratch, option->max)};
        snprintf(out->difference, sizeof(out->difference), "Torc uses %.*s, its highest value",
                 (int)out->nearest.size, out->nearest.data);
    }
}

/* ---- values without an effect ---- */

#define LOGS_TO_STDERR "the log goes to standard error"
#define ALWAYS_FAILS_OVER "a replica always takes over from a primary that fails"
#define NO_PRIORITIES "the ring decides which replica takes over"
#define NO_WRITES_AT_REPLICAS "the replica port refuses writes"
#define NO_LUA_ENVIRONMENTS "scripts have no getfenv, setfenv or newproxy"

/* Most directives without an effect only tune Redis. With these, a client or an operator would meet
 * another behaviour than was asked for. */
static const struct {
    const char *name;
    const char *followed; /* the value with which Redis does the same as Torc */
    const char *instead;
} behaviours[] = {
    {"bind-source-addr", "", "the kernel chooses the address from which a node connects"},
    {"client-query-buffer-limit", "1gb", "a request may have up to 1gb"},
    {"cluster-allow-reads-when-down", "no", "a node without a majority answers no reads"},
    {"cluster-announce-client-ipv4", "", "use announce-client-ip"},
    {"cluster-announce-client-ipv6", "", "use announce-client-ip"},
    {"cluster-announce-client-port", "0", "use announce-direct-port"},
    {"cluster-announce-client-tls-port", "0", "use announce-tls-direct-port"},
    {"cluster-databases", "1", "the direct port has only database 0, and the client port has all"},
    {"cluster-preferred-endpoint-type", "ip", "clients are sent to announce or announce-client-ip"},
    {"cluster-replica-no-failover", "no", ALWAYS_FAILS_OVER},
    {"cluster-slave-no-failover", "no", ALWAYS_FAILS_OVER},
    {"daemonize", "no", "the node stays in the foreground"},
    {"enable-debug-command", "yes", "every user with the permission +debug may run DEBUG"},
    {"import-mode", "no", "keys expire and are evicted as usual"},
    {"locale-collate", "", "SORT ALPHA compares bytes"},
    {"logfile", "", LOGS_TO_STDERR},
    {"lua-enable-deprecated-api", "no", NO_LUA_ENVIRONMENTS},
    {"lua-enable-insecure-api", "no", NO_LUA_ENVIRONMENTS},
    {"maxmemory-clients", "0", "client-output-buffer-limit and maxmemory bound what clients take"},
    {"min-replicas-max-lag", "0", "only 0 counts; lease-ms decides when a replica is out of sync"},
    {"min-slaves-max-lag", "0", "only 0 counts; lease-ms decides when a replica is out of sync"},
    {"proto-max-bulk-len", "512mb", "a string may have up to 512mb"},
    {"rdma-port", "0", "clients connect by TCP"},
    {"replica-announce-ip", "", "use announce"},
    {"replica-announce-port", "0", "use announce-port"},
    {"replica-priority", "100", NO_PRIORITIES},
    {"replica-read-only", "yes", NO_WRITES_AT_REPLICAS},
    {"slave-announce-ip", "", "use announce"},
    {"slave-announce-port", "0", "use announce-port"},
    {"slave-priority", "100", NO_PRIORITIES},
    {"slave-read-only", "yes", NO_WRITES_AT_REPLICAS},
    {"syslog-enabled", "no", LOGS_TO_STDERR},
    {"unixsocketgroup", "", "the socket gets the group of the process"},
};

static bool is_same(struct bytes value, const char *other)
{
    uint64_t sizes[2];
    return bytes_equal_nocase(value, other) ||
           (text_parse_size(value, &sizes[0]) && text_parse_size(bytes_of(other), &sizes[1]) &&
            sizes[0] == sizes[1]);
}

static void explain_behaviour(struct redis_value *out, struct bytes name)
{
    for (size_t i = 0; i < COUNT(behaviours); i++) {
        if (bytes_equal_nocase(name, behaviours[i].name) &&
            !is_same(out->nearest, behaviours[i].followed)) {
            snprintf(out->difference, sizeof(out->difference), "this value has no effect: %s",
                     behaviours[i].instead);
        }
    }
}

void redis_value_read(struct redis_value *out, struct bytes name, struct bytes value)
{
    const struct config_choice *choices = NULL;
    const struct config_option *option = config_option_of_redis(name, &choices);
    *out = (struct redis_value){.nearest = value};
    explain_behaviour(out, name);
    if (option == NULL) {
        return;
    }
    if (option->choices == config_eviction_choices) {
        replace_policy(out);
    } else if (option->storage == STORE_EVENT_CLASSES) {
        drop_event_classes(out);
    } else if (strcmp(option->name, "log-format") == 0) {
        replace_log_format(out);
    } else if (strcmp(option->name, "appendfsync") == 0) {
        replace_sync(out);
    } else {
        fit_range(out, name, option);
    }
}
