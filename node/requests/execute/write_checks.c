#include "node/requests/execute/write_checks.h"

#include "node/core/peers.h"
#include "node/store/keys/databases.h"
#include "ring/view/persistence.h"

#include <assert.h>
#include <string.h>

/* ---- causes and their errors ---- */

#define FULL_SLOT_ERROR                                                                            \
    (NO_MEMORY_ERROR " The kept keys of this slot have reached the limit for one slot.")

/* WRITE_NEEDS_DELETIONS with `snapshot` and `everysec`. */
#define UNSAVED_ERROR                                                                              \
    "MISCONF the cluster can save nothing, because a disk is full or has failed, and takes only "  \
    "deletions: see torc-ring status"

/* A peer's error has the first cause whose text it begins with. */
static const char *const errors[] = {
    [WRITE_FILLS_NODE] = NO_MEMORY_ERROR,
    [WRITE_FILLS_SLOT] = FULL_SLOT_ERROR,
    [WRITE_FILLS_TENANT] = TENANT_ERROR_PREFIX,
    [WRITE_NEEDS_TOO_MUCH] = "OOM ",
    [WRITE_LACKS_REPLICAS] = "NOREPLICAS Not enough good replicas to write.",
    [WRITE_NEEDS_DELETIONS] =
        "MISCONF persist is always, and a node's disk is full: make room on it, or delete keys",
    [WRITE_NEEDS_FLUSH] =
        "MISCONF persist is always, and a node's disk is full: make room on it, or flush",
    [WRITE_LACKS_DISK] =
        "MISCONF persist is always, and a node cannot write to its disk: see torc-ring status",
};

const char *write_refusal_error(struct worker *thread, enum write_refusal refusal)
{
    if (refusal == WRITE_FILLS_TENANT) {
        return tenancy_refuse(thread, thread->tenancy->found_full);
    }
    assert(refusal == WRITE_FILLS_NODE || refusal == WRITE_FILLS_SLOT ||
           write_refusal_is_of_slot(refusal));
    const int mode = atomic_load(&thread->node->config.persist);
    if (refusal == WRITE_NEEDS_DELETIONS &&
        (mode == PERSIST_SNAPSHOT || mode == PERSIST_EVERYSEC)) {
        return UNSAVED_ERROR;
    }
    return errors[refusal];
}

enum write_refusal write_refusal_of(struct bytes error)
{
    if (error.size > 0 && *error.data == '-') {
        error = bytes_after(error, 1);
    }
    for (size_t cause = WRITE_FILLS_NODE; cause < sizeof(errors) / sizeof(*errors); cause++) {
        if (bytes_begin_with(error, bytes_of(errors[cause]))) {
            return (enum write_refusal)cause;
        }
    }
    return bytes_begin_with(error, BYTES_LITERAL(UNSAVED_ERROR)) ? WRITE_NEEDS_DELETIONS
                                                                 : WRITE_ALLOWED;
}

/* ---- one command ---- */

static bool node_is_full(const struct worker *thread, const struct write_limits *limits,
                         const struct invocation *write)
{
    if (limits->admission == ADMITS_ALL || limits->admission == ADMITS_NONE) {
        return limits->admission == ADMITS_NONE;
    }
    return write->command->first_key <= 0 ||
           tenancy_writes_kept_key(thread, write->database, write->command, write->argv,
                                   write->argc);
}

/* Remembers the tenant for write_refusal_error. */
static bool tenant_is_full(struct worker *thread, const struct write_limits *limits,
                           const struct invocation *write)
{
    if (!tenancy_is_tight(thread)) {
        return false;
    }
    thread->tenancy->found_full = tenancy_find_full(
        thread, write->database, write->command, write->argv, write->argc, limits->passed_tenants);
    return thread->tenancy->found_full != NULL;
}

enum write_refusal write_check(struct worker *thread, const struct write_limits *limits,
                               const struct invocation *write, unsigned flags)
{
    const bool adds_data = (flags & COMMAND_DENYOOM) != 0;
    if ((flags & COMMAND_WRITE) == 0) {
        return WRITE_ALLOWED;
    }
    if (limits->of_slot != WRITE_ALLOWED &&
        (adds_data || limits->of_slot != WRITE_NEEDS_DELETIONS)) {
        return limits->of_slot;
    }
    if (adds_data && node_is_full(thread, limits, write)) {
        return limits->admission == ADMITS_EVICTABLE_IN_SLOT ? WRITE_FILLS_SLOT : WRITE_FILLS_NODE;
    }
    if (adds_data && tenant_is_full(thread, limits, write)) {
        return WRITE_FILLS_TENANT;
    }
    return WRITE_ALLOWED;
}

const struct tenant *write_check_arriving(const struct worker *thread, unsigned database,
                                          struct bytes key, int64_t added)
{
    const struct tenant *tenant = tenants_find(thread->tenancy->tenants, database, key);
    return tenant == NULL || tenant->limit == 0 || tenancy_admits(thread, tenant, added) ? NULL
                                                                                         : tenant;
}

/* ---- the writes of a script ---- */

void write_limits_allow_oom(struct write_limits *limits)
{
    limits->admission = ADMITS_ALL;
    limits->passed_tenants = ALL_TENANTS;
}

/* Many queues pop a job with LMOVE or RPOPLPUSH. That adds nothing to the tenant of the source. */
enum write_refusal write_check_later(struct worker *thread, const struct write_limits *limits,
                                     const struct invocation *write)
{
    struct write_limits own = *limits;
    if (thread->tenancy != NULL && command_moves_value(write->command)) {
        const struct tenant *source =
            tenants_find(thread->tenancy->tenants, write->database, write->argv[1]);
        own.passed_tenants |= source == NULL ? 0 : UINT64_C(1) << source->id;
    }
    return write_check(thread, &own, write, write->command->flags);
}

/* A script that pops a job must be able to go on and mark it, or a full queue could never be
 * drained. So, as in Redis, a first write that adds nothing frees the script from all limits of
 * memory. Otherwise each tenant is asked once, at the script's first write to it. */
void write_limits_follow_script(const struct worker *thread, struct write_limits *limits,
                                const struct invocation *write, bool is_first)
{
    if (is_first && (write->command->flags & COMMAND_DENYOOM) == 0) {
        write_limits_allow_oom(limits);
    }
    if (thread->tenancy == NULL || limits->passed_tenants == ALL_TENANTS) {
        return;
    }
    uint64_t written =
        tenancy_written(thread, write->database, write->command, write->argv, write->argc);
    for (; written != 0; written &= written - 1) {
        const struct tenant *tenant = &thread->tenancy->tenants->items[__builtin_ctzll(written)];
        limits->passed_tenants |= UINT64_C(1) << tenant->id;
    }
}

/* ---- the slot ---- */

static enum disk_takes stricter(enum disk_takes takes, const struct node *node, uint16_t peer)
{
    const enum disk_takes theirs = atomic_load(&peers_at(node->peers, peer)->disk_takes);
    return theirs > takes ? theirs : takes;
}

/* The option is read here, so that it counts as soon as CONFIG SET has replied. */
static bool disks_limit_writes(const struct node *node)
{
    return atomic_load_explicit(&node->disk.limits_writes, memory_order_relaxed) &&
           (atomic_load(&node->config.persist) != PERSIST_SNAPSHOT ||
            atomic_load(&node->config.stops_writes_on_save_error));
}

static enum disk_takes owners_take(const struct node *node, const struct slot *slot)
{
    if (!disks_limit_writes(node)) {
        return DISK_TAKES_ALL;
    }
    enum disk_takes takes = atomic_load(&node->disk.takes);
    for (unsigned i = 0; i < slot->copy.member_count; i++) {
        takes = stricter(takes, node, slot->copy.members[i].peer);
    }
    return takes;
}

enum write_refusal write_check_slot(const struct node *node, const struct slot *slot,
                                    const struct command *command)
{
    if ((command->flags & COMMAND_WRITE) == 0) {
        return WRITE_ALLOWED;
    }
    const enum disk_takes takes = owners_take(node, slot);
    if (takes >= DISK_TAKES_FLUSHES) {
        return takes == DISK_TAKES_NOTHING ? WRITE_LACKS_DISK : WRITE_NEEDS_FLUSH;
    }
    /* Stale copies of moved keys are deleted like expired keys, with or without replicas. */
    if (slot_is_under_min_replicas(node, slot) && strcmp(command->name, "torc.group.drop") != 0) {
        return WRITE_LACKS_REPLICAS;
    }
    /* This comes last, because it lets the deletions of a script or a transaction pass. */
    if (takes == DISK_TAKES_DELETIONS && (command->flags & COMMAND_DENYOOM) != 0) {
        return WRITE_NEEDS_DELETIONS;
    }
    return WRITE_ALLOWED;
}

/* ---- a request ---- */

/* A helper's write has waited at its worker. */
static enum write_refusal check_backlog(const struct slot *slot, const struct call *call)
{
    struct node *node = call->worker->node;
    const bool may_wait = !call->worker->is_helper;
    if (backlog_is_long(node, slot)) {
        const enum backlog_verdict verdict = backlog_judge(node, slot);
        if (verdict == BACKLOG_REFUSES) {
            return WRITE_OUTRUNS_REPLICA;
        }
        if (may_wait && backlog_holds_call(node, verdict, call)) {
            return WRITE_WAITS;
        }
    }
    const bool adds_data = (call->command->flags & COMMAND_DENYOOM) != 0;
    return may_wait && adds_data && owners_take(node, slot) == DISK_TAKES_LATER ? WRITE_WAITS
                                                                                : WRITE_ALLOWED;
}

enum write_refusal write_check_request(const struct slot *slot, struct call *call,
                                       enum admission admission)
{
    const struct command *command = call->command;
    const struct write_limits limits = {
        .admission = admission, .of_slot = write_check_slot(call->worker->node, slot, command)};
    call->write_refusal = (uint8_t)limits.of_slot;
    if ((command->flags & (COMMAND_BATCH | COMMAND_TOGETHER)) != 0) {
        call->admission = (uint8_t)admission;
        return check_backlog(slot, call);
    }
    const struct invocation write = {command, call->argv, call->argc,
                                     (uint16_t)keyspace_number(call->keys)};
    const enum write_refusal refusal = write_check(call->worker, &limits, &write, command->flags);
    if (write_refusal_is_oom(refusal) && command_has(command, TRAIT_SELDOM_GROWS)) {
        call->admission = ADMITS_NONE; /* only its handler knows whether it adds data */
    } else if (refusal != WRITE_ALLOWED) {
        return refusal;
    }
    return check_backlog(slot, call);
}

bool write_awaits_backlog(struct node *node, const struct slot *slot, const struct command *command)
{
    return (command->flags & COMMAND_WRITE) != 0 && backlog_holds(backlog_judge(node, slot));
}

/* ---- the whole node ---- */

static enum disk_takes all_nodes_take(const struct node *node)
{
    enum disk_takes takes = atomic_load(&node->disk.takes);
    for (size_t i = atomic_load(&node->peers->count); i > 0; i--) {
        takes = stricter(takes, node, (uint16_t)(i - 1));
    }
    return takes;
}

bool disks_refuse_data(const struct node *node)
{
    return disks_limit_writes(node) && all_nodes_take(node) >= DISK_TAKES_DELETIONS;
}

/* The disks of all nodes count, so that no node flushes its part while another one refuses. */
enum write_refusal write_check_flush(struct node *node)
{
    if (atomic_load(&node->disk.limits_writes) && all_nodes_take(node) == DISK_TAKES_NOTHING) {
        return WRITE_LACKS_DISK;
    }
    if (config_min_replicas(&node->config) == 0) {
        return WRITE_ALLOWED;
    }
    bool lacks = false;
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT && !lacks; slot++) {
        if (slot_try_lock(slot)) {
            lacks = slot_leads(slot) && slot_is_under_min_replicas(node, slot);
            slot_unlock(slot);
        }
    }
    return lacks ? WRITE_LACKS_REPLICAS : WRITE_ALLOWED;
}
