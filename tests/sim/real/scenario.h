/*
 * One run: a cluster forms, clients work while faults happen, the cluster heals, the checkers look
 * at what the clients saw, and the nodes stop. The seed chooses the cluster, the workloads and the
 * faults.
 */
#ifndef TORC_TESTS_SIM_REAL_SCENARIO_H
#define TORC_TESTS_SIM_REAL_SCENARIO_H

#include "ring/view/persistence.h"
#include "tests/sim/real/client.h"

#define LEASE (300 * MS)
#define STUCK_AFTER SECOND
#define MEMORY_LIMIT (4L << 20) /* of each node, if it has one */
#define PROXY_TIMEOUT (1500 * MS)
#define WRITE_AGAIN (500 * MS)      /* as in file_writer.c */
#define DISK_PAUSE_MAX (8 * SECOND) /* as in log_driver.c */

enum phase {
    PHASE_FORMING,
    PHASE_LOAD,
    PHASE_SETTLING, /* faults have ended; clients finish their requests, listeners go on */
    PHASE_CHECKING, /* listeners finish too */
};

/* See flash.h. */
enum flash_use {
    FLASH_NONE,
    FLASH_TINY,   /* most nodes have a tiny file, and move every string to it */
    FLASH_FORCED, /* all nodes move every string */
    FLASH_USUAL,  /* all nodes move values when they are full */
    FLASH_ROOMY,  /* the same, with files that stay far from full */
};

struct scenario {
    enum phase phase;
    unsigned node_count; /* hosts on which a node has been started */
    unsigned copies;
    unsigned zones;      /* among which the nodes are dealt; 0 = they have none */
    bool changes_copies; /* see copies.h */
    bool changes_pins;   /* see pinning.h */
    unsigned threads;    /* workers of each node; 0 = the seed chooses at each start of a node */
    unsigned database;   /* of all clients */
    uint64_t lease;      /* 0 = LEASE; only a script sets another */
    uint64_t wall_skew_max;
    uint64_t pause_max; /* of a client between two requests */
    bool is_calm;       /* no faults: every error is a failure */
    bool is_setting_up; /* workloads are writing their first keys */
    bool memory_is_limited, allocations_fail, has_large_values, has_events;
    const char *eviction; /* with a limit; NULL = the seed chooses */
    enum persist_mode persist;
    enum flash_use flash;
    bool compresses_all;  /* see compression.h */
    bool has_scripts;     /* of journals.h */
    bool has_mixed_cache; /* see mixed_cache.h */
    bool has_groups;      /* see groups.h */
    bool has_pauses;      /* by CLIENT PAUSE */
    bool has_sentinels;   /* the nodes open their Sentinel ports */
    double vanishing;     /* chance that a client drops its connection in a request */
    uint64_t patience;    /* after which clients that are not steady give a reply up; 0 = never */
    /* For so long GET, RPUSH and the others of command_time.c keep their thread busy, also at a
     * replica. It may change in a run, but counts only at nodes that have started while it was
     * above 0. */
    uint64_t command_time;
    bool disks_fail_together; /* is the usual fault, and exports run; only a script sets it */
    char options[512];
};

extern struct scenario scenario;

uint64_t scenario_lease(void);
/* For a random run. One seed in ten holds the cluster at the feature level of the last release, so
 * that the rules which apply during an upgrade are still tested. */
void scenario_choose_level(void);

struct workload {
    const char *name;
    double share; /* of the runs */
    /* Starts its clients. `client` is for what must be there before. */
    void (*start)(struct client *client);
    /* On the healed cluster; NULL = its clients check all that there is. */
    void (*check)(struct client *client);
};

extern const struct workload lists_workload, messages_workload, caches_workload, queues_workload,
    streams_workload, expiry_workload, moves_workload, operators_workload, large_workload,
    pipelines_workload, memory_workload, all_keys_workload, scripts_workload, exports_workload,
    many_keys_workload, direct_workload, sentinel_workload, once_workload, filters_workload,
    documents_workload, moments_workload;

/* A step of a client of the expiry workload. */
void expiry_look_at_new_keys(struct client *client);

struct script;
/* Runs the seed, and returns only if all is well. `script`: see scripted.h; NULL = none. */
void scenario_run(const struct script *script);

/* Starts a client that calls `step` again and again, connected, while the load lasts. */
struct client *scenario_add_client(const char *name, void (*step)(struct client *client));
/* Starts one that runs `listen`, which must return soon after PHASE_CHECKING has begun. */
struct client *scenario_add_listener(const char *name, void (*listen)(struct client *client));
/* Ends the pauses of all clients, and returns in the middle of their requests. */
void scenario_await_burst(void);
/* Waits until clients have finished, the cluster is whole, and listeners have finished. */
void scenario_end_load(struct client *client);
/* One whose node runs, if there is any. */
struct host *scenario_any_host(void);
void scenario_start_node(struct host *host);
/* For checkers and set-up: the reply of a request that must succeed. */
const struct reply *must(const struct client *client, const struct reply *reply);

#endif
