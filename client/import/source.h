/*
 * A running Redis or Valkey that is copied or compared: one server, or the primaries of a cluster.
 * They are found from the address of any one server, or of a sentinel. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_SOURCE_H
#define TORC_CLIENT_IMPORT_SOURCE_H

#include "client/import/link.h"
#include "client/import/replay.h"
#include "client/rules/topology.h"

struct shard {
    const struct endpoint *endpoint;
    struct link link;
};

/* Zeroed = closed. */
struct source {
    struct job *job;
    struct credentials credentials;
    struct topology *topology; /* as it was at source_open */
    struct shard *shards;
    size_t count;
    bool has_expiry_times; /* PEXPIRETIME, from Redis 7 on */
    bool is_cut_off;       /* a replica that has lost its primary, so its keys may be old */
    bool is_torc;
    char target_id[NODE_ID_TEXT_SIZE];
};

/* All is borrowed until source_open returns. */
struct source_options {
    const char *url;
    const struct torc_security *security;
    const char *master_name;         /* selects among a sentinel's masters; may be NULL */
    const struct node_id *target_id; /* of the cluster that is imported into */
};

/* TORC_EINVAL: the URL or the options are wrong. TORC_ENOTFOUND: a server does not have its keys,
 * for example while it loads. TORC_ESTALE: a server belongs to the target, or
 * source_check_unchanged fails. Call source_close in any case. */
int source_open(struct source *source, struct job *job,
                const struct source_options *options) TORC_MUST_USE;
void source_close(struct source *source);

/* Closes the link, and connects it to the shard again. */
int source_reopen(struct source *source, size_t shard, struct link *link) TORC_MUST_USE;
/* Call this with the result of a request on `link`. If *error says that the link broke, reconnects
 * until LINK_RETRY_MS after `since_ms`. True if that succeeded, and the caller should repeat its
 * requests. */
bool source_reconnect_if_broken(struct source *source, size_t shard, struct link *link,
                                uint64_t since_ms, int *error) TORC_MUST_USE;

enum share source_share(const struct source *source, size_t shard);
bool source_shard_has(const struct source *source, size_t shard, struct bytes key);
/* Fails if a source cluster is migrating slots, or its primaries have changed since source_open. */
int source_check_unchanged(struct source *source) TORC_MUST_USE;

/* The request for a key's expiry, as words for link_put_words. */
const char *source_expiry_words(const struct source *source);
/* Converts the reply to source_expiry_words into a Unix time in milliseconds; 0 = no expiry, or no
 * such key. */
uint64_t source_read_expiry(const struct source *source, const redisReply *reply);

#endif
