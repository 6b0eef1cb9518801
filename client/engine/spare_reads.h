/*
 * Keeps a call that waits at a node from holding up other reads. A connection's replies come in
 * order, so a write that waits for a frozen replica delays all calls behind it. So does a read of
 * the key that it writes.
 *
 * A connection is *stuck* if its first call is overdue, and little else has arrived meanwhile. The
 * reads behind that call then move to one of a few *spare* connections to the same port. A spare is
 * opened only for that, and is used only once the node has answered its greeting. A read that was
 * sent leaves a placeholder behind, which takes its first reply.
 *
 * A connection that answers one slow read after another is not stuck. A busy node serves its
 * connections in turn, so reads on spares would starve those that have stayed.
 *
 *      order       A thread's reads of a slot move together, and only if it has nothing else
 *                  unanswered there. They leave slot_order.h for good, and read_order.h holds the
 *                  thread's later calls of that slot back until they are answered.
 *      repeats     A read that moves after it was sent is a *repeat*: the node executes it twice.
 *                  No read is repeated more than once, and rules/repeat_budget.h bounds the slow
 *                  repeats. A read that moves before it was sent costs nothing.
 *      suspects    Reads of a key that this handle is writing will probably wait too. They share
 *                  the first spare, and leave the others free.
 *
 * A spare may get stuck too, and the reads behind its first call then move on. It is never closed
 * while a call waits for it, because the node would go on executing that call. When spares or
 * budget are used up, reads wait where they are.
 *
 * Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_SPARE_READS_H
#define TORC_CLIENT_ENGINE_SPARE_READS_H

#include "client/engine/connection.h"

/* Zeroed = nothing is known. */
struct spare_reads {
    uint64_t round_trip_ms; /* of some connection, for those that have had no reply yet */
    uint64_t shortest_ms;   /* round trip of any connection */
};

/* A read is about to be queued on the connection, or waits for its slot if that is NULL. */
void spare_reads_watch(struct torc *handle, const struct connection *connection, uint64_t now_ms);
/* Bytes have arrived, with so many whole replies, which are not handled yet. */
void spare_reads_note_arrival(struct torc *handle, struct connection *connection,
                              size_t reply_count);
/* The node has answered the greeting of a spare. */
void spare_reads_note_greeting(struct torc *handle, struct connection *spare);
/* Moves new reads away before they are sent. For a connection that has `was_stuck`. */
void spare_reads_divert(struct torc *handle, struct connection *connection);
/* Timers: finds stuck connections, moves their reads, and closes unused spares. */
void spare_reads_run(struct torc *handle, uint64_t now_ms);

#endif
