/*
 * Room for large requests while they arrive. With --memory, a request of a megabyte and more is
 * read only as fast as eviction and compaction make room for it, so that the process stays within
 * its limit. All such requests share a part of --memory: those that do not fit wait for others.
 */
#ifndef TORC_NODE_MEMORY_INTAKE_H
#define TORC_NODE_MEMORY_INTAKE_H

#include "base/attributes.h"
#include "node/core/intake_share.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

#define INTAKE_SIZE_MIN (1024u * 1024) /* smaller requests need not ask */
#define INTAKE_STEP (1024u * 1024)

/* The error for a request that is refused. */
#define INTAKE_ERROR                                                                               \
    "OOM command not allowed when used memory > 'maxmemory': there is no room for a request of "   \
    "this size"

enum intake_answer {
    INTAKE_READ,   /* read the next INTAKE_STEP bytes */
    INTAKE_WAIT,   /* ask again at the next tick */
    INTAKE_REFUSE, /* there is no room for the request, and there will be none */
};

/* Asks whether more may be read of a request that has `size` bytes. This worker; no slot lock may
 * be held. */
enum intake_answer intake_ask(struct worker *worker, struct intake_share *share,
                              enum intake_source source, uint64_t size) TORC_MUST_USE;
/* The same for a request behind which others on the connection wait. It is not refused: false = ask
 * again at the next tick. */
bool intake_ask_for_peer(struct worker *worker, struct intake_share *share,
                         uint64_t size) TORC_MUST_USE;
/* The same for an effect. */
bool intake_ask_for_effect(struct worker *worker, struct intake_share *share,
                           uint64_t size) TORC_MUST_USE;
/* Notes that `size` more bytes of it were read. */
void intake_note(struct node *node, struct intake_share *share, size_t size);
/* Makes a share for a request that is in memory already, unless it has one. */
void intake_adopt(struct node *node, struct intake_share *share, uint64_t size);
/* Takes the part of one request out of a share for several. */
struct intake_share intake_part(struct intake_share *share, uint64_t size);
/* The request's bytes are freed. */
void intake_end(struct node *node, struct intake_share *share);
/* Makes room for requests that wait for it. Call it at each tick of a worker. */
void intake_tick(struct worker *worker, uint64_t now_ms);
/* True while a request waits for room. Any thread. */
bool intake_waits(const struct node *node);

#endif
