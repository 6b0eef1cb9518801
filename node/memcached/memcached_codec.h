/*
 * The memcached port: a codec (os/transport.h) that translates memcached's text, meta and binary
 * protocols into the node's own commands, and the node's replies back. Behind the codec the
 * connection is an ordinary client. So routing, order, retries, logins, back-pressure and --memory
 * work as on the client port. Pure; one thread at a time.
 *
 *      socket ─► [TLS] ─► text_request.c, meta_request.c, binary_request.c ─► RESP ─► connection
 *                                    │ how to answer: pending.h
 *                                    ▼
 *      socket ◄─ [TLS] ◄─ text_reply.c, binary_reply.c ◄──────────────────── RESP ◄─ connection
 *
 * Values stream through in both directions, so the codec never holds a large one. Sources:
 * memcached's doc/protocol.txt and doc/protocol-binary.txt.
 */
#ifndef TORC_NODE_MEMCACHED_MEMCACHED_CODEC_H
#define TORC_NODE_MEMCACHED_MEMCACHED_CODEC_H

#include "base/limits.h"
#include "node/os/transport.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define MEMCACHED_VERSION "1.6.40" /* whose protocol this is; clients choose features by it */
#define MEMCACHED_KEY_SIZE_MAX 250
#define MEMCACHED_VALUE_SIZE_MAX REQUEST_BULK_SIZE_MAX

/* `anonymous` is true while the client has yet to log in. `counters` is an array for enum
 * memcached_counter. Both are borrowed until the codec is destroyed. NULL without memory. */
struct transport_codec *memcached_codec_create(const bool *anonymous, _Atomic uint64_t *counters,
                                               bool is_tls);
/* For a connection that another thread takes over. */
void memcached_codec_set_counters(struct transport_codec *codec, _Atomic uint64_t *counters);
/* True if a command that is not answered yet is a write with noreply, or a quiet one. */
bool memcached_codec_has_quiet_write(const struct transport_codec *codec);

#endif
