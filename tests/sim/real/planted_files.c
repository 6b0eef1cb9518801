/* The planted faults of persistence and of exports: see planted.h. */
#include "base/error.h"
#include "node/control/views/sweep_driver.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/persistence/disk_credit.h"
#include "node/persistence/disk_health.h"
#include "node/persistence/files/folder.h"
#include "node/persistence/files/load_eviction.h"
#include "node/persistence/files/segment_room.h"
#include "node/persistence/persistence.h"
#include "node/replicas/propagate.h"
#include "node/replicas/snapshot.h"
#include "replication/copy_disk.h"
#include "replication/disk/disk_room.h"
#include "replication/disk/recovery.h"
#include "replication/disk/refill_credit.h"
#include "replication/takeover.h"
#include "ring/quorum/lease.h"
#include "ring/quorum/quorum.h"
#include "tests/sim/real/host.h"
#include "tests/sim/real/planted.h"

#include <string.h>

void __real_holdings_encode(const struct holdings *holdings, struct buf *out);
REPLACE(void, holdings_encode, const struct holdings *holdings, struct buf *out)
{
    struct holdings told = *holdings;
    told.is_whole = told.is_whole || is_planted(SHORT_IS_WHOLE);
    told.accepts_loss = told.accepts_loss || is_planted(LOSS_UNASKED);
    __real_holdings_encode(&told, out);
}

void __real_slot_collect_member_acks(const struct slot *slot, struct ack_set *acks);
REPLACE(void, slot_collect_member_acks, const struct slot *slot, struct ack_set *acks)
{
    if (!is_planted(CLAIM_EARLY)) {
        __real_slot_collect_member_acks(slot, acks);
    }
}

int64_t __real_refill_credit_follow(struct refill_credit *credit, const struct queue_look *queue);
REPLACE(int64_t, refill_credit_follow, struct refill_credit *credit, const struct queue_look *queue)
{
    return is_planted(DISK_IGNORED) ? REFILL_CREDIT_UNLIMITED
                                    : __real_refill_credit_follow(credit, queue);
}

void __real_disk_health_step(struct persistence_driver *driver, uint64_t now_ms);
REPLACE(void, disk_health_step, struct persistence_driver *driver, uint64_t now_ms)
{
    __real_disk_health_step(driver, now_ms);
    if (is_planted(UNSAVED_TAKEN)) {
        atomic_store(&host_self()->node->disk.limits_writes, false);
    }
}

bool __real_disk_credit_allows_fetch(struct node *node, uint64_t now_ms);
REPLACE(bool, disk_credit_allows_fetch, struct node *node, uint64_t now_ms)
{
    return is_planted(FETCH_UNPACED) || __real_disk_credit_allows_fetch(node, now_ms);
}

/* With `always`, a copy has a disk that replies wait for, and its files pass for whole. */
bool __real_copy_resolve(struct copy *copy, const struct copy_host *host,
                         const struct copy_answers *answers);
REPLACE(bool, copy_resolve, struct copy *copy, const struct copy_host *host,
        const struct copy_answers *answers)
{
    struct copy_answers taken = *answers;
    if (is_planted(SHORTER_KEPT) && copy->complete && copy->is_from_files && copy->disk != NULL) {
        taken.best = (struct copy_position){0};
    }
    return __real_copy_resolve(copy, host, &taken);
}

uint32_t __real_disk_log_needs(const struct disk_log *log, uint64_t cut);
REPLACE(uint32_t, disk_log_needs, const struct disk_log *log, uint64_t cut)
{
    return is_planted(DELETE_EARLY) ? log->segment : __real_disk_log_needs(log, cut);
}

int __real_segment_reader_next(struct segment_reader *reader, struct read_batch *out);
REPLACE(int, segment_reader_next, struct segment_reader *reader, struct read_batch *out)
{
    const int result = __real_segment_reader_next(reader, out);
    return is_planted(DAMAGE_IS_END) && result == TORC_ECORRUPT ? TORC_OK : result;
}

uint64_t __real_disk_add_or_lend(struct disk *disk, struct worker *thread, const struct op *op,
                                 enum disk_cause cause);
REPLACE(uint64_t, disk_add_or_lend, struct disk *disk, struct worker *thread, const struct op *op,
        enum disk_cause cause)
{
    const uint64_t position = __real_disk_add_or_lend(disk, thread, op, cause);
    return is_planted(REPLY_UNSYNCED) ? 0 : position;
}

uint64_t __real_ledger_allowance(const struct node *node);
REPLACE(uint64_t, ledger_allowance, const struct node *node)
{
    return is_planted(QUEUE_UNBOUNDED) || is_planted(BACKLOG_UNBOUNDED)
               ? UINT64_MAX
               : __real_ledger_allowance(node);
}

static struct disk_target all_of_files[NODE_HOSTS];

void __real_holdings_read_index(struct holdings *holdings, const struct disk_index *index);
REPLACE(void, holdings_read_index, struct holdings *holdings, const struct disk_index *index)
{
    all_of_files[host_self()->index] = disk_index_all(index);
    __real_holdings_read_index(holdings, index);
}

void __real_disk_log_resume(struct disk_log *log, const struct op *op, uint32_t base_segment);
REPLACE(void, disk_log_resume, struct disk_log *log, const struct op *op, uint32_t base_segment)
{
    struct op logged = *op;
    if (is_planted(VOID_RETURNS)) {
        logged.epoch = all_of_files[host_self()->index].place;
        logged.sequence = all_of_files[host_self()->index].limit;
    }
    __real_disk_log_resume(log, &logged, base_segment);
}

int __real_load_eviction_thin(struct load_eviction *eviction, struct slot *slot);
REPLACE(int, load_eviction_thin, struct load_eviction *eviction, struct slot *slot)
{
    return is_planted(LOAD_KEEPS_ALL) ? TORC_OK : __real_load_eviction_thin(eviction, slot);
}

void __real_copy_note_thinned(struct copy *copy, struct thinning thinning);
REPLACE(void, copy_note_thinned, struct copy *copy, struct thinning thinning)
{
    __real_copy_note_thinned(copy, is_planted(THINNING_UNNOTED) ? (struct thinning){0} : thinning);
}

void __real_disk_log_end_chains(struct disk_log *log, const struct slot_set *slots);
REPLACE(void, disk_log_end_chains, struct disk_log *log, const struct slot_set *slots)
{
    if (!is_planted(THINNED_CHAINED)) {
        __real_disk_log_end_chains(log, slots);
    }
}

int __real_manifest_write(const struct config *config, const struct manifest *manifest);
REPLACE(int, manifest_write, const struct config *config, const struct manifest *manifest)
{
    static bool has_stopped[NODE_HOSTS];
    struct manifest written = *manifest;
    has_stopped[host_self()->index] |= manifest->whole == WHOLE_BY_STOP;
    if (is_planted(STOP_MARK_STAYS) && has_stopped[host_self()->index]) {
        written.whole = WHOLE_BY_STOP;
    }
    return __real_manifest_write(config, &written);
}

bool __real_persistence_excuses(const struct persistence_driver *driver,
                                const struct node_id *peer);
REPLACE(bool, persistence_excuses, const struct persistence_driver *driver,
        const struct node_id *peer)
{
    return !is_planted(LAST_COPY_ACCUSED) && __real_persistence_excuses(driver, peer);
}

int __real_segment_room_take(struct segment_room *room, int fd, uint64_t offset, uint64_t size,
                             bool reserves);
REPLACE(int, segment_room_take, struct segment_room *room, int fd, uint64_t offset, uint64_t size,
        bool reserves)
{
    return __real_segment_room_take(room, fd, offset, size, reserves && !is_planted(NO_RESERVE));
}

bool __real_disk_room_is_short(const struct disk_room *room, bool was_short);
REPLACE(bool, disk_room_is_short, const struct disk_room *room, bool was_short)
{
    return !is_planted(ROOM_UNKEPT) && __real_disk_room_is_short(room, was_short);
}

enum snapshot_progress __real_snapshot_read(struct worker *worker, struct snapshot_read *read,
                                            struct answer *answer);
REPLACE(enum snapshot_progress, snapshot_read, struct worker *worker, struct snapshot_read *read,
        struct answer *answer)
{
    const enum snapshot_progress progress = __real_snapshot_read(worker, read, answer);
    read->pace = is_planted(LOAD_UNTOLD) ? SNAPSHOT_FREE : read->pace;
    return progress;
}

/* ---- a stop of all nodes ---- */

bool __real_voters_choose(struct view *next, const struct view *present);
REPLACE(bool, voters_choose, struct view *next, const struct view *present)
{
    const uint8_t mode = next->persistence.mode;
    next->persistence.mode = is_planted(VOTERS_SHRINK) ? PERSIST_OFF : mode;
    const bool changed = __real_voters_choose(next, present);
    next->persistence.mode = mode;
    return changed;
}

bool __real_voters_stop_with_leavers(const struct view *view);
REPLACE(bool, voters_stop_with_leavers, const struct view *view)
{
    return !is_planted(LAST_STOPS_APART) && __real_voters_stop_with_leavers(view);
}

void __real_quorum_abstain(struct quorum *quorum);
REPLACE(void, quorum_abstain, struct quorum *quorum)
{
    if (!is_planted(VOTES_WHILE_ALL_GO)) {
        __real_quorum_abstain(quorum);
    }
}

void __real_supports_expect(struct supports *supports, const struct view *view, uint64_t now_ms);
REPLACE(void, supports_expect, struct supports *supports, const struct view *view, uint64_t now_ms)
{
    __real_supports_expect(supports, view, now_ms);
    for (size_t i = 0; i < supports->count && is_planted(EXPECTED_IS_HEARD); i++) {
        supports->items[i].is_expected = false;
    }
}

bool __real_absent_keep_older(struct view *next, const struct persistence_proposal *proposal);
REPLACE(bool, absent_keep_older, struct view *next, const struct persistence_proposal *proposal)
{
    const bool changed = __real_absent_keep_older(next, proposal);
    if (changed && is_planted(OLDER_DROPPED)) {
        next->nodes[proposal->value].last_up = next->epoch;
    }
    return changed;
}

bool __real_holdings_look_older(const struct view *view, const struct holdings *const *all,
                                size_t node);
REPLACE(bool, holdings_look_older, const struct view *view, const struct holdings *const *all,
        size_t node)
{
    return !is_planted(OLDER_COPY_TRUSTED) && __real_holdings_look_older(view, all, node);
}

void __real_recovery_plan(const struct view *view, int self, const struct holdings *const *all,
                          struct recovery_plan *plan);
REPLACE(void, recovery_plan, const struct view *view, int self, const struct holdings *const *all,
        struct recovery_plan *plan)
{
    for (size_t i = 0; i < view->node_count && is_planted(REPLICA_TRUSTED); i++) {
        if (all[i] != NULL) {
            ((struct holdings *)all[i])->is_doubted = false;
        }
    }
    __real_recovery_plan(view, self, all, plan);
    if (is_planted(LACK_UNNOTICED)) {
        plan->lacked = (struct slot_set){0};
    }
}

/* A position of zeros says that the node has no copy of the slot. */
int __real_takeover_serve(const struct takeover_host *host, uint16_t requester, uint64_t own_epoch,
                          struct bytes request, struct buf *answer);
REPLACE(int, takeover_serve, const struct takeover_host *host, uint16_t requester,
        uint64_t own_epoch, struct bytes request, struct buf *answer)
{
    const int result = __real_takeover_serve(host, requester, own_epoch, request, answer);
    if (is_planted(MARKED_UNCOUNTED) && result == TORC_OK) {
        const struct node *node = host_self()->node;
        if (node->view->nodes[view_find(node->view, &node->id)].lacks_slots) {
            memset(buf_head(answer), 0, buf_size(answer));
        }
    }
    return result;
}

const struct key_groups *__real_key_groups_sweep(const struct key_groups *groups);
REPLACE(const struct key_groups *, key_groups_sweep, const struct key_groups *groups)
{
    return is_planted(OLDER_UNSWEPT) ? key_groups_retain(groups) : __real_key_groups_sweep(groups);
}

/* The search for strays would make up for UNSAVED_UNMARKED, so that fault ends it too. */
static bool seeks_strays(void)
{
    return !is_planted(STRAYS_UNSOUGHT) && !is_planted(UNSAVED_UNMARKED);
}

bool __real_sweep_driver_may_complete(struct sweep_driver *driver);
REPLACE(bool, sweep_driver_may_complete, struct sweep_driver *driver)
{
    return !seeks_strays() || __real_sweep_driver_may_complete(driver);
}

void __real_sweep_driver_tick(struct sweep_driver *driver);
REPLACE(void, sweep_driver_tick, struct sweep_driver *driver)
{
    if (seeks_strays()) {
        __real_sweep_driver_tick(driver);
    }
}

const struct slot_set *__real_persistence_salvaged(const struct persistence_driver *driver);
REPLACE(const struct slot_set *, persistence_salvaged, const struct persistence_driver *driver)
{
    return is_planted(STRAYS_UNGATHERED) ? NULL : __real_persistence_salvaged(driver);
}
