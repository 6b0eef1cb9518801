/*
 * The bytes that nodes exchange to agree on the settings: docs/internals/protocol.md, "Settings",
 * is normative. Internal to settings_agreement.
 */
#ifndef TORC_RING_SETTINGS_MESSAGE_H
#define TORC_RING_SETTINGS_MESSAGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/node_id.h"
#include "ring/settings/settings.h"

#include <stdbool.h>
#include <stdint.h>

enum settings_kind {
    SETTINGS_QUESTION = 1, /* a new leader asks for a node's newest set */
    SETTINGS_OFFER = 2,    /* the leader tells the number of the newest set, and may send it */
    SETTINGS_STATE = 3,    /* a node tells its newest set: an answer, or a request for an offer */
    SETTINGS_REQUEST = 4,  /* a node asks the leader for a change */
    SETTINGS_OUTCOME = 5,  /* the leader answers a request */
};

/* Every field that some kind has; those of other kinds are zero. */
struct settings_wire {
    uint8_t kind; /* enum settings_kind */
    uint64_t cluster_tag;
    struct node_id sender;
    uint64_t incarnation; /* of the sender */
    uint64_t epoch;       /* of its view */

    uint64_t reign;                 /* question; state: of the question that it answers, or 0 */
    struct settings_number number;  /* question: the newest that the leader knows; offer, state;
                                       request: the set that the change rests on, or zero */
    const struct settings *content; /* offer, state: the set of that number, or NULL; retained by
                                       the decoder */

    uint64_t receiver; /* offer: incarnation that the leader's view has of the receiver; 0 = it does
                          not count as a member */
    bool wants;        /* state: an offer is to come */

    uint64_t id;        /* request, outcome: of the change */
    uint64_t since;     /* request: see settings_remember */
    uint32_t left_ms;   /* request: for how long somebody waits for it */
    struct bytes edits; /* request: setting_edits_encode; borrowed */
    uint8_t outcome;    /* outcome: enum settings_outcome */
};

void settings_wire_encode(const struct settings_wire *wire, struct buf *out);
/* 0, TORC_ECORRUPT, TORC_EVERSION, TORC_ENOMEM; on success release with settings_wire_deinit. */
int settings_wire_decode(struct settings_wire *wire, struct bytes input) TORC_MUST_USE;
void settings_wire_deinit(struct settings_wire *wire);

#endif
