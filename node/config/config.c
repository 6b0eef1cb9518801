#include "node/config/config.h"

#include "base/error.h"
#include "base/log.h"
#include "node/config/config_options.h"
#include "node/config/persist_names.h"
#include "node/config/redis_names.h"

#include <assert.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#define THREADS_DEFAULT_MAX 16u /* with more, workers are rarely the bottleneck */

/* Redis's name for one of Torc's options, with Redis's words for its values if they differ. */
struct config_alias {
    const char *name;
    const char *option;
    const struct config_choice *choices; /* NULL = those of the option */
};

/* A parameter of Redis that has one value in Torc. Tools and client libraries ask for it when they
 * start. */
struct config_fixed {
    const char *name;
    const char *value;
    bool refuses; /* CONFIG SET refuses other values. Otherwise it takes them, without an effect. */
};

#define REDIS_POLICIES (&config_eviction_choices[CONFIG_OWN_POLICIES])

static const struct config_choice redis_log_levels[] = {
    {"debug", LOG_DEBUG},     {"notice", LOG_INFO},   {"verbose", LOG_INFO},
    {"warning", LOG_WARNING}, {"nothing", LOG_ERROR}, {NULL, 0},
};

static const struct config_choice redis_tls_clients[] = {{"no", TLS_CLIENTS_NO},
                                                         {"optional", TLS_CLIENTS_OPTIONAL},
                                                         {"yes", TLS_CLIENTS_REQUIRED},
                                                         {NULL, 0}};

static const struct config_alias aliases[] = {
    {"maxmemory", "memory", NULL},
    {"maxmemory-policy", "eviction", REDIS_POLICIES},
    {"maxclients", "clients-max", NULL},
    {"timeout", "idle-timeout", NULL},
    {"min-slaves-to-write", "min-replicas-to-write", NULL},
    {"min-slaves-max-lag", "min-replicas-max-lag", NULL},
    {"lua-time-limit", "busy-reply-threshold", NULL},
    {"commandlog-execution-slower-than", "slowlog-log-slower-than", NULL},
    {"commandlog-slow-execution-max-len", "slowlog-max-len", NULL},
    {"loglevel", "log-level", redis_log_levels},
    {"dir", "state-dir", NULL},
    {"io-threads", "threads", NULL},
    {"cluster-port", "bus-port", NULL},
    {"cluster-announce-hostname", "announce", NULL},
    {"cluster-announce-ip", "announce", NULL},
    {"cluster-announce-port", "announce-direct-port", NULL},
    {"cluster-announce-bus-port", "announce-bus-port", NULL},
    {"cluster-node-timeout", "lease-ms", NULL},
    {"cluster-announce-tls-port", "announce-tls-direct-port", NULL},
    {"tls-cert-file", "tls-cert", NULL},
    {"tls-key-file", "tls-key", NULL},
    {"tls-ca-cert-file", "tls-ca", NULL},
    {"tls-auth-clients", "tls-clients", redis_tls_clients},
};

static const struct config_fixed fixed[] = {
    {"activedefrag", "yes", false},
    {"cluster-enabled", "yes", true},
    {"cluster-require-full-coverage", "no", false},
    {"daemonize", "no", true},
    {"io-threads-do-reads", "yes", true},
    {"lazyfree-lazy-eviction", "yes", false},
    {"lazyfree-lazy-expire", "yes", false},
    {"lazyfree-lazy-server-del", "yes", false},
    {"lazyfree-lazy-user-del", "yes", false},
    {"lazyfree-lazy-user-flush", "yes", false},
    {"logfile", "", true},
    {"masterauth", "", true},
    {"maxmemory-clients", "0", false},
    {"proto-max-bulk-len", NULL, false}, /* REQUEST_BULK_SIZE_MAX */
    {"replica-read-only", "yes", false},
    {"replicaof", "", true},
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *fixed_value(const struct config_fixed *entry, char scratch[24])
{
    if (entry->value != NULL) {
        return entry->value;
    }
    snprintf(scratch, 24, "%u", REQUEST_BULK_SIZE_MAX);
    return scratch;
}

static unsigned cores_usable(void)
{
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof(set), &set) == 0 && CPU_COUNT(&set) > 0) {
        return (unsigned)CPU_COUNT(&set);
    }
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    return online < 1 ? 1 : (unsigned)online;
}

void config_defaults(struct config *config)
{
    *config = (struct config){0};
    struct buf error = {0};
    const struct config_option *option = NULL;
    for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
        if (option->initial != NULL) {
            struct config_value value;
            int status =
                config_option_parse(option, NULL, bytes_of(option->initial), &value, &error);
            assert(status == TORC_OK);
            config_option_store(option, config, &value);
        }
    }
    buf_deinit(&error);
    unsigned cores = cores_usable();
    config->threads = cores < THREADS_DEFAULT_MAX ? cores : THREADS_DEFAULT_MAX;
    config->direct_port = (uint16_t)(config->port + CONFIG_DIRECT_PORT_OFFSET);
    config->http_port = (uint16_t)(config->port + CONFIG_HTTP_PORT_OFFSET);
    config->bus_port = (uint16_t)(config->port + CONFIG_BUS_PORT_OFFSET);
    config->announce_port = config->port;
    config->announce_direct_port = config->direct_port;
    config->announce_bus_port = config->bus_port;
    snprintf(config->state_dir, sizeof(config->state_dir), "./torc-%u", config->port);
    snprintf(config->data_dir, sizeof(config->data_dir), "./torc-%u/data", config->port);
}

static const struct config_alias *alias_find(struct bytes name)
{
    for (size_t i = 0; i < COUNT(aliases); i++) {
        if (bytes_equal_nocase(name, aliases[i].name)) {
            return &aliases[i];
        }
    }
    return NULL;
}

const struct config_option *config_option_of_redis(struct bytes name,
                                                   const struct config_choice **choices)
{
    const struct config_alias *alias = alias_find(name);
    *choices = alias == NULL ? NULL : alias->choices;
    return config_option_find(alias == NULL ? name : bytes_of(alias->option));
}

const char *config_redis_policy(const struct config *config)
{
    int policy = atomic_load_explicit(&config->eviction, memory_order_relaxed);
    const struct config_choice *choice = REDIS_POLICIES;
    while (choice->name != NULL && choice->value != policy) {
        choice++;
    }
    assert(choice->name != NULL);
    return choice->name;
}

static void tell(const struct config *config, const char *name, const struct config_option *option,
                 const struct config_choice *choices, const struct config_reader *reader)
{
    struct buf value = {0};
    config_option_format(option, choices, config, &value);
    buf_append(&value, "", 1);
    if (!value.failed) {
        reader->take(reader->context, name, buf_head(&value));
    }
    buf_deinit(&value);
}

void config_get(const struct config *config, const struct config_reader *reader)
{
    const struct config_option *option = NULL;
    for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
        if (reader->wants(reader->context, option->name) &&
            persist_name_find(bytes_of(option->name)) == PERSIST_NAMES) {
            tell(config, option->name, option, NULL, reader);
        }
    }
    for (size_t i = 0; i < COUNT(aliases); i++) {
        if (reader->wants(reader->context, aliases[i].name)) {
            option = config_option_find(bytes_of(aliases[i].option));
            assert(option != NULL);
            tell(config, aliases[i].name, option, aliases[i].choices, reader);
        }
    }
    for (size_t i = 0; i < COUNT(fixed); i++) {
        if (reader->wants(reader->context, fixed[i].name)) {
            char scratch[24];
            reader->take(reader->context, fixed[i].name, fixed_value(&fixed[i], scratch));
        }
    }
    const struct persist_choice choice = persist_choice_of(config);
    for (enum persist_name name = NAME_PERSIST; name < PERSIST_NAMES; name++) {
        if (reader->wants(reader->context, persist_names[name])) {
            char scratch[24];
            reader->take(reader->context, persist_names[name],
                         persist_name_value(name, choice, scratch));
        }
    }
}

/* Each may be set to its present value, because test suites do that. */
static int check_fixed(struct bytes name, struct bytes value)
{
    for (size_t i = 0; i < COUNT(fixed); i++) {
        if (bytes_equal_nocase(name, fixed[i].name)) {
            char scratch[24];
            bool same = bytes_equal_nocase(value, fixed_value(&fixed[i], scratch));
            return same || !fixed[i].refuses ? TORC_OK : TORC_EEXIST;
        }
    }
    return TORC_ENOTFOUND;
}

bool config_has_no_effect(struct bytes name)
{
    const struct config_choice *choices = NULL;
    return redis_name_find(name) == REDIS_NAME_IDLE &&
           config_option_of_redis(name, &choices) == NULL;
}

/* *option is NULL if there is nothing to store. */
static int read_setting(struct bytes name, struct bytes text, const struct config_option **option,
                        struct config_value *value, struct buf *error)
{
    const struct config_choice *choices = NULL;
    *option = config_option_of_redis(name, &choices);
    if (*option == NULL) {
        int status = check_fixed(name, text);
        return status == TORC_ENOTFOUND && redis_name_is_idle_with(name, text) ? TORC_OK : status;
    }
    if (!(*option)->changeable) {
        return TORC_EEXIST;
    }
    return config_option_parse(*option, choices, text, value, error);
}

int config_check(struct bytes name, struct bytes value, struct buf *error)
{
    const struct config_option *option = NULL;
    struct config_value ignored;
    return read_setting(name, value, &option, &ignored, error);
}

const char *config_shared_name(struct bytes name)
{
    const struct config_choice *choices = NULL;
    const struct config_option *option = config_option_of_redis(name, &choices);
    return option != NULL && option->shared ? option->name : NULL;
}

int config_set(struct config *config, struct bytes name, struct bytes value, struct buf *error)
{
    const struct config_option *option = NULL;
    struct config_value parsed;
    int status = read_setting(name, value, &option, &parsed, error);
    if (status == TORC_OK && option != NULL) {
        config_option_store(option, config, &parsed);
    }
    return status;
}
