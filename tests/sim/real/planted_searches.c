/* The planted faults of searches: see planted.h. */
#include "base/error.h"
#include "node/index/results/part_messages.h"
#include "node/search/catch_up.h"
#include "node/search/marks.h"
#include "node/search/served_slots.h"
#include "tests/sim/real/host.h"
#include "tests/sim/real/planted.h"

bool __real_part_coverage_is_exact(const struct part_coverage *coverage, unsigned only_slot);
REPLACE(bool, part_coverage_is_exact, const struct part_coverage *coverage, unsigned only_slot)
{
    struct part_coverage told = *coverage;
    if (is_planted(SLOT_UNCOVERED)) {
        memset(&told.slots, 0xff, sizeof(told.slots));
    }
    told.may_repeat_keys = told.may_repeat_keys && !is_planted(SLOT_DOUBLED);
    return __real_part_coverage_is_exact(&told, only_slot);
}

int __real_search_index_enter(struct worker *thread, struct search_index *index,
                              struct index_scope scope, struct meter *meter);
REPLACE(int, search_index_enter, struct worker *thread, struct search_index *index,
        struct index_scope scope, struct meter *meter)
{
    if (!is_planted(NO_CATCH_UP)) {
        return __real_search_index_enter(thread, index, scope, meter);
    }
    if (!spin_try_lock(&index->lock)) {
        return TORC_ETOOBIG;
    }
    atomic_fetch_add(&index->readers, 1);
    spin_unlock(&index->lock);
    return TORC_OK;
}

bool __real_marks_have_key(struct search_index *index, const struct mark_trace *trace,
                           uint16_t slot, struct bytes key);
REPLACE(bool, marks_have_key, struct search_index *index, const struct mark_trace *trace,
        uint16_t slot, struct bytes key)
{
    return !is_planted(STALE_HIT) && __real_marks_have_key(index, trace, slot, key);
}

bool __real_served_slots_await_commits(struct call *call, const struct slot_set *slots);
REPLACE(bool, served_slots_await_commits, struct call *call, const struct slot_set *slots)
{
    return is_planted(COMMIT_UNAWAITED) || __real_served_slots_await_commits(call, slots);
}

bool __real_served_slots_collect_acks(struct call *call, const struct slot_set *slots);
REPLACE(bool, served_slots_collect_acks, struct call *call, const struct slot_set *slots)
{
    return is_planted(SEARCH_UNACKED) || __real_served_slots_collect_acks(call, slots);
}
