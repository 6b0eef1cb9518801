/*
 * The bytes of the quorum's messages. docs/internals/protocol.md, "Quorum", is normative. Internal
 * to the quorum.
 */
#ifndef TORC_RING_QUORUM_MESSAGE_H
#define TORC_RING_QUORUM_MESSAGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/membership/node_report.h"
#include "ring/membership/probes.h"
#include "ring/membership/ring_proposal.h"
#include "ring/membership/set_aside.h"
#include "ring/quorum/agreement.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define QUORUM_SILENT_MAX 40   /* ids in a lease request: the datagram stays under 1400 bytes */
#define QUORUM_SLOW_MAX 32     /* ids in one report */
#define QUORUM_FINDINGS_MAX 12 /* in a lease request, likewise */
#define QUORUM_EPOCH_UNKNOWN 0 /* in a watcher's farewell; no view has this epoch */

enum quorum_kind {
    QUORUM_LEASE_REQUEST = 1, /* datagram */
    QUORUM_LEASE_ANSWER = 2,  /* datagram */
    QUORUM_AGREEMENT = 3,
    QUORUM_VIEW = 4, /* a decided view */
    QUORUM_REPORT = 5,
    QUORUM_PROPOSAL = 6,
    QUORUM_PERSISTENCE_PROPOSAL = 7,
};

/* A message with the fields of all kinds; fields that its kind does not have are zero. */
struct quorum_wire {
    uint8_t kind; /* enum quorum_kind */
    uint64_t cluster_tag;
    struct node_id sender;
    uint64_t incarnation; /* of the sender */
    uint64_t epoch;       /* of the newest view it knows */

    /* lease request and answer */
    uint64_t asked_ms;  /* by the clock of the node that asks; the answer repeats it */
    uint64_t requester; /* answer: incarnation of the node that asked */
    bool answered;      /* request: the receiver has answered within the last lease */
    bool farewell;      /* request: the sender serves nothing any more */
    bool granted;       /* answer */
    /* Request of a voter: nodes that are not down and that it has not heard for a lease, then nodes
     * that are down and that it hears. */
    size_t silent_count;
    struct node_id silent[QUORUM_SILENT_MAX];
    bool has_capacity;         /* request, unless it is a watcher's farewell */
    struct node_report report; /* request */
    size_t finding_count;      /* request */
    struct probe_finding findings[QUORUM_FINDINGS_MAX];
    struct set_aside_policy policy; /* likewise: see set_aside_replicas_needed */

    struct agreement_message agreement; /* its view is retained by the decoder */
    const struct view *view;            /* retained by the decoder */

    /* report */
    bool has_ready;
    uint8_t ready[SLOT_COUNT / 8];
    size_t slow_count;
    struct node_id slow[QUORUM_SLOW_MAX];
    size_t certain_count; /* see quorum_report */

    /* proposal; an id of zeros = none */
    struct node_id prefer;
    struct node_id forget;
    struct ring_proposal ring;       /* owned by the decoded message; tag 0 = none */
    const struct key_groups *groups; /* retained by the decoded message; NULL = none */

    struct persistence_proposal persistence;
};

/* What messages of the cluster with this id have as their `cluster_tag`. */
uint64_t quorum_cluster_tag(const struct node_id *cluster_id);
/* Appends the encoding; out of memory shows in out->failed. */
void quorum_wire_encode(const struct quorum_wire *wire, struct buf *out);
/* Decodes a message. `known` is the view that view_decode compares with. 0, and then the caller
 * must call quorum_wire_deinit; or TORC_ECORRUPT, TORC_EVERSION, TORC_ENOMEM. */
int quorum_wire_decode(struct quorum_wire *wire, struct bytes input,
                       const struct view *known) TORC_MUST_USE;
void quorum_wire_deinit(struct quorum_wire *wire);

#endif
