#include "replication/copy_disk.h"

#include "base/error.h"
#include "replication/copy_internal.h"

#include <assert.h>
#include <stdlib.h>

/* ---- writing ---- */

static void add(const struct copy *copy, const struct copy_host *host, const struct op *op,
                const struct effects *made_here)
{
    const uint64_t position = host->disk_add(host->context, op, false);
    if (copy->disk != NULL) {
        copy_note_unfinished(host, copy->disk, made_here);
        copy->disk->position = position;
    }
}

void copy_log_effect(const struct copy *copy, const struct copy_host *host, const struct op *op,
                     const struct effects *made_here)
{
    if (copy->is_loading) {
        return;
    }
    struct op placed = *op;
    placed.slot = copy->index;
    add(copy, host, &placed, made_here);
    if (TORC_UNLIKELY(copy->checkpoint != NULL) && made_here != NULL) {
        copy_send_changed(host, copy, copy->checkpoint, made_here);
    }
}

void copy_log_applied(const struct copy *copy, const struct copy_host *host, struct bytes effects)
{
    struct effects applied = {.text = effects};
    if (effects.size > 0) {
        host->find_keys(host->context, &applied);
        copy_send_changed(host, copy, copy->checkpoint, &applied);
    }
}

void copy_log(const struct copy *copy, const struct copy_host *host, struct op op,
              bool is_checkpoint)
{
    if (!copy->is_logged || copy->is_loading) {
        return;
    }
    op.slot = copy->index;
    op.view_epoch = copy_count(copy, host);
    if (is_checkpoint) {
        (void)host->disk_add(host->context, &op, true); /* no reply waits for a checkpoint */
    } else {
        add(copy, host, &op, NULL);
    }
}

void copy_log_position(const struct copy *copy, const struct copy_host *host, uint8_t flags)
{
    copy_log(copy, host,
             (struct op){.kind = OP_REFILL_END,
                         .flags = flags,
                         .epoch = copy->effect_epoch,
                         .sequence = copy->sequence},
             false);
}

void copy_log_gone(struct copy *copy, const struct copy_host *host)
{
    copy_end_checkpoint(copy);
    /* Files that were not loaded, or loaded and not served, may still be needed as they are. */
    if (copy->complete && copy->restored_epoch == 0) {
        copy_log(copy, host, (struct op){.kind = OP_STORED_GONE}, false);
    }
}

void copy_end_checkpoint(struct copy *copy)
{
    if (copy->checkpoint != NULL) {
        copy_free_refill(copy->checkpoint);
        free(copy->checkpoint);
        copy->checkpoint = NULL;
    }
}

bool copy_checkpoint(struct copy *copy, const struct copy_host *host, size_t budget)
{
    assert(copy_can_checkpoint(copy));
    if (copy->checkpoint == NULL) {
        copy->checkpoint = calloc(1, sizeof(*copy->checkpoint));
        if (copy->checkpoint == NULL) {
            return false;
        }
        copy_begin_refill(host, copy, copy->checkpoint);
    }
    copy_refill(host, copy, copy->checkpoint, budget);
    if (copy->checkpoint->stage == MEMBER_REFILLING) {
        return false;
    }
    copy_end_checkpoint(copy);
    return true;
}

void copy_stop_for_good(struct copy *copy, const struct copy_host *host)
{
    copy_drop_locks(copy, host);
    copy_stop_receiving(copy, host);
    copy_end_load(copy, host, false);
}

/* ---- loading ---- */

bool copy_begin_load(struct copy *copy, const struct copy_host *host)
{
    if (copy->attached && copy->source == copy->primary) {
        return false;
    }
    copy_forget_data(copy, host);
    copy->is_loading = true;
    copy->restored_epoch = copy->epoch;
    return true;
}

bool copy_load(struct copy *copy, const struct copy_host *host, const struct op *op)
{
    assert(copy->is_loading);
    enum copy_verdict verdict = COPY_APPLIED;
    if (op->kind == OP_EFFECT) {
        verdict = copy_receive_effect(copy, host, op);
    } else if (op->kind == OP_REFILL_BEGIN) {
        host->incoming_begin(host->context, copy->index);
    } else if (op->kind != OP_REFILL_END) {
        verdict = copy_receive_contents(copy, host, op);
    } else if ((op->flags & OP_FLAG_KEEP) == 0) {
        copy_take_incoming(copy, host, op);
    } else {
        copy->effect_epoch = op->epoch;
        copy->sequence = op->sequence;
    }
    return verdict == COPY_APPLIED;
}

void copy_restart_load(struct copy *copy, const struct copy_host *host)
{
    assert(copy->is_loading);
    const uint64_t restored_epoch = copy->restored_epoch;
    copy_forget_data(copy, host);
    copy->is_loading = true;
    copy->restored_epoch = restored_epoch;
}

void copy_note_thinned(struct copy *copy, struct thinning thinning)
{
    assert(copy->is_loading);
    assert(!copy->has_history);
    copy->effect_epoch = thinning_note(copy->effect_epoch, thinning);
}

void copy_end_load(struct copy *copy, const struct copy_host *host, bool is_whole)
{
    if (copy->is_loading && is_whole) {
        copy->is_loading = false;
        copy->is_from_files = true;
        copy->complete = true;
    } else if (copy->is_loading) {
        copy_forget_data(copy, host);
    }
}

void copy_offer_memory(struct copy *copy)
{
    copy->restored_epoch = copy->complete ? copy->epoch : 0;
    copy->is_from_files = false;
}

/* ---- views ---- */

/* A loaded copy becomes an ordinary copy once the slot has been served. It is dropped if a view has
 * decided on a recovery since the loading. */
static void judge_restored(struct copy *copy, const struct copy_host *host, const struct view *view)
{
    if (view_slot_last_up(view, copy->index) >= copy->restored_epoch) {
        copy_end_load(copy, host, false);
        copy->restored_epoch = 0;
    } else if (view->persistence.recovery.epoch > copy->restored_epoch) {
        copy_forget_data(copy, host);
        copy_free_members(copy);
        copy->role = COPY_NONE; /* so that a primary asks again */
        copy->stage = COPY_IDLE;
    } else if (!copy->complete &&
               !copy->is_loading) { /* the copy was dropped to make room for a refill */
        copy_stop_receiving(copy, host);
        copy->restored_epoch = 0;
    }
}

int copy_install_disk(struct copy *copy, const struct copy_host *host, const struct view *view)
{
    const bool is_awaited = view->persistence.mode == PERSIST_ALWAYS;
    if (is_awaited && copy->disk == NULL) {
        copy->disk = malloc(sizeof(*copy->disk));
        if (copy->disk == NULL) {
            return TORC_ENOMEM;
        }
        *copy->disk = (struct copy_member){
            .stream = host->disk_stream, .peer = COPY_PEER_NONE, .stage = MEMBER_ATTACHED};
    } else if (!is_awaited) {
        free(copy->disk);
        copy->disk = NULL;
    }
    copy->is_logged = persistence_is_on(&view->persistence);
    if (!copy->is_logged) {
        copy_end_checkpoint(copy);
    }
    if (copy->restored_epoch != 0) {
        judge_restored(copy, host, view);
    }
    return TORC_OK;
}
