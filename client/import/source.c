#include "client/import/source.h"

#include "client/engine/clock.h"
#include "client/import/sentinel.h"
#include "client/rules/reply.h"
#include "ring/slot.h"

#include <stdlib.h>

static int read_slots(struct link *link, const struct endpoint *endpoint, struct topology **out)
{
    redisReply *reply = NULL;
    int result = link_call(link, &reply, "CLUSTER SLOTS");
    if (result == TORC_OK && topology_of_slots(out, reply, endpoint->host) != TORC_OK) {
        result = job_fail(link->job, TORC_EPROTOCOL, "%s knows no owners of slots", link->name);
    }
    torc_reply_free(reply);
    return result;
}

/* Opens the link, and reads INFO. The caller frees *info. A sentinel often has no password although
 * its master has one, so a sentinel that refuses the login but answers INFO is accepted. */
static int open_seed(struct source *source, const struct endpoint *seed, struct link *link,
                     redisReply **info)
{
    const int result = link_open(link, source->job, seed, &source->credentials);
    if (result != TORC_EREPLY) {
        return result == TORC_OK ? link_call(link, info, "INFO") : result;
    }
    if (link_call(link, info, "INFO") != TORC_OK || !sentinel_wrote_info(*info)) {
        return result;
    }
    source->job->failure[0] = '\0';
    return TORC_OK;
}

/* If *seed is a sentinel, replaces it with the address of the master. */
static int resolve_sentinel(struct source *source, const char *master_name, struct endpoint *seed,
                            bool *was_sentinel)
{
    struct link link;
    redisReply *info = NULL;
    int result = open_seed(source, seed, &link, &info);
    *was_sentinel = result == TORC_OK && sentinel_wrote_info(info);
    if (*was_sentinel) {
        result = sentinel_find_master(&link, master_name, seed);
    } else if (result == TORC_OK && master_name != NULL) {
        result =
            job_fail(source->job, TORC_EINVAL, "--source-master: %s is not a sentinel", link.name);
    }
    torc_reply_free(info);
    link_close(&link);
    return result;
}

static bool info_says(const redisReply *info, const char *field, const char *value)
{
    return bytes_equal(link_info_field(info, field), bytes_of(value));
}

/* Fails for a server that would pass for a source with few or no keys, but does not hold the
 * source's data. */
static int check_server(const struct source *source, struct link *link, const redisReply *info)
{
    if (info_says(info, "cluster_id", source->target_id)) {
        return job_fail(link->job, TORC_ESTALE,
                        "%s is a node of this cluster; the source must be another server",
                        link->name);
    }
    const char *problem = NULL;
    if (sentinel_wrote_info(info)) {
        problem = "is a sentinel, and has no keys";
    } else if (!info_says(info, "torc_version", "") && info_says(info, "cluster_id", "")) {
        problem = "is a Torc node that has not joined a cluster";
    } else if (info_says(info, "loading", "1") || info_says(info, "async_loading", "1")) {
        problem = "is still loading its keys; try again later";
    } else if (info_says(info, "master_sync_in_progress", "1") ||
               info_says(info, "master_link_down_since_seconds", "-1")) {
        problem = "is a replica that has not received its primary's keys; use the primary";
    }
    return problem == NULL ? TORC_OK
                           : job_fail(link->job, TORC_ENOTFOUND, "%s %s", link->name, problem);
}

static int discover(struct source *source, const struct endpoint *seed, bool must_be_primary)
{
    struct link link;
    redisReply *info = NULL;
    redisReply *expiry = NULL;
    int result = link_open(&link, source->job, seed, &source->credentials);
    result = result == TORC_OK ? link_call(&link, &info, "INFO") : result;
    result = result == TORC_OK ? check_server(source, &link, info) : result;
    if (result == TORC_OK && must_be_primary && !info_says(info, "role", "master")) {
        result = job_fail(source->job, TORC_ESTALE,
                          "the sentinel names %s as its master, but that server is a replica; try "
                          "again after the failover",
                          link.name);
    }
    if (result == TORC_OK) {
        link_put_words(&link, "PEXPIRETIME ?", BYTES_LITERAL("key"));
        result = link_next(&link, &expiry);
    }
    if (result == TORC_OK) {
        source->is_torc = !info_says(info, "torc_version", "");
        source->has_expiry_times = !reply_is_error(expiry, "ERR unknown command");
        if (info_says(info, "cluster_enabled", "1")) {
            result = read_slots(&link, seed, &source->topology);
        } else if (topology_of_single(&source->topology, seed) != TORC_OK) {
            result = job_fail_memory(source->job);
        }
    }
    torc_reply_free(expiry);
    torc_reply_free(info);
    link_close(&link);
    return result;
}

/* NULL if the slot has no owner. */
static const struct endpoint *primary_of(const struct topology *topology, uint16_t slot)
{
    const struct topology_set *owners = topology_owners(topology, slot);
    return owners == NULL ? NULL : &topology->nodes[owners->nodes[0]].direct;
}

static int list_shards(struct source *source)
{
    int result = TORC_OK;
    source->shards = calloc(source->topology->node_count, sizeof(*source->shards));
    if (source->shards == NULL) {
        return job_fail_memory(source->job);
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT && result == TORC_OK; slot++) {
        const struct endpoint *primary = primary_of(source->topology, slot);
        size_t i = 0;
        while (i < source->count && source->shards[i].endpoint != primary) {
            i++;
        }
        if (primary == NULL) {
            result =
                job_fail(source->job, TORC_ECONNECT, "slot %u of the source has no owner", slot);
        } else if (i == source->count) {
            source->shards[source->count++].endpoint = primary;
        }
    }
    return result;
}

static int open_shards(struct source *source)
{
    int result = TORC_OK;
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        struct link *link = &source->shards[i].link;
        redisReply *info = NULL;
        result = source_reopen(source, i, link);
        result = result == TORC_OK ? link_call(link, &info, "INFO") : result;
        result = result == TORC_OK ? check_server(source, link, info) : result;
        if (result == TORC_OK && info_says(info, "master_link_status", "down")) {
            source->is_cut_off = true;
        }
        torc_reply_free(info);
    }
    return result == TORC_OK ? source_check_unchanged(source) : result;
}

int source_open(struct source *source, struct job *job, const struct source_options *options)
{
    static const char of_url[] = "seeds: ";
    char error[SECURITY_ERROR_SIZE];
    struct endpoint seed;
    bool was_sentinel = false;
    source->job = job;
    node_id_format(options->target_id, source->target_id);
    int result =
        credentials_init(&source->credentials, &(struct torc_options){.seeds = options->url},
                         options->security, NULL, error);
    if (result != TORC_OK) {
        const bool skip = strncmp(error, of_url, strlen(of_url)) == 0;
        return job_fail(job, result, "the source: %s", skip ? error + strlen(of_url) : error);
    }
    if (strchr(source->credentials.seeds, ',') != NULL ||
        endpoint_parse(&seed, bytes_of(source->credentials.seeds), NULL) != TORC_OK) {
        return job_fail(job, TORC_EINVAL,
                        "the source is one URL: redis[s]://[USER:PASSWORD@]HOST[:PORT]");
    }
    result = resolve_sentinel(source, options->master_name, &seed, &was_sentinel);
    result = result == TORC_OK ? discover(source, &seed, was_sentinel) : result;
    result = result == TORC_OK ? list_shards(source) : result;
    return result == TORC_OK ? open_shards(source) : result;
}

void source_close(struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        link_close(&source->shards[i].link);
    }
    free(source->shards);
    topology_destroy(source->topology);
    credentials_deinit(&source->credentials);
}

int source_reopen(struct source *source, size_t shard, struct link *link)
{
    link_close(link);
    return link_open(link, source->job, source->shards[shard].endpoint, &source->credentials);
}

bool source_reconnect_if_broken(struct source *source, size_t shard, struct link *link,
                                uint64_t since_ms, int *error)
{
    bool is_open = false;
    while (link_is_broken(*error) && clock_now_ms() < since_ms + LINK_RETRY_MS) {
        source->job->failure[0] = '\0';
        (void)poll(NULL, 0, LINK_POLL_MS);
        *error = job_check(source->job);
        *error = *error == TORC_OK ? source_reopen(source, shard, link) : *error;
        is_open = *error == TORC_OK;
    }
    return is_open;
}

enum share source_share(const struct source *source, size_t shard)
{
    return source->count == 1 ? SHARE_ALL : shard == 0 ? SHARE_FIRST_SHARD : SHARE_OTHER_SHARD;
}

bool source_shard_has(const struct source *source, size_t shard, struct bytes key)
{
    return primary_of(source->topology, slot_of_key(key)) == source->shards[shard].endpoint;
}

/* Only the two nodes involved know that a slot is migrating, so every shard is asked. CLUSTER NODES
 * shows a migration as "[7->-id]" or "[7-<-id]". */
static int check_shard(struct source *source, struct shard *shard)
{
    struct topology *now = NULL;
    redisReply *nodes = NULL;
    int result = link_call(&shard->link, &nodes, "CLUSTER NODES");
    result = result == TORC_OK ? read_slots(&shard->link, shard->endpoint, &now) : result;
    bool same = result != TORC_OK || nodes->type != REDIS_REPLY_STRING ||
                (strstr(nodes->str, "->-") == NULL && strstr(nodes->str, "-<-") == NULL);
    for (uint16_t slot = 0; slot < SLOT_COUNT && result == TORC_OK && same; slot++) {
        const struct endpoint *primary = primary_of(now, slot);
        if (primary_of(source->topology, slot) == shard->endpoint) {
            same = primary != NULL && endpoint_compare(primary, shard->endpoint) == 0;
        }
    }
    topology_destroy(now);
    torc_reply_free(nodes);
    return same ? result
                : job_fail(source->job, TORC_ESTALE,
                           "the source moves slots or has failed over, at %s; begin again when it "
                           "is stable",
                           shard->link.name);
}

int source_check_unchanged(struct source *source)
{
    int result = TORC_OK;
    const size_t count = source->topology->kind == TOPOLOGY_SINGLE ? 0 : source->count;
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        const uint64_t begun_ms = clock_now_ms();
        do {
            result = check_shard(source, &source->shards[i]);
        } while (source_reconnect_if_broken(source, i, &source->shards[i].link, begun_ms, &result));
    }
    return result;
}

const char *source_expiry_words(const struct source *source)
{
    return source->has_expiry_times ? "PEXPIRETIME ?" : "PTTL ?";
}

uint64_t source_read_expiry(const struct source *source, const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_INTEGER || reply->integer < 0) {
        return 0;
    }
    return (uint64_t)reply->integer + (source->has_expiry_times ? 0 : job_unix_ms());
}
