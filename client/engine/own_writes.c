#include "client/engine/own_writes.h"

#include "base/error.h"
#include "client/engine/handle.h"

/* `key` NULL stands for all keys. */
typedef void key_visitor(struct torc *handle, const struct bytes *key);

static void visit_command(struct torc *handle, const struct bytes *argv, size_t argc,
                          key_visitor *visit)
{
    if (bytes_equal_nocase(argv[0], "flushall") || bytes_equal_nocase(argv[0], "flushdb") ||
        bytes_equal_nocase(argv[0], "swapdb")) {
        visit(handle, NULL);
        return;
    }
    const struct command_keys *row = command_table_find(&handle->table, argv, argc);
    if (row == NULL || row->has_hidden_keys) {
        for (size_t i = 1; i < argc; i++) { /* any argument may be a key */
            visit(handle, &argv[i]);
        }
        return;
    }
    for (size_t i = 0; i < row->spec_count && !row->readonly; i++) {
        const struct key_range range = key_spec_find(&row->specs[i], argv, argc);
        for (size_t at = range.first; at < range.end; at += range.step) {
            visit(handle, &argv[at]);
        }
    }
}

/* Visits the keys that the call may write. A transaction has several commands. */
static void visit_call(struct torc *handle, const struct call *call, key_visitor *visit)
{
    if (call->target != NULL || call->is_watch) {
        return;
    }
    for (struct bytes rest = {call->request, call->size}; rest.size > 0;) {
        if (request_take(&handle->scratch, &rest) != TORC_OK) {
            visit(handle, NULL);
            return;
        }
        visit_command(handle, handle->scratch.items, handle->scratch.count, visit);
    }
}

void own_writes_watch(struct torc *handle, struct loading_key *loading)
{
    loading->next = handle->loading_keys;
    handle->loading_keys = loading;
}

void own_writes_unwatch(struct torc *handle, struct loading_key *loading)
{
    for (struct loading_key **link = &handle->loading_keys; *link != NULL; link = &(*link)->next) {
        if (*link == loading) {
            *link = loading->next;
            return;
        }
    }
}

static void outdate_loads(struct torc *handle, const struct bytes *key)
{
    for (struct loading_key *at = handle->loading_keys; at != NULL; at = at->next) {
        if (key == NULL || bytes_equal(at->key, *key)) {
            atomic_store(&at->was_written, true);
        }
    }
}

void own_writes_submitted(struct torc *handle, const struct call *call)
{
    /* The optional calls are those of the loads themselves. */
    if (handle->loading_keys != NULL && !call->optional) {
        visit_call(handle, call, outdate_loads);
    }
}

static void forget(struct torc *handle, const struct bytes *key)
{
    if (handle->near_cache != NULL) {
        near_cache_forget(handle->near_cache, key);
    }
    if (key == NULL) {
        absent_keys_deinit(&handle->absent_keys);
    } else {
        absent_keys_forget(&handle->absent_keys, *key);
    }
}

void own_writes_completed(struct torc *handle, const struct call *call)
{
    /* A load that began after the call was submitted may have read the old value. */
    own_writes_submitted(handle, call);
    if (handle->near_cache != NULL || handle->absent_keys.items != NULL) {
        visit_call(handle, call, forget);
    }
}
