/*
 * Parses the fields of a node's INFO that the diagnosis and torc-ring need. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_INFO_H
#define TORC_RING_DIAGNOSIS_INFO_H

#include "base/bytes.h"
#include "ring/membership/large_slots.h"
#include "ring/node_id.h"
#include "ring/settings/tenants.h"
#include "ring/slot_set.h"

#include <stdbool.h>
#include <stdint.h>

#define INFO_UNKNOWN UINT64_MAX /* the node does not say it */
#define INFO_VERSION_SIZE 32
#define INFO_NAME_SIZE 9
#define INFO_NAMES_SIZE (COPIES_MAX * INFO_NAME_SIZE)
#define INFO_ERROR_SIZE 25
#define STATE_WRITE_SLOW_MS 300 /* for the two syncs of a write to the state directory */
#define INFO_TWICE_SIZE 600     /* an id and two addresses */
#define INFO_REBUILD_STATE_SIZE 16

/* A voter's struct rebuild. */
struct info_rebuild {
    char state[INFO_REBUILD_STATE_SIZE]; /* "" = it has no verdict */
    char node[INFO_NAME_SIZE];
    uint64_t seconds; /* unknown if the copies are not rebuilt by themselves */
    char lacking_node[INFO_NAME_SIZE];
    uint64_t lacking_bytes;
};

struct node_info {
    bool answers;                     /* the reply was valid; other fields may be INFO_UNKNOWN */
    struct node_id id;                /* of the node that has answered; zero = unknown */
    char version[INFO_VERSION_SIZE];  /* "" = unknown */
    char runs_twice[INFO_TWICE_SIZE]; /* ID,ADDRESS,ADDRESS: a node of which there are two
                                         processes; "" = none is known */
    bool tells_zone;
    char zone[ZONE_SIZE_MAX + 1]; /* its --zone; the view may have another */
    uint64_t incarnation;
    uint64_t epoch;                               /* of the view that it knows */
    uint64_t carried_out_epoch;                   /* of the newest view that it has applied */
    uint64_t feature_level;                       /* the cluster's, by that view */
    uint64_t feature_level_max;                   /* its --feature-level-max */
    uint64_t feature_level_supported;             /* that of its software */
    uint64_t lease_ms_left;                       /* 0 = it has none */
    uint64_t clock_us;                            /* Unix time */
    uint64_t keys;                                /* in the slots that it leads; never unknown */
    uint64_t memory_bytes;                        /* never unknown */
    uint64_t memory_limit;                        /* 0 = none */
    uint64_t memory_overhead;                     /* the part of the limit that keys cannot use */
    uint64_t memory_for_keys, memory_unevictable; /* as in struct capacity */
    uint64_t unevictable_percent; /* of the tighter limit: the node's, or a slot's */
    uint64_t unevictable_slot;    /* that slot; unknown if it is the node's limit */
    bool has_eviction_none;       /* tenants may evict all the same */
    uint64_t machine_bytes;
    uint64_t container_bytes; /* 0 = no container limits its memory */
    uint64_t evicted_keys;
    uint64_t keys_percent_if_compressed; /* how many keys would fit with --compress auto */
    uint64_t transaction_calls;          /* of EXEC and of scripts, since the node began */
    uint64_t crossing_calls;             /* transactions over several slots, likewise */
    uint64_t crossing_per_minute;        /* lately */
    uint64_t lacking_bytes;            /* memory missing for a ring change that this voter delays */
    char lacking_node[INFO_NAME_SIZE]; /* the node that lacks that memory */
    uint64_t lacking_slot;             /* the large slot for which it lacks that memory */
    char lacking_cure[INFO_NAMES_SIZE]; /* owners at which the slot fits, between commas; or "" */
    struct large_slots large_slots;     /* without `is_kept` */
    uint64_t ops_per_second;            /* commands of its own clients */
    uint64_t peer_ops_per_second;       /* commands that other nodes forward to it */
    uint64_t evicted_queues;            /* lists and streams without an expiry */
    uint64_t sent_bytes;                /* by migrations, since the node began */
    uint64_t sent_keys;                 /* likewise */
    uint64_t slots_waiting;             /* slots that it still has to hand over */
    uint64_t refill_slots, refill_seconds; /* that it has yet to send; 0 s = not known */
    uint64_t pause_us_p99;                 /* of writes to a slot that changes hands */
    uint64_t pause_us_max;
    uint64_t min_replicas;         /* --min-replicas-to-write */
    uint64_t slow_node_ms;         /* --slow-node-ms */
    uint64_t slow_node_copies_min; /* that --slow-node-exclude leaves to each slot; 0 = all */
    uint64_t replace_after_s;      /* --replace-after; 0 = never */
    uint64_t rate_limit;           /* bytes a second of its migrations; 0 = none */
    uint64_t removal_stalled;      /* 1: some node has long waited to be drained */
    uint64_t emptied_age_s; /* since slots last began empty; unknown if that was not lately */
    uint64_t emptied_slots; /* at most so many did; 0 = the node cannot tell */
    uint64_t threads, clients, clients_max;
    uint64_t unindexed_keys;
    uint64_t uptime_s;
    uint64_t shares_address; /* 1: another node announces its address */
    struct info_rebuild rebuild;

    /* As in INFO security. */
    uint64_t certificate_expiry_s, authority_expiry_s; /* Unix time */
    uint64_t certificate_names_host, certificate_is_stale, secret_is_stale;
    uint64_t accepts_plain;      /* 1: it has a secret, and --secret-mode accept */
    uint64_t bus_is_unprotected; /* 1: it has no secret and an open bus, but restricts clients */
    uint64_t udp_silent_ms, meets_other_secret, bus_connections;

    /* Counters, for SUMMARY_RATE. */
    uint64_t commands, peer_commands, waited_us, busy_us;
    uint64_t oom_replies; /* never unknown */
    uint64_t denied_logins, limited_commands;

    char state_error[INFO_ERROR_SIZE]; /* why it cannot write to its state directory; "" = it can */
    uint64_t state_write_ms;
    uint64_t view_delay_ms; /* for so long a view may wait for disks like this node's */

    uint64_t persist_age_ms, overdue_ms; /* as in INFO persistence */
    uint64_t disk_bytes, disk_busy_ms, damaged_files;
    char disk_error[INFO_ERROR_SIZE]; /* "" = none */
    uint64_t loaded_percent;          /* unknown unless it is recovering */
    uint64_t waiting_slots, stuck_slots;
    char awaited_node[INFO_NAME_SIZE];

    /* As in INFO flash; unknown without flash, unless the node has given it up. */
    uint64_t flash_size, flash_bytes, flash_free_bytes, flash_movable_bytes;
    uint64_t flash_failed, flash_failed_reads, flash_write_failed, flash_refill_rate;
    uint64_t flash_step_downs, flash_in_memory;
};

static inline uint64_t info_or_zero(uint64_t number)
{
    return number == INFO_UNKNOWN ? 0 : number;
}

/* The commands a second that reach the node, from clients and from other nodes; or INFO_UNKNOWN. */
static inline uint64_t info_all_ops(const struct node_info *info)
{
    return info->ops_per_second == INFO_UNKNOWN
               ? INFO_UNKNOWN
               : info->ops_per_second + info_or_zero(info->peer_ops_per_second);
}

/* Reads a reply to INFO. If the text is not such a reply, `answers` is false and all fields are
 * unknown. */
void info_read(struct node_info *out, struct bytes text);

/* Adds the slots of the field `current_slots_bitmap`. A malformed field adds none. */
void info_add_current_slots(struct bytes text, struct slot_set *slots);

/* One replica of the node that answered, and how many bytes it is behind. */
struct replica_lag {
    struct node_id id;
    uint64_t bytes;
};

/* Takes the next line about a replica out of *text; false when there is none left. */
bool info_next_replica(struct bytes *text, struct replica_lag *out);

enum link_figure {
    LINK_SMALL,
    LINK_SMALL_USUAL,
    LINK_LARGE,
    LINK_LARGE_USUAL,
    LINK_DISK,
    LINK_DELAYS
};
#define LINK_STATE_SIZE 7

/* What the node that answered has measured of one peer. */
struct info_link {
    struct node_id id;
    char state[LINK_STATE_SIZE];     /* "ok", "lags", "slow" or "fails"; it can be printed */
    uint64_t delays_us[LINK_DELAYS]; /* INFO_UNKNOWN = not measured */
};

/* Takes the next link out of the text of `INFO links`; false when there is none left. */
bool info_next_link(struct bytes *text, struct info_link *out);
/* The number in the first line that begins with `prefix`, or INFO_UNKNOWN. */
uint64_t info_find_number(struct bytes text, const char *prefix);

/* A key group that the node advises. The texts are borrowed, and can be printed. */
struct info_advice {
    struct bytes name;
    uint64_t per_minute;
    struct bytes prefixes; /* quoted for a shell */
};

/* Reads the next suggestion from the text of `INFO advice`. False if there is no more. */
bool info_next_advice(struct bytes *text, struct info_advice *out);

/* Sessions or locks that the node has evicted lately. The prefix is borrowed, and needs no quotes.
 */
struct info_keep_advice {
    struct bytes prefix;
    uint64_t evictions;
};

/* Likewise. */
bool info_next_keep_advice(struct bytes *text, struct info_keep_advice *out);

struct info_tenant {
    char name[TENANT_NAME_SIZE_MAX + 1];
    bool is_kept;          /* none of its keys may be evicted */
    uint64_t bytes, limit; /* in the whole cluster; a limit of 0 = none */
};

/* Takes the next tenant out of the text of `INFO tenants`; false when there is none left. */
bool info_next_tenant(struct bytes *text, struct info_tenant *out);

#endif
