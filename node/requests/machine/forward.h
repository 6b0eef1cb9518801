/*
 * A request as it travels to another node, and its reply as it comes back. A write gets a name, so
 * that it is made once however often it is sent. One thread: the request's worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_FORWARD_H
#define TORC_NODE_REQUESTS_MACHINE_FORWARD_H

#include "base/attributes.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct peer;

/* For how long a write is sent again under its name. After that, the node that executed it may have
 * forgotten the outcome. */
#define REQUEST_REPEAT_LIMIT_MS 60000

/* For a write that its client has named and first sent `age_ms` ago. Call it before
 * request_start. */
void request_set_name(struct request *request, const struct write_name *write_name,
                      uint64_t age_ms);

/* Sends the request; link_request.done is called with the response. False: the peer, which may be
 * NULL, cannot be asked now. */
bool forward_send(struct request *request, struct peer *peer) TORC_MUST_USE;
/* The same for a bundle (bundle.h). All bundles of a write have the name of `parent`: it lasts
 * until no part can be sent again, and each slot sees it once. */
bool forward_send_bundle(struct request *request, struct request *parent,
                         const struct bundle_table *table, struct peer *peer) TORC_MUST_USE;
/* True if the worker's view says that another node than this peer leads the slot. */
bool forward_is_misplaced(const struct worker *worker, uint16_t slot, uint16_t peer);
/* Makes the response of a peer that has executed it its answer. `noted`: the peer tracks what it
 * has read. False: the response is malformed. */
bool forward_take_reply(struct request *request, const struct frame *frame,
                        bool noted) TORC_MUST_USE;
/* A tracked read was executed elsewhere than on this worker. Unless it was `noted` there, its
 * client must not cache it. */
void forward_settle_read(struct request *request, bool noted);

static inline struct request *request_of_link_request(const struct link_request *sent)
{
    return (struct request *)((uintptr_t)sent - offsetof(struct request, link_request));
}

#endif
