#include "client/import/promotion.h"

#include "base/text.h"
#include "client/rules/reply.h"

#include <stdio.h>

/* ---- Redis Cluster ---- */

static bool has_flag(struct bytes flags, const char *flag)
{
    while (flags.size > 0) {
        if (bytes_equal_nocase(text_take_until(&flags, ','), flag)) {
            return true;
        }
    }
    return false;
}

/* A line of CLUSTER NODES begins with "id host:port@bus-port flag,flag ". */
static int check_cluster(struct link *link)
{
    redisReply *nodes = NULL;
    int result = link_call(link, &nodes, "CLUSTER NODES");
    struct bytes rest = result == TORC_OK ? reply_bytes(nodes) : BYTES_LITERAL("");
    while (rest.size > 0 && result == TORC_OK) {
        struct bytes line = text_take_line(&rest);
        (void)text_take_until(&line, ' ');
        struct bytes addresses = text_take_until(&line, ' ');
        const struct bytes address = text_take_until(&addresses, '@');
        const struct bytes flags = text_take_until(&line, ' ');
        if (has_flag(flags, "slave") && !has_flag(flags, "nofailover")) {
            result = job_fail(link->job, TORC_ESTALE,
                              "no switch: the source cluster could promote the replica %.*s, which "
                              "would take writes that Torc lacks. Send CONFIG SET "
                              "cluster-replica-no-failover yes to every replica, and wait until "
                              "CLUSTER NODES shows them as nofailover",
                              (int)address.size, address.data);
        }
    }
    torc_reply_free(nodes);
    return result;
}

/* ---- Sentinel ---- */

/* Finds the next line such as "slave0:ip=10.0.0.9,port=6379,..." in INFO. Skips replicas that
 * announce no port, as this program does: Sentinel cannot reach them. */
static bool next_replica(struct bytes *info, struct endpoint *out)
{
    while (info->size > 0) {
        struct bytes line = text_trim(text_take_line(info));
        const bool is_replica =
            bytes_begin_with(text_take_until(&line, '='), BYTES_LITERAL("slave"));
        const struct bytes host = text_take_until(&line, ',');
        (void)text_take_until(&line, '=');
        const struct bytes port = text_take_until(&line, ',');
        char text[ENDPOINT_TEXT_SIZE];
        (void)snprintf(text, sizeof(text), "%.*s:%.*s", (int)host.size, host.data, (int)port.size,
                       port.data);
        if (is_replica && endpoint_parse(out, bytes_of(text), NULL) == TORC_OK) {
            return true;
        }
    }
    return false;
}

/* Every sentinel subscribes to this channel at the servers that it monitors. If the server refuses
 * to tell, a sentinel is assumed. */
static int ask_for_sentinels(struct link *link, bool *may_have)
{
    redisReply *reply = NULL;
    link_put_words(link, "PUBSUB NUMSUB __sentinel__:hello", BYTES_LITERAL(""));
    const int result = link_next(link, &reply);
    *may_have = result != TORC_OK || reply->elements != 2 || reply->element[1]->integer > 0;
    torc_reply_free(reply);
    return result;
}

/* Sentinel never promotes a replica whose priority is 0. */
static int check_priority(struct source *source, const struct link *primary,
                          const struct endpoint *replica)
{
    /* A job of its own, so that a failure here becomes a part of the message below. */
    struct job asking = {0};
    struct link link;
    redisReply *info = NULL;
    int result = link_open(&link, &asking, replica, &source->credentials);
    result = result == TORC_OK ? link_call(&link, &info, "INFO replication") : result;
    if (result != TORC_OK) {
        result =
            job_fail(source->job, TORC_ESTALE,
                     "no switch: Sentinel may promote a replica of %s, and its "
                     "replica-priority cannot be read: %s. Stop that replica, or send SENTINEL "
                     "REMOVE to every sentinel; PUBSUB NUMSUB must be allowed to confirm that",
                     primary->name, asking.failure);
    } else if (!bytes_equal(link_info_field(info, "slave_priority"), BYTES_LITERAL("0"))) {
        result = job_fail(source->job, TORC_ESTALE,
                          "no switch: while %s is paused, Sentinel could promote its replica %s, "
                          "which would take writes that Torc lacks. Send CONFIG SET "
                          "replica-priority 0 to every replica first",
                          primary->name, link.name);
    }
    torc_reply_free(info);
    link_close(&link);
    return result;
}

int promotion_rule_out(struct source *source, size_t shard, const redisReply *info)
{
    struct link *link = &source->shards[shard].link;
    if (source->topology->kind != TOPOLOGY_SINGLE) {
        return check_cluster(link);
    }
    struct bytes rest = reply_bytes(info);
    struct endpoint replica;
    bool more = next_replica(&rest, &replica);
    int result = more ? ask_for_sentinels(link, &more) : TORC_OK;
    for (; more && result == TORC_OK; more = next_replica(&rest, &replica)) {
        result = check_priority(source, link, &replica);
    }
    return result;
}
