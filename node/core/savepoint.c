#include "node/core/savepoint.h"

#include "base/error.h"
#include "node/core/tenancy.h"
#include "node/store/keys/databases.h"

/* A call with `must_wait` writes nothing, and the slot's journal may be another transaction's. */
static bool needs_journal(const struct call *call)
{
    return call->keys != NULL && call->must_wait == NULL;
}

void savepoint_init(struct savepoint *savepoint, const struct call *call)
{
    savepoint->messages = worker_save_messages(call->worker);
    savepoint->covers_writes = false;
}

bool savepoint_begin_writes(struct savepoint *savepoint, const struct call *call)
{
    if (savepoint->covers_writes) {
        return true;
    }
    if (needs_journal(call) && keyspace_journal_begin(call->keys) != TORC_OK) {
        return false;
    }
    savepoint->covers_writes = true;
    savepoint->effects_size = call->effects == NULL ? 0 : buf_size(call->effects);
    savepoint->call = *call;
    return true;
}

static void end_writes(struct savepoint *savepoint, bool is_undone)
{
    const struct call *call = &savepoint->call;
    if (needs_journal(call)) {
        savepoint_end_journal(call->worker->node, call->keys, is_undone);
    }
    savepoint->covers_writes = false;
}

void savepoint_undo(struct savepoint *savepoint, struct call *call)
{
    worker_cut_messages(call->worker, savepoint->messages);
    if (!savepoint->covers_writes) {
        return;
    }
    end_writes(savepoint, true);
    *call = savepoint->call;
    if (call->effects != NULL) {
        call->effects->end = call->effects->start + savepoint->effects_size;
    }
    if (call->large != NULL) {
        call->large->effect = (struct bytes){NULL, 0};
        call->large->effect_at = 0;
    }
}

void savepoint_keep(struct savepoint *savepoint)
{
    if (savepoint->covers_writes) {
        end_writes(savepoint, false);
    }
}

void savepoint_end_journal(struct node *node, struct keyspace *keys, bool is_undone)
{
    if (is_undone) {
        keyspace_journal_undo(keys);
    } else {
        keyspace_journal_end(keys);
    }
    tenancy_end_journal(node, keyspace_slot(keys), is_undone);
}
