/*
 * Forwards a request to another node, and takes the response. A write gets a request ID (struct
 * request_id), so that it is applied once however often it is sent. One thread: the request's
 * worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_FORWARD_H
#define TORC_NODE_REQUESTS_MACHINE_FORWARD_H

#include "base/attributes.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct peer;

/* For how long a write may be retried with the same request ID. After that, the node that executed
 * it may have forgotten the outcome. */
#define REQUEST_REPEAT_LIMIT_MS 60000

/* Sets the request ID that a client chose for a write first sent `age_ms` ago. Call it before
 * request_start. */
void request_set_name(struct request *request, const struct request_id *request_id,
                      uint64_t age_ms);

/* Sends the request; link_request.done is called with the response. False: the peer is NULL, or
 * cannot be reached now. */
bool forward_send(struct request *request, struct peer *peer) TORC_MUST_USE;
/* As forward_send, for a bundle (bundle.h). All bundles of a write share the request ID of
 * `parent`: that ID lives until no part can be retried, and each slot sees it only once. */
bool forward_send_bundle(struct request *request, struct request *parent,
                         const struct bundle_table *table, struct peer *peer) TORC_MUST_USE;
/* True if a held request waits for others of its slot to come back from a peer that is working
 * through its queue. */
bool forward_waits_in_line(const struct request *request);
/* True if a request that was sent for this slot should not wait for that peer any longer: by the
 * worker's view another node leads the slot, or a replica is not going to answer a zone read. */
bool forward_is_misplaced(const struct request *request, uint16_t slot);
/* Makes the peer's response the request's answer. `noted`: the peer tracks the keys that the
 * request has read. False: the response is malformed. */
bool forward_take_reply(struct request *request, const struct frame *frame,
                        bool noted) TORC_MUST_USE;
/* Tells client-side caching that a tracked read was executed outside this worker. Unless the read
 * was tracked there (`noted`), the client must not cache it. */
void forward_settle_read(struct request *request, bool noted);

static inline struct request *request_of_link_request(const struct link_request *sent)
{
    return (struct request *)((uintptr_t)sent - offsetof(struct request, link_request));
}

#endif
