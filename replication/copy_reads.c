#include "replication/copy_reads.h"

#include "replication/copy_internal.h"

#include <assert.h>
#include <stdlib.h>

/* ---- primary ---- */

void copy_share_reads(struct copy *copy, const struct copy_host *host)
{
    copy_step_formers(copy, host);
    if (copy->lets_read && copy->hold == NULL && copy->former_count == 0) {
        copy->reads = READS_ANYWHERE;
    }
}

bool copy_may_allow_reads(struct copy *copy, uint16_t peer)
{
    const struct copy_member *member = copy_find_member(copy, peer);
    return member != NULL && !member->was_allowed && copy_leads(copy) &&
           copy_may_let_read(copy, member);
}

void copy_allow_reads(struct copy *copy, const struct copy_host *host, uint16_t peer)
{
    assert(copy_may_allow_reads(copy, peer));
    for (size_t i = 0; i < copy->member_count; i++) {
        const struct copy_member *other = &copy->members[i];
        if (other->stage == MEMBER_ATTACHED && !host->break_read_uncommitted &&
            host->stream_acks(host->context, other->stream, other->position, other->position) !=
                MEMBER_ACKS_DONE) {
            return; /* pending or skipped */
        }
    }
    struct copy_member *member = copy_find_member(copy, peer);
    struct copy_member unawaited = *member;
    copy_append(host, copy, &unawaited,
                (struct op){.kind = OP_READS,
                            .flags = OP_FLAG_READABLE,
                            .epoch = copy->effect_epoch,
                            .sequence = copy->sequence});
    member->was_allowed = true;
}

void copy_end_reads(struct copy *copy, const struct copy_host *host, struct copy_member *member)
{
    /* An ended stream needs no message: the view that ended it came after the node's lease had
     * expired. */
    if (!member->owner || member->stream == NULL || copy->reads != READS_ANYWHERE ||
        host->stream_ended(host->context, member->stream) || host->break_forget_former) {
        return;
    }
    assert(copy->former_count < UINT8_MAX);
    struct former_owner *formers =
        realloc(copy->formers, (copy->former_count + 1u) * sizeof(*formers));
    if (formers == NULL) {
        abort(); /* the replica would miss writes, and go on serving reads */
    }
    struct copy_member former = *member;
    copy_append(host, copy, &former, (struct op){.kind = OP_READS});
    formers[copy->former_count++] = (struct former_owner){former.stream, former.position};
    copy->formers = formers;
}

bool copy_recall_reads(struct copy *copy, const struct copy_host *host)
{
    for (size_t i = 0; i < copy->member_count; i++) {
        copy_end_reads(copy, host, &copy->members[i]);
        copy->members[i].was_allowed = false;
    }
    copy_step_formers(copy, host);
    copy->reads = copy->former_count > 0 ? READS_ENDING : READS_HERE;
    return copy->reads == READS_HERE;
}

void copy_free_formers(struct copy *copy)
{
    free(copy->formers);
    copy->formers = NULL;
    copy->former_count = 0;
}

void copy_step_formers(struct copy *copy, const struct copy_host *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < copy->former_count; i++) {
        const struct former_owner former = copy->formers[i];
        if (host->stream_acked(former.stream) < former.position &&
            !host->stream_ended(host->context, former.stream)) {
            copy->formers[kept++] = former;
        }
    }
    copy->former_count = (uint8_t)kept;
    if (kept == 0) {
        copy_free_formers(copy);
    }
}

/* ---- follower ---- */

void copy_receive_reads(struct copy *copy, const struct op *op, uint16_t sender,
                        uint64_t generation)
{
    if (copy->source == sender) {
        copy->readable = copy->generation == generation && op->sequence == copy->sequence &&
                         op->epoch == copy->effect_epoch && copy_is_allowed_by(copy, op);
    }
}
