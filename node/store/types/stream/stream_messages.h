/*
 * Changes what the stream under a key remembers of its producers' messages (stream_producers.h).
 * Each change can be undone, is accounted for, and tells the keyspace when the next message
 * expires. To the keyspace, messages are fields that expire. The key must hold a stream, and the
 * caller holds the slot's lock.
 *
 * The messages that remain do not depend on the order in which they arrive. So a replica that has
 * only some pieces of a stream can apply these changes too.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_MESSAGES_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_MESSAGES_H

#include "node/store/types/stream/stream_producers.h"

/* Sets the limits. New limits forget all messages. 0 or TORC_ENOMEM (nothing changed). */
int keyspace_stream_set_limits(struct keyspace *keys, struct bytes key, uint64_t hash,
                               struct producer_limits limits) TORC_MUST_USE;
/* Remembers and counts a message, and forgets its producer's oldest if there are too many. `limits`
 * are for a stream that has none yet. 0 or TORC_ENOMEM (nothing changed). */
int keyspace_stream_remember(struct keyspace *keys, struct bytes key, uint64_t hash,
                             const struct sent_message *message,
                             struct producer_limits limits) TORC_MUST_USE;

/* For these two, the stream must have limits. */
/* Forgets the messages whose entries have ids up to `last`. */
void keyspace_stream_forget(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct stream_id last);
void keyspace_stream_count_duplicate(struct keyspace *keys, struct bytes key, uint64_t hash);

#endif
