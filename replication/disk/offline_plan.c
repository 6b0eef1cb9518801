#include "replication/disk/offline_plan.h"

#include "base/error.h"

#include <stdlib.h>

struct survey {
    const struct view *view; /* NULL = none */
    const struct offline_node *nodes;
    size_t count;
    uint64_t durable; /* the highest cut that the cluster is known to have relied on */
    const struct disk_claim *round; /* the highest claim of a round of cuts; NULL = none */
    uint64_t cut;                   /* the best cut; 0 = none */
};

/* ---- positions ---- */

static void note_position(void *context, const struct op *op)
{
    struct copy_position *position = &((struct offline_node *)context)->positions[op->slot];
    if (op->kind == OP_EFFECT || op->kind == OP_REFILL_END) {
        *position = (struct copy_position){true, op->epoch, op->sequence};
    }
}

int offline_read_positions(struct offline_node *node, const struct disk_source *source)
{
    struct disk_target *targets = calloc(SLOT_COUNT, sizeof(*targets));
    if (targets == NULL) {
        return TORC_ENOMEM;
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (slot_set_has(&node->files.on_file, slot)) {
            targets[slot] = disk_index_all(node->index);
        }
    }
    const int result = disk_index_visit(node->index, source, targets, note_position, node);
    free(targets);
    return result;
}

/* ---- claims. Those of the index include the claims that damage has made useless ---- */

/* False for the claims that name only some of a node's slots: a recovery's result, and a return. */
static bool is_of_round(const struct disk_claim *claim)
{
    return !persistence_is_first_count(claim->cut) && !persistence_is_last_count(claim->cut);
}

/* The node's highest claim before `place`; zeroed if there is none. */
static const struct disk_claim *last_claim(const struct offline_node *node, uint64_t place)
{
    static const struct disk_claim none;
    const struct disk_claim *last = &none;
    for (size_t i = 0; i < node->index->claim_count; i++) {
        const struct placed_claim *at = &node->index->claims[i];
        last = at->place <= place && at->claim.cut >= last->cut ? &at->claim : last;
    }
    return last;
}

/* The time of the node's last claim before `place`. An assumed claim has no time. */
static uint64_t wall_ms_before(const struct offline_node *node, uint64_t place)
{
    uint64_t wall_ms = 0;
    for (size_t i = 0; i < node->index->claim_count; i++) {
        const struct placed_claim *at = &node->index->claims[i];
        wall_ms = at->place <= place && at->claim.wall_ms != 0 ? at->claim.wall_ms : wall_ms;
    }
    return wall_ms;
}

bool offline_view_is_current(const struct view *view, const struct offline_node *nodes,
                             size_t count)
{
    bool is = true;
    for (size_t i = 0; i < count; i++) {
        is = is && last_claim(&nodes[i], UINT64_MAX)->cut <= persistence_last_count(view->epoch);
    }
    return is;
}

static void read_claims(struct survey *survey, const struct disk_index *index)
{
    for (size_t i = 0; i < index->claim_count; i++) {
        const struct disk_claim *claim = &index->claims[i].claim;
        /* A node that has claimed anything after a recovery's result has come up with it. */
        const bool has_served = persistence_is_first_count(claim->cut) &&
                                i + 1 < index->claim_count &&
                                !persistence_is_first_count(index->claims[i + 1].claim.cut);
        const uint64_t durable = has_served ? claim->cut : claim->durable;
        survey->durable = durable > survey->durable ? durable : survey->durable;
        if (is_of_round(claim) && (survey->round == NULL || claim->cut > survey->round->cut)) {
            survey->round = claim;
        }
    }
}

/* The highest durable cut at which the slot had an owner that was up; 0 = not known. */
static uint64_t last_served(const struct survey *survey, uint16_t slot)
{
    if (survey->round == NULL || !slot_set_has(&survey->round->left_out, slot)) {
        return survey->durable;
    }
    uint64_t served = 0;
    for (size_t node = 0; node < survey->count; node++) {
        const struct disk_index *index = survey->nodes[node].index;
        for (size_t i = 0; i < index->claim_count; i++) {
            const struct disk_claim *claim = &index->claims[i].claim;
            if (is_of_round(claim) && claim->cut <= survey->durable && claim->cut > served &&
                !slot_set_has(&claim->left_out, slot)) {
                served = claim->cut;
            }
        }
    }
    return served;
}

/* ---- one node's copy of a slot ---- */

/* True if the view says that the node's copy has every acknowledged write. */
static bool is_holder(const struct view *view, const struct offline_node *node, uint16_t slot)
{
    uint16_t holders[COPIES_MAX];
    const size_t count = view_slot_is_served(view, slot) ? view_owners(view, slot, holders)
                                                         : view_last_holders(view, slot, holders);
    return view_list_has(holders, count, view_find(view, &node->id));
}

/* Files keep a copy for a while after the slot has moved away, and for good if the node was down.
 */
static bool is_stale(const struct survey *survey, const struct offline_node *node, uint16_t slot)
{
    if (survey->view != NULL) {
        uint16_t placed[COPIES_MAX];
        const size_t count = view_owners_placed(survey->view, slot, placed);
        return !view_list_has(placed, count, view_find(survey->view, &node->id));
    }
    bool was_claimed = false;
    bool is_claimed = true;
    for (size_t i = 0; i < node->index->claim_count; i++) {
        const struct disk_claim *claim = &node->index->claims[i].claim;
        const bool has = slot_set_has(&claim->slots, slot);
        was_claimed = was_claimed || has;
        is_claimed = has || (is_claimed && !is_of_round(claim));
    }
    /* Whole files may have a slot that has come after their last claim. */
    return !is_claimed && (was_claimed || !node->files.is_whole);
}

static bool is_current_and_whole(const struct survey *survey, const struct offline_node *node,
                                 uint16_t slot)
{
    if (!node->files.is_whole || !slot_set_has(&node->files.on_file, slot)) {
        return false;
    }
    return survey->view != NULL
               ? is_holder(survey->view, node, slot)
               : !is_stale(survey, node, slot) &&
                     last_claim(node, UINT64_MAX)->cut >= last_served(survey, slot);
}

static struct offline_choice choose(const struct survey *survey, size_t node, uint16_t slot,
                                    enum load_kind kind, uint64_t cut)
{
    const struct offline_node *from = &survey->nodes[node];
    const struct disk_target target =
        recovery_target(&(struct recovery){.cut = cut}, from->index, slot, kind);
    return (struct offline_choice){.target = target,
                                   .wall_ms = wall_ms_before(from, target.place),
                                   .node = (uint16_t)node,
                                   .kind = (uint8_t)kind};
}

/* ---- the three sources of a slot ---- */

static bool is_ahead(const struct offline_node *node, const struct offline_node *other,
                     uint16_t slot)
{
    return copy_position_compare(&node->positions[slot], &other->positions[slot]) > 0;
}

static struct offline_choice from_whole_files(const struct survey *survey, uint16_t slot)
{
    struct offline_choice best = {.is_current = false};
    for (size_t i = 0; i < survey->count; i++) {
        const struct offline_node *node = &survey->nodes[i];
        if (is_current_and_whole(survey, node, slot) &&
            (!best.is_current || is_ahead(node, &survey->nodes[best.node], slot))) {
            best = choose(survey, i, slot, LOAD_ALL, 0);
            best.is_current = true;
        }
    }
    return best;
}

static struct offline_choice from_best_cut(const struct survey *survey, uint16_t slot)
{
    struct offline_choice found = {.is_current = false};
    for (size_t i = 0; i < survey->count && !found.is_current; i++) {
        if (holdings_claim(&survey->nodes[i].files, survey->cut, slot)) {
            found = choose(survey, i, slot, LOAD_CUT, survey->cut);
            found.is_current = true;
        }
    }
    return found;
}

static struct offline_choice from_older_files(const struct survey *survey, uint16_t slot)
{
    struct offline_choice best = {.is_current = false};
    uint64_t best_cut = 0;
    for (size_t i = 0; i < survey->count; i++) {
        const struct offline_node *node = &survey->nodes[i];
        if (slot_set_has(&node->unfit, slot) || is_stale(survey, node, slot)) {
            continue;
        }
        const uint64_t claimed = holdings_last_claim(&node->files, slot);
        const bool is_whole = node->files.is_whole && slot_set_has(&node->files.on_file, slot);
        const enum load_kind kind = is_whole ? LOAD_ALL : claimed != 0 ? LOAD_CUT : LOAD_SALVAGE;
        const struct offline_choice choice = choose(survey, i, slot, kind, claimed);
        const uint64_t cut = last_claim(node, choice.target.place)->cut;
        const bool is_better = is_whole && best.kind == LOAD_ALL
                                   ? is_ahead(node, &survey->nodes[best.node], slot)
                                   : cut > best_cut || (cut == best_cut && kind != LOAD_CUT);
        if (choice.target.place != 0 && (best.target.place == 0 || is_better)) {
            best = choice;
            best_cut = cut;
        }
    }
    return best;
}

/* ---- all slots ---- */

/* The slots that the cut has or leaves out. */
static struct slot_set covered_by(const struct survey *survey, uint64_t cut)
{
    struct slot_set covered = {0};
    for (size_t i = 0; i < survey->count; i++) {
        const struct held_cut *held = holdings_find_cut(&survey->nodes[i].files, cut);
        if (held != NULL && slot_set_count(&held->slots) > 0) {
            slot_set_join(&covered, &held->slots);
            slot_set_join(&covered, &held->left_out);
        }
    }
    return covered;
}

/* The number of slots that speak for the cut. A slot that has moved away since does not, unless the
 * cut has all slots: a recovery would take that cut too. */
static unsigned count_useful(const struct survey *survey, uint64_t cut)
{
    const struct slot_set covered = covered_by(survey, cut);
    struct slot_set useful = {0};
    if (slot_set_count(&covered) == SLOT_COUNT) {
        return SLOT_COUNT;
    }
    for (size_t i = 0; i < survey->count; i++) {
        const struct offline_node *node = &survey->nodes[i];
        const struct held_cut *held = holdings_find_cut(&node->files, cut);
        if (held == NULL || slot_set_count(&held->slots) == 0) {
            continue;
        }
        slot_set_join(&useful, &held->left_out);
        for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
            if (slot_set_has(&held->slots, slot) && !slot_set_has(&useful, slot) &&
                !is_stale(survey, node, slot)) {
                slot_set_put(&useful, slot, true);
            }
        }
    }
    return slot_set_count(&useful);
}

static uint64_t find_best_cut(const struct survey *survey)
{
    uint64_t best = 0;
    unsigned most = 1;
    for (size_t node = 0; node < survey->count; node++) {
        const struct holdings *files = &survey->nodes[node].files;
        for (size_t i = 0; i < files->cut_count; i++) {
            const uint64_t cut = files->cuts[i].cut;
            const unsigned count =
                cut >= survey->durable && cut != best ? count_useful(survey, cut) : 0;
            if (count > most || (count == most && cut > best)) {
                best = cut;
                most = count;
            }
        }
    }
    return best;
}

void offline_plan(const struct view *view, const struct offline_node *nodes, size_t count,
                  struct offline_plan *plan)
{
    struct survey survey = {.view = view, .nodes = nodes, .count = count};
    for (size_t i = 0; i < count; i++) {
        read_claims(&survey, nodes[i].index);
    }
    survey.cut = find_best_cut(&survey);
    plan->is_whole = true;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        plan->slots[slot] = from_whole_files(&survey, slot);
        plan->is_whole = plan->is_whole &&
                         (plan->slots[slot].is_current || !from_best_cut(&survey, slot).is_current);
    }
    const struct slot_set covered = covered_by(&survey, survey.cut);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        struct offline_choice *choice = &plan->slots[slot];
        if (!plan->is_whole) {
            /* Nobody has served a slot that the cut leaves out, so its whole files fit the cut. */
            const struct offline_choice at_cut = from_best_cut(&survey, slot);
            *choice = at_cut.is_current ? at_cut : *choice;
            choice->is_current = choice->is_current && slot_set_has(&covered, slot);
        }
        if (choice->target.place == 0) {
            *choice = from_older_files(&survey, slot);
        }
    }
}
