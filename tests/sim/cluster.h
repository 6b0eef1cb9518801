/*
 * A whole cluster in one thread and virtual time, everything from one seed: real quorums, gossip,
 * copies, takeovers, streams and keyspaces; simulated network, clocks, disks and clients. Checkers
 * look on. The same seed gives the same run, which the trace hash proves.
 *
 *      cluster_network   events, datagrams, channels       cluster_client    who asks, and what
 *      cluster_node      life, messages, disk              cluster_faults    what goes wrong
 *      cluster_view      views, reports, takeovers         check_*           what must hold
 *      cluster_stream    both ends of the streams          cluster_data      data and replies
 *      cluster_upgrade   which release a node runs         cluster_sizes     made-up memory
 */
#ifndef TORC_TESTS_SIM_CLUSTER_H
#define TORC_TESTS_SIM_CLUSTER_H

#include "base/attributes.h"
#include "base/limits.h"
#include "replication/copy.h"
#include "ring/membership/capacity.h"
#include "ring/node_id.h"
#include "ring/view/view.h"
#include "tests/sim/cluster_network.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLUSTER_CLIENTS_MAX 8
#define CLUSTER_TAGS 14        /* slots that are used, the first ones most */
#define CLUSTER_KEYS_PER_TAG 8 /* the first two of each tag are hot */
#define CLUSTER_KEYS (CLUSTER_TAGS * CLUSTER_KEYS_PER_TAG)
#define CLUSTER_VIEWS_MAX 1024 /* epochs in one run */
#define CLUSTER_FAULTS_MAX 64  /* at one time */

struct sim_node;
struct history;
struct settings_watch;

/* Deliberate mistakes: each must be seen by a checker. */
enum variant {
    VARIANT_NONE,
    VARIANT_LEASE_WAIT,            /* voters accept without waiting for leases */
    VARIANT_PROMISE_NOT_KEPT,      /* voters forget at a restart */
    VARIANT_VOTE_EARLY,            /* a vote leaves before its write */
    VARIANT_BALLOT_REUSED,         /* an ACCEPT leaves under a ballot that a restart would reuse */
    VARIANT_RENEW_AFTER_ACCEPT,    /* voters renew the lease of a node they have voted to depose */
    VARIANT_RENEW_FOR_OLD_VOTERS,  /* voters renew leases while the voters change */
    VARIANT_TRUST_CLOCKS,          /* holders count the whole length of a lease */
    VARIANT_SERVE_BEFORE_JOINED,   /* a primary serves before its replicas are attached */
    VARIANT_ATTACH_EARLY,          /* a refill ends before its last batch */
    VARIANT_WRONG_CURSOR_SIDE,     /* what changes during a refill is not sent again */
    VARIANT_MOVE_EARLY,            /* a slot moves before its new owners have it */
    VARIANT_OLD_EPOCH,             /* a replica takes effects and refills of a deposed primary */
    VARIANT_ASK_NOBODY,            /* a new primary serves before the others have the view */
    VARIANT_GO_ON,                 /* an old primary goes on when it is told to stop */
    VARIANT_LEASE_NOT_CHECKED,     /* a reply leaves without a look at the lease */
    VARIANT_REPLY_FIRST,           /* a reply leaves before the replicas have acknowledged */
    VARIANT_INCARNATION_REUSED,    /* a restarted process says that it is the one before */
    VARIANT_EMPTY_IS_COMPLETE,     /* a restarted process claims to hold what it held */
    VARIANT_EXPIRY_AT_REPLICA,     /* a replica deletes what has expired by itself */
    VARIANT_MADE_AGAIN,            /* a write that is sent again is made again */
    VARIANT_NAMES_STAY,            /* a refill does not tell what became of writes */
    VARIANT_LEAVE_BLINDLY,         /* a node that leaves trusts in nodes that may have ended */
    VARIANT_RISE_EARLY,            /* the feature level rises without nodes that are down */
    VARIANT_DROP_COUNTED,          /* a copy that counts is given up for the memory of a refill */
    VARIANT_CATCH_UP_DIVERGED,     /* a copy catches up that has the tail of a deposed primary */
    VARIANT_CATCH_UP_GAP,          /* a copy catches up from a history that begins too late */
    VARIANT_REPLICA_WITHOUT_LEASE, /* a replica answers reads without a lease */
    VARIANT_READ_AT_LEARNER,       /* a learner answers reads */
    VARIANT_READ_AT_FORMER_OWNER,  /* a primary does not wait for an owner that it has dropped */
    VARIANT_READ_UNCOMMITTED,      /* a replica answers with what another member may lack */
    VARIANT_SLOTS_ARE_AVERAGE,     /* nodes do not report their large slots */
    /* Of runs with cluster-wide settings: */
    VARIANT_SETTINGS_ANSWERED_EARLY, /* a change is answered before every node has it */
    VARIANT_SETTINGS_ASK_NOBODY,     /* a new leader does not ask for the newest set */
    VARIANT_SETTINGS_OLD_REIGN,      /* nodes take sets from a leader that was replaced */
    VARIANT_COUNT,
};
const char *variant_name(enum variant variant);
/* VARIANT_COUNT if there is none of that name. */
enum variant variant_find(const char *name);

/* Drawn from the seed. */
struct cluster_setup {
    unsigned nodes; /* at the beginning */
    unsigned copies;
    unsigned clients;
    uint32_t lease_ms;
    uint64_t replace_after_ms;
    uint64_t fault_gap_ms; /* between faults, on average */
    uint64_t faulty_ms;    /* how long there are faults */
    bool keeps_older;      /* --last-copy-lost older */
    bool churn;            /* nodes join and leave */
    bool slow_disks;       /* during the faults, a write may take as long as a lease */
    bool wild;             /* more fails at a time than there are copies */
    uint64_t drift_ppm;    /* of each clock, at most */
    bool drift_extreme;    /* of each clock, exactly: too fast or too slow */
    size_t step_budget;    /* bytes of a refill at a time */
    bool upgrading;        /* nodes run different releases, */
    double old_share;      /* so many of them an old one at the beginning, */
    double back_share;     /* and so many again when they start anew */
    uint16_t
        first_level; /* of the first view; below the floor, it is from an older release's files */
    bool stopped_in_turn; /* then: the first node stopped before the others, and stored an older
                             view */
};

enum cluster_client_state { CLIENT_IDLE, CLIENT_WAITING };

struct cluster_client {
    enum cluster_client_state state;
    uint16_t target;
    uint64_t number;  /* of the request under way */
    uint64_t attempt; /* of this number */
    uint64_t begun_us;
    uint64_t give_up_us;  /* when the operation has failed, or is of unknown outcome */
    bool maybe;           /* some attempt may have been executed */
    size_t operations[2]; /* index into the histories of its keys */
    struct bytes request; /* owned */
    uint64_t done, failed, unknown;
};

struct cluster_fault {
    uint8_t kind; /* 0 = free */
    uint16_t a, b;
    uint64_t until_us;
};

/* What a simulated cluster is to show, beside what every one shows. */
struct cluster_focus {
    bool settings, refusals, histories, watchers, pairs, pins, large_slots;
    unsigned voters; /* at the beginning: 3 or 5; 0 = either */
};

/* Ring changes of the pins; and pins whose primary has died, has returned, or was removed. */
struct pin_events {
    uint64_t changes, cancels, deaths, returns, removals;
    uint64_t rewritten, turned_back; /* pins, by the voters */
    uint64_t cures;                  /* that an operator has proposed */
};

struct cluster {
    uint64_t seed;
    enum variant variant;
    bool verbose;
    struct cluster_setup setup;
    struct network network;
    struct sim_node *nodes[NETWORK_NODES_MAX]; /* the index is the peer everywhere */
    size_t node_count;
    uint16_t last_port; /* that a node was given */
    struct cluster_client clients[CLUSTER_CLIENTS_MAX];
    struct cluster_fault faults[CLUSTER_FAULTS_MAX];
    struct history *history;
    bool faulty;    /* faults may begin */
    uint8_t strike; /* what befalls the nodes at the next view: see cluster_faults.c; 0 = nothing */
    struct settings_watch *settings; /* owned; NULL: there are none in this run */
    bool loading;                    /* clients ask */
    bool keeps_histories;            /* copies can catch up */
    bool has_watchers;               /* the voters are told of most crashes */
    bool proposes_pairs;             /* a ring change names two nodes */
    bool proposes_pins;              /* an operator also changes the pins */
    bool has_sizes;                  /* nodes report sizes: see cluster_sizes.c */
    uint64_t memory_bytes[NETWORK_NODES_MAX];
    bool changes_voters; /* a voter leaves, and the others hear late of each change of the voters */
    bool refusing;       /* refills often find no memory */
    bool comparing;      /* primaries have their copies compared, all the time */
    bool replacing;      /* from now on only the newest release is started */
    struct prng upgrade_prng;
    int64_t last_value;

    /* checkers */
    const struct view *views[CLUSTER_VIEWS_MAX]; /* retained; by epoch */
    uint64_t decided_us[CLUSTER_VIEWS_MAX];      /* when the first node installed each */
    uint64_t newest_epoch;
    uint64_t lost_us[SLOT_COUNT];              /* when it last came to that; 0 = never */
    uint64_t crashed_us;                       /* when a process last ended without a farewell */
    bool lost[SLOT_COUNT];                     /* no copy that counts is left: its loss is lawful */
    struct copy_position answered[SLOT_COUNT]; /* on which the last reply has rested */
    struct {
        uint64_t moves, crashes, losses, takeovers, installs, unknown, refused, skips;
        uint64_t replica_reads;
        uint64_t catch_ups;
        uint64_t excused;          /* of the losses: nobody could have known of a crash yet */
        uint64_t compared, passed; /* ranges of copies: equal, not to be compared */
        uint64_t backlog_max, replies_max;
        struct pin_events pins;
    } seen;
    char *failure; /* owned; NULL = all is well */
    char **lines;  /* ring of the last events; owned */
    size_t line_count;
};

/* `settings`: with cluster-wide settings. */
struct cluster *cluster_create(uint64_t seed, enum variant variant,
                               const struct cluster_focus *focus, bool verbose);
void cluster_destroy(struct cluster *cluster);
/* The whole: faults, healing, checks. True when all is well. */
bool cluster_run(struct cluster *cluster);

/* Notes an event for whoever reads a failure. */
void cluster_note(struct cluster *cluster, const char *format, ...) TORC_PRINTF(2, 3);
/* The first failure stands. */
void cluster_fail(struct cluster *cluster, const char *format, ...) TORC_PRINTF(2, 3);

/* The last events, for whoever reads a failure. */
void cluster_print_lines(const struct cluster *cluster);

/* ---- clients ---- */

void cluster_clients_start(struct cluster *cluster);
void cluster_client_event(struct cluster *cluster, uint32_t client, uint64_t number);
void cluster_client_reply(struct cluster *cluster, const struct packet *packet);
bool cluster_clients_idle(const struct cluster *cluster);
void cluster_clients_destroy(struct cluster *cluster);
/* "k3{t1}": the text of a key, and its slot. */
struct bytes cluster_key(unsigned key, char text[24]);
uint16_t cluster_slot(unsigned key);

/* ---- faults ---- */

void cluster_faults_begin(struct cluster *cluster);
void cluster_fault_event(struct cluster *cluster);
void cluster_mend_event(struct cluster *cluster, uint32_t fault, uint64_t until_us);
/* A node is the first to install a view. */
void cluster_strike(struct cluster *cluster, uint16_t first);
/* Every process ends at once, and starts again soon. */
void cluster_blackout(struct cluster *cluster);
void cluster_strike_event(struct cluster *cluster, uint16_t node, uint64_t left);
/* Ends every fault and starts what was stopped. */
void cluster_heal(struct cluster *cluster);
/* Somebody proposals that a node that will not come back be removed. */
void cluster_forget_gone(struct cluster *cluster);

/* A new node asks to be a member. `port`: at that address, which nobody has any more; 0 = at a new
 * one. */
void cluster_join(struct cluster *cluster, uint16_t port);
/* Somebody asks for another ring, as torc-ring does: another weight for a node, none, or to have it
 * removed; or, while the ring changes, for the one before. */
void cluster_propose_ring(struct cluster *cluster, struct sim_node *by, uint16_t whom,
                          size_t alive);
/* The node starts with another weight, or asks to lead all that it has. */
void cluster_change_weight(struct cluster *cluster, struct sim_node *node);
void cluster_propose_prefer(struct cluster *cluster, struct sim_node *by, uint16_t whom);
/* True if the voters can do without this one for ever: those of the newest view, and those of the
 * one before, which is the newest again if nobody is left who knows the decision. */
bool cluster_can_spare(const struct cluster *cluster, const struct sim_node *lost);

/* ---- trouble after the faults ---- */

/* A node of a healthy cluster crashes and stays away while the ring changes. Returns when every
 * slot has its copies without it, and it has begun to come back. Rounds differ by their number. */
void cluster_trouble(struct cluster *cluster, unsigned round);
/* Runs the cluster until that time, or until it fails. */
void cluster_run_until(struct cluster *cluster, uint64_t end_us);

/* ---- releases ---- */

void cluster_upgrade_draw(struct cluster *cluster);
/* The newest view that somebody has whom a joining node may ask; the caller releases it. */
struct view *cluster_seed_view(const struct cluster *cluster);
/* After the faults: replaces the next node that runs an old release, if the cluster is healthy or
 * goes on without it. False if there is none. */
bool cluster_replace_old(struct cluster *cluster, bool healthy);

/* ---- made-up sizes ---- */

void cluster_sizes_draw(struct cluster *cluster);
struct capacity cluster_sizes_report(const struct sim_node *node);
/* An operator does what the voters advise for the changes that they hold back. */
void cluster_sizes_follow_advice(struct cluster *cluster);
/* From now on every node has room for all slots. */
void cluster_sizes_lift(struct cluster *cluster);

/* ---- checkers ---- */

/* After every event of a node: nobody else serves what it serves. */
void check_primary(struct cluster *cluster, const struct sim_node *node);
/* Likewise: its current copies have all that was answered. */
void check_current(struct cluster *cluster, const struct sim_node *node);
/* Likewise: it has got no lease that a view, which it does not know yet, has ruled out. */
void check_lease(struct cluster *cluster, const struct sim_node *node);
/* A message of the quorum leaves the node: its disk has what the message promises. */
void check_vote(struct cluster *cluster, const struct sim_node *node, struct bytes message);
/* A node has installed a view. */
void check_view(struct cluster *cluster, const struct sim_node *node, const struct view *view);
/* The same, and: a view was installed for the first time. */
void check_level(struct cluster *cluster, const struct sim_node *node, const struct view *view);
void check_pins(struct cluster *cluster, const struct sim_node *node, const struct view *view);
/* `view` begins a ring change, which must overfill no node. */
void check_sizes(struct cluster *cluster, const struct view *before, const struct view *view);
void check_level_of_members(struct cluster *cluster, const struct view *view);
/* In the end: says so if the level has not risen. */
void check_level_risen(const struct cluster *cluster, char *why, size_t why_size);
/* A process has ended, or a view was decided: which losses are lawful now? */
void check_losses(struct cluster *cluster);
/* A process has left in an orderly way: that loses nothing, unless another one crashed since
 * `asked_us`, when it asked the others whether they are alive. */
void check_left(struct cluster *cluster, uint64_t asked_us);
/* True if a majority of the voters runs and stays, without this one. */
bool check_majority_stays(struct cluster *cluster, const struct sim_node *but);
/* True if the cluster would lose no slot with this process, and keep a majority of its voters. */
bool check_bears_loss(struct cluster *cluster, const struct sim_node *node);
/* What was acknowledged last, and nobody touched since, is there. */
void check_durable(struct cluster *cluster);
/* Empty when all has healed, else what has not. */
void check_healed(struct cluster *cluster, char *why, size_t why_size);
void check_describe(struct cluster *cluster);
void check_equal(struct cluster *cluster);
void check_bounds(struct cluster *cluster);

#endif
