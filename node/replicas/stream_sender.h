/*
 * Sends replication streams to their replicas. A stream's sender connects, resumes at the replica's
 * position, sends, takes the acknowledgements, and wakes the workers that wait for them.
 *
 * Stream k is sent by worker k % senders (core/balance.h), so that many streams share the packets
 * of one trunk. When that number changes, the stream moves:
 *
 *      send up to the end of an operation ─► all of that is acknowledged ─► close
 *                                         ─► the other worker connects and resumes
 *
 * So nothing is in flight on two connections, and nothing is sent twice. One thread: the worker.
 */
#ifndef TORC_NODE_REPLICAS_STREAM_SENDER_H
#define TORC_NODE_REPLICAS_STREAM_SENDER_H

#include <stdint.h>

struct worker;

/* Sends the streams in worker->dirty_streams. */
void stream_senders_send(struct worker *worker);
/* Connects new streams, forgets closed ones, and sends what is lazy and has waited long enough. */
void stream_senders_tick(struct worker *worker, uint64_t now_ms);
/* Frees the empty buffers of the streams that the worker sends. */
void stream_senders_trim(struct worker *worker);
void stream_senders_destroy(struct worker *worker);

#endif
