/*
 * What the proof asks of votes and leases. A breach leads to two views or two primaries only after
 * several further faults at the right moments, which few runs have. So it fails the run at once.
 */
#include "base/codec.h"
#include "base/error.h"
#include "ring/membership/voters.h"
#include "ring/quorum/lease.h"
#include "ring/quorum/quorum_message.h"
#include "tests/sim/cluster_node.h"

/* What the node would remember if it crashed now. */
struct stored_votes {
    uint64_t instance;
    struct ballot promised, accepted;
};

static struct ballot read_ballot(struct reader *reader)
{
    struct ballot ballot = {.number = read_u64(reader)};
    read_raw(reader, ballot.node.bytes, NODE_ID_SIZE);
    return ballot;
}

static struct stored_votes read_votes(const struct sim_node *node)
{
    struct stored_votes votes = {0};
    struct reader reader;
    if (buf_size(&node->disk.durable) > 0) {
        reader_init(&reader, buf_bytes(&node->disk.durable));
        (void)read_u8(&reader);
        votes.instance = read_u64(&reader);
        votes.promised = read_ballot(&reader);
        votes.accepted = read_ballot(&reader);
    }
    return votes;
}

/* NULL if the disk backs the message. */
static const char *find_breach(const struct stored_votes *votes,
                               const struct agreement_message *message)
{
    const struct ballot *stored =
        message->kind == AGREEMENT_ACCEPTED ? &votes->accepted : &votes->promised;
    const bool is_stored =
        votes->instance > message->instance ||
        (votes->instance == message->instance && ballot_compare(stored, &message->ballot) >= 0);
    if (is_stored || message->kind == AGREEMENT_PREPARE || message->kind == AGREEMENT_REFUSED) {
        return NULL;
    }
    return message->kind == AGREEMENT_ACCEPT ? "a ballot that it would use again after a restart"
                                             : "a vote that is not on its disk";
}

void check_vote(struct cluster *cluster, const struct sim_node *node, struct bytes message)
{
    const struct view *view = quorum_view(node->quorum);
    struct quorum_wire wire;
    if (quorum_wire_decode(&wire, message, view) != TORC_OK) {
        return;
    }
    const struct stored_votes votes = read_votes(node);
    const char *breach =
        wire.kind == QUORUM_AGREEMENT ? find_breach(&votes, &wire.agreement) : NULL;
    if (breach != NULL) {
        cluster_fail(cluster, "votes: with %zu voters, node %u sends %s", view->voter_count,
                     node->index, breach);
    }
    quorum_wire_deinit(&wire);
}

/* True if the node must get no lease from its own voters once `next` is decided. */
static bool ends_leases(const struct sim_node *node, const struct view *before,
                        const struct view *next)
{
    const int index = view_find(before, &node->id);
    return !voters_are_same(before, next) ||
           (index >= 0 && before->nodes[index].incarnation == node->incarnation &&
            lease_is_taken(&before->nodes[index], next));
}

void check_lease(struct cluster *cluster, const struct sim_node *node)
{
    const struct view *own = quorum_view(node->quorum);
    const uint64_t length_ms = (uint64_t)own->lease_ms * LEASE_HOLDER_PERMILLE / 1000;
    for (uint64_t epoch = own->epoch + 1; epoch <= cluster->newest_epoch; epoch++) {
        const struct view *before = cluster->views[epoch - 1];
        const struct view *next = cluster->views[epoch];
        if (before == NULL || next == NULL || !ends_leases(node, before, next)) {
            continue;
        }
        const uint64_t decided_ms = sim_clock_ms(node, cluster->decided_us[epoch]);
        if (quorum_lease_until_ms(node->quorum) > decided_ms + length_ms) {
            cluster_fail(cluster,
                         "leases: with %zu voters, node %u gets a lease under epoch %llu after "
                         "epoch %llu has ended that",
                         own->voter_count, node->index, (unsigned long long)own->epoch,
                         (unsigned long long)epoch);
        }
        return;
    }
}
