/*
 * Sends one replication stream to its replica. It connects, resumes at the replica's position,
 * sends, takes the acknowledgements, and wakes the workers that wait for them. There is one for
 * each worker and peer. One thread: the worker.
 */
#ifndef TORC_NODE_REPLICAS_STREAM_SENDER_H
#define TORC_NODE_REPLICAS_STREAM_SENDER_H

#include <stdint.h>

struct peer;
struct stream_sender;
struct worker;

/* NULL without memory. */
struct stream_sender *stream_sender_create(struct worker *worker, struct peer *peer);
void stream_sender_destroy(struct stream_sender *sender);
/* Connects if there is a stream, and sends its new operations, unless they may all be delayed. */
void stream_sender_poll(struct stream_sender *sender, uint64_t now_ms);

#endif
