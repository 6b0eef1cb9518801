/*
 * The command line of torc-ring. Pure, but for getopt's globals and the defaults in the
 * environment: one thread, one call.
 */
#ifndef TORC_CLIENT_RING_OPTIONS_H
#define TORC_CLIENT_RING_OPTIONS_H

#include "base/attributes.h"
#include "client/secure/login_options.h"
#include "ring/node_id.h"
#include "ring/settings/typed_prefixes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RING_ERROR_SIZE 512

enum ring_verb {
    RING_STATUS,
    RING_LINKS,
    RING_EVENTS,
    RING_REPORT,
    RING_SLOTS,
    RING_PREFIXES,
    RING_CURVE,
    RING_PLAN,
    RING_CHANGE,
    RING_CANCEL,
    RING_WATCH,
    RING_CHECK,
    RING_GROUP_LIST,
    RING_GROUP_CHANGE,
    RING_TENANT_LIST,
    RING_TENANT_CHANGE,
    RING_DELETE,
    RING_IMPORT,
    RING_COMPARE,
    RING_EXPORT,
    RING_INIT
};

enum change_kind {
    CHANGE_ADD,
    CHANGE_DRAIN,
    CHANGE_WEIGHT,
    CHANGE_REMOVE,
    CHANGE_REBALANCE,
    CHANGE_COPIES,
    CHANGE_MOVE,
    CHANGE_UNPIN
};

/* How the operator names the slot to move or unpin. */
enum slot_naming { SLOT_BY_KEY, SLOT_BY_GROUP, SLOT_BY_NUMBER, SLOTS_ALL };

enum balance { BALANCE_SLOTS, BALANCE_BYTES, BALANCE_OPS, BALANCE_MEMORY };

/* A change of the ring in the operator's words. */
struct change_request {
    enum change_kind kind;
    const char *const *nodes; /* their names, borrowed from argv */
    size_t node_count;        /* 0 for CHANGE_REBALANCE, CHANGE_COPIES and CHANGE_UNPIN */
    /* For each name that is an address, the node that answers there; zero = unknown. Or NULL. */
    const struct node_id *answers;
    bool has_weight;
    uint32_t weight; /* thousandths; of CHANGE_WEIGHT, and of CHANGE_ADD if has_weight */
    enum balance by; /* of CHANGE_REBALANCE */
    bool with_pins;  /* likewise: it changes the pins, and no weight */
    unsigned copies; /* of CHANGE_COPIES */

    /* Of CHANGE_MOVE and CHANGE_UNPIN. */
    enum slot_naming named_by;
    const char *name; /* the key, the group or the number; borrowed from argv */
    uint16_t slot;    /* of SLOT_BY_NUMBER */
};

/* A change of a key group. The texts are borrowed from argv. */
struct group_request {
    const char *name;
    char **prefixes;
    size_t prefix_count; /* at most GROUP_PREFIXES_MAX */
    bool keep;
    bool rest; /* without this and without prefixes, the group is removed */
};

/* A change of a tenant. The texts are borrowed from argv. */
struct tenant_request {
    const char *name;
    struct bytes words[TENANT_WORDS_MAX]; /* see tenant_read; none = the tenant is removed */
    size_t word_count;
};

/* What is imported or compared. The texts are borrowed from argv. */
struct import_request {
    const char *source; /* a path, or a URL */
    bool is_url;
    struct torc_security security; /* for that URL */
    const char *master_name;       /* if the URL is a sentinel's; NULL = its only master */
    bool replace;
    bool flush;
    bool names_database_0; /* this URL, or that of the cluster, ends with /0 */
    bool allows_eviction;
    bool follow; /* also with `switches` */
    bool switches;
};

struct export_request {
    const char *path;   /* borrowed from argv; "-" = an export goes to standard output */
    const char *reader; /* "redis", "valkey" or "redis-7.0" */
    bool replace;
};

#define INIT_NAMES_MAX 16 /* of one option; another run can add more */

/* The values of an option that may be repeated. */
struct init_names {
    const char *names[INIT_NAMES_MAX];
    size_t count;
};

/* The texts are borrowed from argv, and setup_init checks them. */
struct init_request {
    const char *folder;
    char **hosts;
    size_t host_count;     /* with `renews`, 0 = all machines and clients */
    uint64_t memory_bytes; /* 0 = not given */
    struct init_names shared_names, clients;
    bool renews;
    bool hides_cluster;
};

struct ring_options {
    enum ring_verb verb;
    const char *seeds;           /* as given: "host:port,..."; checked by torc_connect. Borrowed */
    bool seeds_from_environment; /* TORC_SERVER, and not -s */
    struct login_options login;
    bool json;
    bool yes;     /* changing verbs: do not ask */
    bool watch;   /* changing verbs: go on as RING_WATCH does */
    bool escaped; /* group add and tenant set: \xNN in a prefix is a byte */
    bool dry_run; /* tenant, delete and import: only show what would change */
    bool help;
    const char *help_verb; /* the first word beside --help, or NULL; borrowed from argv */
    bool version;
    char **keys; /* of RING_SLOTS; borrowed from argv */
    int key_count;
    const char *prefix;           /* of RING_PREFIXES; "" = all keys. Borrowed from argv */
    const char *pattern;          /* of RING_DELETE; borrowed from argv */
    int database;                 /* of --db, or of the URL for delete; -1 = not given */
    const char *warning;          /* about the command line; static. NULL = none */
    struct change_request change; /* of RING_PLAN and RING_CHANGE */
    struct group_request group;   /* of RING_GROUP_CHANGE */
    struct tenant_request tenant; /* of RING_TENANT_CHANGE */
    struct import_request import; /* of RING_IMPORT and RING_COMPARE */
    struct export_request export; /* of RING_EXPORT and RING_REPORT */
    struct init_request init;     /* of RING_INIT, which has no seeds */
};

/* Options may come before or after the verb; "--" ends them. Reorders argv. With --help or
 * --version the rest is not checked. 0, or TORC_EINVAL with one line that says what is wrong and
 * what is accepted. */
int ring_options_parse(struct ring_options *out, int argc, char **argv,
                       char error[RING_ERROR_SIZE]) TORC_MUST_USE;

/* The words of `tenant set`, borrowed from the options. */
struct typed_prefixes ring_options_tenant_words(const struct ring_options *options);

/* For messages: "-s" or "TORC_SERVER". */
const char *ring_options_seeds_origin(const struct ring_options *options);

/* Whether the command may change the cluster or its keys. */
bool ring_options_may_change(const struct ring_options *options);

/* "add", "bytes", ...; static. */
const char *ring_change_name(enum change_kind kind);
const char *ring_slot_naming_name(enum slot_naming naming);
const char *ring_balance_name(enum balance by);

#endif
