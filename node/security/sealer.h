/*
 * Encrypts and authenticates (*seals*) the UDP datagrams of one node, and rejects replays. A
 * datagram opens only at the process run that it was sealed for, and only once, whatever the clocks
 * say. The sealer has no socket, clock or lock. Source: docs/internals/protocol.md, "Sealed
 * datagrams".
 *
 *      A ── hello: a challenge, under each secret ──► B
 *      A ◄─ welcome: the challenge ────────────────── B    A knows B's run, and a common secret
 *      A ── data, for that run ─────────────────────► B
 */
#ifndef TORC_NODE_SECURITY_SEALER_H
#define TORC_NODE_SECURITY_SEALER_H

#include "node/security/seal.h"
#include "ring/gossip/gossip.h"
#include "ring/node_id.h"

struct sealer_route;
struct sealer_sender;

/* The owner zeroes it, sets the first four fields, and calls sealer_start_run. */
struct sealer {
    struct node_id self;
    void (*send)(void *context, const struct gossip_address *to, struct bytes datagram);
    void *context;
    bool allows_plain; /* with nodes that have no secret; may change between calls */

    struct secrets secrets;
    struct seal_run run;
    uint64_t counter;              /* the last one used */
    struct sealer_route *routes;   /* one for each address that it sends to */
    struct sealer_sender *senders; /* one for each run that it has heard */
    size_t route_count, sender_count;
};

enum seal_verdict {
    SEAL_DELIVER,
    SEAL_GREETED,      /* an authentic hello or welcome: nothing to deliver */
    SEAL_NO_SECRET,    /* not sealed */
    SEAL_OTHER_SECRET, /* a hello under a secret that this node lacks */
    SEAL_INVALID,      /* malformed, forged, or for another run */
    SEAL_REPLAYED,     /* or too old for the replay window */
};

/* Starts a new run with these secrets, and greets the known addresses. TORC_EIO: there is no
 * randomness, and nothing has changed. */
int sealer_start_run(struct sealer *sealer, const struct secrets *secrets,
                     uint64_t now_ms) TORC_MUST_USE;
void sealer_deinit(struct sealer *sealer);

/* Sends now, or after the welcome, or never. With `id`, no other node can open the datagram; NULL
 * means whichever node has the address. */
void sealer_send(struct sealer *sealer, const struct gossip_address *to, const struct node_id *id,
                 struct bytes plain, uint64_t now_ms);
/* With SEAL_DELIVER, *datagram is then the plain message, which may lie in `scratch`. */
enum seal_verdict sealer_receive(struct sealer *sealer, const struct gossip_address *from,
                                 struct bytes *datagram, char scratch[SEAL_PLAIN_SIZE_MAX],
                                 uint64_t now_ms);
/* The secret for a connection to that address; NULL = connect without one. If the result is a
 * guess, a hello is sent, so that the next attempt succeeds. Borrowed until the next run. */
const struct secret *sealer_choose(struct sealer *sealer, const struct gossip_address *to,
                                   uint64_t now_ms);

#endif
