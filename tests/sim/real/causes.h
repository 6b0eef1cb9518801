/*
 * An error needs a cause. The models of the machines note here each fault that they carry out,
 * whether a random run or a script has made it. A fault explains only the errors that it can cause,
 * and only for requests that were sent before the cluster has had its time to recover from that
 * fault. causes.c has the errors and the time of each fault.
 */
#ifndef TORC_TESTS_SIM_REAL_CAUSES_H
#define TORC_TESTS_SIM_REAL_CAUSES_H

#include "tests/sim/real/host.h"

struct view;

enum cause {
    CAUSE_NODE_AWAY,       /* it has ended, and does not run yet */
    CAUSE_PLANNED_CHANGE,  /* one node stops in order, or starts */
    CAUSE_NETWORK,         /* between nodes: a cut, a reset, loss, delay or a narrow link */
    CAUSE_FREEZE,          /* of a thread or a process */
    CAUSE_EXCLUSION,       /* of a node that another fault has made bad */
    CAUSE_ALLOCATION,      /* it has failed */
    CAUSE_DISK,            /* with the data files: it stalls, fails or is full */
    CAUSE_AWAITED_DISK,    /* the same with --persist always */
    CAUSE_DAMAGE,          /* of data files: their slots wait for an operator */
    CAUSE_EVICTING_LOAD,   /* a node has evicted keys while it loaded its files */
    CAUSE_STATE_DIRECTORY, /* it hangs or is full */
    CAUSE_FLASH,           /* a transfer fails or is slow */
    CAUSE_OVERLOAD,        /* the clients offer more than the nodes can execute */
    CAUSE_LONG_SCRIPT,     /* it holds its slot */
    CAUSE_TWO_MOVES,       /* a slot gets another primary while a key group moves keys */
    CAUSES
};

/* Bits. */
enum symptom {
    SYMPTOM_CLUSTERDOWN = 1, /* also LOADING */
    SYMPTOM_TRYAGAIN = 2,    /* also BUSY */
    SYMPTOM_UNCERTAIN = 4,   /* also CRASHED */
    SYMPTOM_MISCONF = 8,
    SYMPTOM_NO_MEMORY = 16,   /* however far the node is from its limit */
    SYMPTOM_SILENT_NODE = 32, /* a command that concerns every node lacks one node's reply */
};

/* The fault is at that host now, and lasts for `time` more. */
void causes_note(enum cause cause, const struct host *host, uint64_t time);
/* Notes CAUSE_DISK or CAUSE_AWAITED_DISK. */
void causes_note_disk(const struct host *host, uint64_t time);
/* Call it when the host's process has ended, and before the next one starts. */
void causes_note_absence(const struct host *host);
/* Probes also measure the flash file. True if a fault of that file may still count against the
 * node. */
bool causes_show_in_flash_probes(const struct host *host);
/* Call it at each view. An excluded node returns only when it has been well for a while. */
void causes_note_exclusion(const struct host *host, bool is_excluded);
/* Call it once for each view. */
void causes_note_view(const struct view *view);
/* The damage lasts until causes_note_healing says that the cluster is whole. */
void causes_note_damage(const struct host *host);
void causes_note_healing(void);
/* True if a fault explains the symptom for a request that was sent to `host` at `asked_at`. */
bool causes_explain(enum symptom symptom, const struct host *host, uint64_t asked_at);
/* True if a fault explains that the host's stop, which ends now, has given up last copies. */
bool causes_explain_stall(const struct host *host);
/* True if a disk that is full, fails or hangs explains that the cluster could save nothing for a
 * request that was sent at `asked_at`. */
bool causes_explain_unsaved(uint64_t asked_at);

#endif
