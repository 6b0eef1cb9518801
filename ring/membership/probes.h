/*
 * Decides when this node probes which of its peers, and draws findings from the answers. The
 * findings go to the voters, which act only on what several nodes have found (set_aside.h).
 *
 * A node probes its *neighbours*: the two nodes before and after it in the view. So the cost does
 * not grow with the cluster, and up to five nodes all probe each other. It also probes *suspects*:
 * both sides of an accusation, for as long as that stands or their probes fail.
 *
 * A peer's control thread answers a probe. So the wait includes the link and the peer's machine,
 * and does not include the load of its workers. The answer adds the wait for its disk.
 *
 * Pure; one owner. Times are microseconds of a monotonic clock.
 */
#ifndef TORC_RING_PROBES_H
#define TORC_RING_PROBES_H

#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NEIGHBOURS_MAX 4
#define PROBE_TARGETS_MAX (NEIGHBOURS_MAX + 6)
#define PROBE_LARGE_SIZE 10000 /* more than a jumbo frame, so that any wrong MTU shows */
#define SLOW_AFTER_MS 5000     /* a node is slow once it has lagged for so long */
#define SLOW_NODE_MS_DEFAULT 50

/* The values are sent to other nodes. */
enum finding_flag {
    FINDING_FAILS = 1, /* a probe has had no answer, or the peer admits that a worker is stuck */
    FINDING_LAGS = 2,  /* it takes much longer than it used to, and than the other neighbours */
    FINDING_SLOW = 4,  /* it has lagged for SLOW_AFTER_MS without a refill, and it still does */
    FINDING_DISK = 8,  /* most of that wait is for its disk */
    FINDING_WRITES_WAIT = 16, /* it is set aside, and writes or a takeover still wait for it */
    FINDING_BACKLOG = 32,     /* writes wait for it, and it is SLOW_AFTER_MS behind */
    FINDING_FLAGS = 63,
};

/* What one node tells the voters about a peer. */
struct probe_finding {
    struct node_id id;
    uint8_t flags;              /* not 0 */
    uint16_t wait_ms, usual_ms; /* with FINDING_LAGS */
};

enum probe_size { PROBE_SMALL, PROBE_LARGE, PROBE_SIZES };

/* The waits for one peer's probes of one size. An *episode* is a run of long waits without a long
 * gap. */
struct probe_series {
    uint32_t usual_us;  /* outside episodes; 0 = not known yet */
    uint32_t recent_us; /* the mean of the last `count` waits, or about that */
    unsigned count;
    unsigned long_count;       /* long waits in the episode; 0 = there is none */
    uint32_t long_us;          /* the last of them */
    unsigned short_count;      /* short waits between those */
    unsigned short_since;      /* short waits since the last long one */
    uint64_t since_us, end_us; /* of the episode */
};

/* Zeroed = unused. */
struct probe_target {
    struct node_id id;
    uint64_t incarnation;
    bool is_neighbour;
    bool is_active;            /* false while it is down, and the view has no other reason */
    uint64_t suspect_until_us; /* it stays a target until then, and while it fails */

    uint64_t due_us[PROBE_SIZES]; /* when the last probe of that size ended */
    uint64_t began_us;            /* of the present probe, which may have to connect; 0 = none */
    uint64_t sent_us;             /* 0 = not yet */
    enum probe_size size;
    bool is_spoiled; /* this node has stood still meanwhile, so the wait says nothing */

    struct probe_series series[PROBE_SIZES];
    uint32_t disk_us;   /* by its last answer */
    bool is_stuck;      /* likewise */
    bool has_timed_out; /* nothing was answered since */
    bool fails;         /* a probe was overdue, and no large one was answered in time since */
};

/* Zeroed = it probes nobody until probes_follow_view. */
struct probes {
    uint32_t slow_ms; /* the owner sets it: shorter waits are never long */
    uint32_t lease_ms;
    bool is_named;     /* the view says that this node is the one in trouble */
    bool is_refilling; /* some node is being refilled, which may saturate links */
    uint64_t now_us;
    uint64_t close_until_us; /* it probes more often until then */
    struct probe_target targets[PROBE_TARGETS_MAX];
};

struct probe_answer {
    uint32_t disk_us;  /* for how long writes, or reads from flash, wait for its disk */
    uint32_t usual_us; /* see probes_usual_us */
    bool is_stuck;     /* one of its workers makes no progress */
};

/* Writes the indexes of a node's neighbours, and returns how many. The relation is symmetric. */
size_t probes_neighbours(const struct view *view, size_t index, uint16_t out[NEIGHBOURS_MAX]);

/* Call it for each new view. A target keeps its place in `targets` as long as it is one. */
void probes_follow_view(struct probes *probes, const struct view *view, const struct node_id *self);
/* Probes another node of the view at once, if there is room for one more target. */
void probes_suspect(struct probes *probes, const struct view_node *node);
/* There is a sign of trouble: probes more often for a while. */
void probes_watch_closely(struct probes *probes);
static inline bool probes_are_close(const struct probes *probes)
{
    return probes->now_us < probes->close_until_us;
}

/* Call it several times a second, and before each of the next functions. */
void probes_set_time(struct probes *probes, uint64_t now_us);

enum probe_step {
    PROBE_WAIT,
    PROBE_SEND,  /* one of the target's `size`; connect if need be, and then call probes_sent */
    PROBE_CLOSE, /* the connection is not needed, or has stalled */
};
enum probe_step probes_step(struct probes *probes, struct probe_target *target);
void probes_sent(const struct probes *probes, struct probe_target *target);
/* The connection broke before the answer. The probe is sent again. */
void probes_lost(struct probe_target *target);
void probes_answered(struct probes *probes, struct probe_target *target,
                     const struct probe_answer *answer);

/* What a probe of that node usually takes; 0 = not known. Each answer carries it, so that a node
 * that has restarted learns from the other side what a link used to be like. */
uint32_t probes_usual_us(const struct probes *probes, const struct node_id *id,
                         enum probe_size size);
/* Its flags are 0 if there is nothing to report. */
struct probe_finding probes_finding(const struct probes *probes, const struct probe_target *target);

#endif
