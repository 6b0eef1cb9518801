#include "replication/disk/recovery.h"

#include "base/codec.h"
#include "base/error.h"

#include <string.h>

#define FLAG_ACCEPTS_LOSS 1
#define FLAG_WHOLE 2
#define FLAG_DAMAGED 4
#define FLAG_ASSUMES_CUT 8

/* Sound files may lack one cut: a crash can come between the claims of two nodes. */
#define OLDER_COPY_CUTS 2

/* ---- holdings ---- */

const struct held_cut *holdings_find_cut(const struct holdings *holdings, uint64_t cut)
{
    for (size_t i = 0; holdings != NULL && i < holdings->cut_count; i++) {
        if (holdings->cuts[i].cut == cut) {
            return &holdings->cuts[i];
        }
    }
    return NULL;
}

bool holdings_claim(const struct holdings *holdings, uint64_t cut, uint16_t slot)
{
    const struct held_cut *held = holdings_find_cut(holdings, cut);
    return held != NULL && slot_set_has(&held->slots, slot);
}

uint64_t holdings_last_claim(const struct holdings *holdings, uint16_t slot)
{
    uint64_t last = 0;
    for (size_t i = 0; holdings != NULL && i < holdings->cut_count; i++) {
        const struct held_cut *held = &holdings->cuts[i];
        last = held->cut > last && slot_set_has(&held->slots, slot) ? held->cut : last;
    }
    return last;
}

/* Cuts from the time after `node` went down say nothing about its files. That includes its own
 * claims of a recovery that was cut short. */
static bool is_behind(const struct view *view, const struct holdings *const *all, size_t node,
                      size_t witness)
{
    const uint64_t down_at = persistence_last_count(view->nodes[node].last_up);
    uint64_t last = 0;
    for (size_t i = 0; i < all[node]->cut_count; i++) {
        const uint64_t cut = all[node]->cuts[i].cut;
        last = cut > last && cut < down_at ? cut : last;
    }
    size_t later = 0;
    for (size_t i = 0; i < all[witness]->cut_count; i++) {
        const uint64_t cut = all[witness]->cuts[i].cut;
        later += cut > last && cut < down_at;
    }
    return later >= OLDER_COPY_CUTS;
}

bool holdings_look_older(const struct view *view, const struct holdings *const *all, size_t node)
{
    bool found = false;
    for (size_t i = 0; i < view->node_count && all[node] != NULL; i++) {
        found = found || (all[i] != NULL && is_behind(view, all, node, i));
    }
    return found;
}

void holdings_read_index(struct holdings *holdings, const struct disk_index *index)
{
    holdings->is_damaged = buf_size(&index->damages) > 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        slot_set_put(&holdings->on_file, slot,
                     disk_index_needs(index, (uint16_t)slot, disk_index_all(index)) != 0);
    }
    holdings->assumes_cut = index->assumes_cut;
    holdings->cut_count = 0;
    for (size_t i = 0; i < index->claim_count; i++) {
        const struct disk_claim *claim = &index->claims[i].claim;
        if (holdings_find_cut(holdings, claim->cut) != NULL) {
            continue;
        }
        struct held_cut *held = &holdings->cuts[holdings->cut_count++];
        held->cut = claim->cut;
        held->left_out = claim->left_out;
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            const struct disk_target target = disk_index_cut(index, (uint16_t)slot, claim->cut);
            slot_set_put(&held->slots, slot, disk_index_needs(index, (uint16_t)slot, target) != 0);
        }
    }
}

void holdings_drop_files(struct holdings *holdings, const struct slot_set *slots)
{
    for (size_t at = 0; at < sizeof(slots->bits); at++) {
        holdings->is_damaged = holdings->is_damaged || slots->bits[at] != 0;
        holdings->on_file.bits[at] &= (uint8_t)~slots->bits[at];
        for (size_t i = 0; i < holdings->cut_count; i++) {
            holdings->cuts[i].slots.bits[at] &= (uint8_t)~slots->bits[at];
        }
    }
}

void holdings_withdraw_files(struct holdings *holdings, uint64_t cut)
{
    const struct held_cut *found = holdings_find_cut(holdings, cut);
    const struct slot_set left_out = found != NULL ? found->left_out : (struct slot_set){0};
    *holdings = (struct holdings){.cut_count = found != NULL};
    holdings->cuts[0].cut = cut;
    holdings->cuts[0].left_out = left_out;
}

/* Most sets are empty, or equal to the one before. */
static void write_set(struct buf *out, const struct slot_set *set, const struct slot_set *likely)
{
    const bool differs = memcmp(set, likely, sizeof(*set)) != 0;
    write_u8(out, differs);
    buf_append(out, set, differs ? sizeof(*set) : 0);
}

static void read_set(struct reader *reader, struct slot_set *set, const struct slot_set *likely)
{
    *set = *likely;
    if (read_u8(reader) != 0) {
        read_raw(reader, set, sizeof(*set));
    }
}

static const struct slot_set no_slots;

void holdings_encode(const struct holdings *holdings, struct buf *out)
{
    write_u8(out, (uint8_t)((holdings->accepts_loss ? FLAG_ACCEPTS_LOSS : 0) |
                            (holdings->is_whole ? FLAG_WHOLE : 0) |
                            (holdings->is_damaged ? FLAG_DAMAGED : 0) |
                            (holdings->assumes_cut ? FLAG_ASSUMES_CUT : 0)));
    write_set(out, &holdings->in_memory, &no_slots);
    write_set(out, &holdings->restored, &no_slots);
    write_set(out, &holdings->on_file, &no_slots);
    write_u64(out, holdings->running_claim);
    write_u8(out, (uint8_t)holdings->cut_count);
    for (size_t i = 0; i < holdings->cut_count; i++) {
        const struct held_cut *held = &holdings->cuts[i];
        write_u64(out, held->cut);
        write_set(out, &held->slots, i == 0 ? &holdings->on_file : &held[-1].slots);
        write_set(out, &held->left_out, i == 0 ? &no_slots : &held[-1].left_out);
    }
}

int holdings_decode(struct bytes input, struct holdings *out)
{
    struct reader reader;
    reader_init(&reader, input);
    const uint8_t flags = read_u8(&reader);
    out->accepts_loss = (flags & FLAG_ACCEPTS_LOSS) != 0;
    out->is_whole = (flags & FLAG_WHOLE) != 0;
    out->is_damaged = (flags & FLAG_DAMAGED) != 0;
    out->assumes_cut = (flags & FLAG_ASSUMES_CUT) != 0;
    read_set(&reader, &out->in_memory, &no_slots);
    read_set(&reader, &out->restored, &no_slots);
    read_set(&reader, &out->on_file, &no_slots);
    out->running_claim = read_u64(&reader);
    out->cut_count = read_u8(&reader);
    if (out->cut_count > DISK_CLAIMS_KEPT) {
        return TORC_ECORRUPT;
    }
    for (size_t i = 0; i < out->cut_count; i++) {
        struct held_cut *held = &out->cuts[i];
        held->cut = read_u64(&reader);
        read_set(&reader, &held->slots, i == 0 ? &out->on_file : &held[-1].slots);
        read_set(&reader, &held->left_out, i == 0 ? &no_slots : &held[-1].left_out);
    }
    return reader_finish(&reader);
}

/* ---- what is known of a slot ---- */

struct survey {
    const struct view *view;
    const struct holdings *const *all;
    int self;
    bool accepts_loss;
    bool has_damage;          /* some node has damaged files */
    uint64_t decided_below;   /* the view's recovery applies to slots last up before this epoch */
    struct slot_set left_out; /* slots that the cut of the view's recovery left out */
};

struct slot_facts {
    uint16_t slot;
    uint64_t last_up;
    size_t holder_count;
    uint16_t holders[COPIES_MAX];
    uint64_t last_claim;             /* of any holder; 0 = none */
    int absent;                      /* a node that is down and may have more; -1 = none */
    bool is_kept;                    /* an owner is up, or a holder has the slot in memory */
    bool is_decided;                 /* the view's recovery applies to the slot */
    bool on_file, restored, damaged; /* true if so at any holder */
    bool whole;                      /* some holder has whole files that count */
    bool is_doubted;   /* all whole files are in doubt, and do not count while `absent` is down */
    bool has_witness;  /* some holder's files show that holder's last cut */
    bool has_newcomer; /* some holder never claimed the slot: any node may have its last cut */
    bool was_whole;    /* a holder's whole files are damaged; other copies may have less */
};

static bool is_whole_at(const struct holdings *holdings, uint16_t slot)
{
    return holdings->is_whole && slot_set_has(&holdings->on_file, slot);
}

/* An owner that went down before the holders may have been the only one to claim the last cut.
 * Returns such a node that is down, or with `damaged` one whose files are damaged; -1 = none. */
static int find_silent_owner(const struct survey *survey, const struct slot_facts *facts,
                             bool damaged)
{
    uint16_t nodes[COPIES_MAX];
    for (size_t i = view_owners_placed(survey->view, facts->slot, nodes); i > 0; i--) {
        const struct view_node *node = &survey->view->nodes[nodes[i - 1]];
        const struct holdings *holdings = survey->all[nodes[i - 1]];
        if ((damaged ? holdings != NULL && holdings->is_damaged : holdings == NULL) &&
            !node->lost && node->last_up >= survey->view->persistence.on_epoch &&
            facts->last_claim <= persistence_last_count(node->last_up)) {
            return nodes[i - 1];
        }
    }
    return -1;
}

/* An older copy of whole files must not displace newer files that are short. */
static bool is_behind_short_files(const struct survey *survey, const struct slot_facts *facts,
                                  size_t node)
{
    bool found = false;
    for (size_t i = 0; i < facts->holder_count && !facts->was_whole; i++) {
        const struct holdings *other = survey->all[facts->holders[i]];
        found = found ||
                (other != NULL && !other->is_whole && slot_set_has(&other->on_file, facts->slot) &&
                 is_behind(survey->view, survey->all, node, facts->holders[i]));
    }
    return found;
}

/* Sets `whole` and `is_doubted`. */
static void judge_whole_files(const struct survey *survey, struct slot_facts *facts)
{
    bool any_whole = false;
    bool any_trusted = false;
    for (size_t i = 0; i < facts->holder_count; i++) {
        const struct holdings *holder = survey->all[facts->holders[i]];
        if (holder != NULL && is_whole_at(holder, facts->slot) &&
            !is_behind_short_files(survey, facts, facts->holders[i])) {
            any_whole = true;
            any_trusted = any_trusted || !holder->is_doubted;
        }
    }
    facts->is_doubted = any_whole && !any_trusted && facts->absent >= 0;
    facts->whole = any_whole && !facts->is_doubted;
}

static struct slot_facts look_at(const struct survey *survey, uint16_t slot)
{
    struct slot_facts facts = {
        .slot = slot, .last_up = view_slot_last_up(survey->view, slot), .absent = -1};
    facts.is_kept = facts.last_up == UINT64_MAX;
    facts.is_decided = facts.last_up < survey->decided_below;
    facts.holder_count = facts.is_kept ? 0 : view_last_holders(survey->view, slot, facts.holders);
    for (size_t i = 0; i < facts.holder_count; i++) {
        const struct holdings *holder = survey->all[facts.holders[i]];
        if (holder == NULL) {
            facts.absent = facts.holders[i];
            continue;
        }
        facts.is_kept = facts.is_kept || slot_set_has(&holder->in_memory, slot);
        facts.on_file = facts.on_file || slot_set_has(&holder->on_file, slot);
        facts.restored = facts.restored || slot_set_has(&holder->restored, slot);
        facts.damaged = facts.damaged || holder->is_damaged;
        facts.has_witness = facts.has_witness || !holder->is_damaged ||
                            (holder->cut_count > 0 &&
                             slot_set_has(&holder->cuts[holder->cut_count - 1].slots, slot));
        facts.was_whole = facts.was_whole || (holder->is_whole && holder->is_damaged);
        const uint64_t claimed = holdings_last_claim(holder, slot);
        facts.last_claim = claimed > facts.last_claim ? claimed : facts.last_claim;
        facts.has_newcomer = facts.has_newcomer || claimed == 0;
    }
    judge_whole_files(survey, &facts);
    if (facts.holder_count > 0 && facts.absent < 0 && !facts.whole) {
        facts.absent = find_silent_owner(survey, &facts, false);
    }
    return facts;
}

static bool is_holder(const struct slot_facts *facts, int node)
{
    bool found = false;
    for (size_t i = 0; i < facts->holder_count; i++) {
        found = found || facts->holders[i] == node;
    }
    return found;
}

static bool leads(const struct survey *survey, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    return view_owners(survey->view, slot, owners) > 0 && owners[0] == survey->self;
}

static void wait_for_holder(const struct slot_facts *facts, struct recovery_plan *plan)
{
    slot_set_put(&plan->waiting, facts->slot, true);
    plan->awaited = facts->absent;
    plan->has_doubt = plan->has_doubt || facts->is_doubted;
}

/* ---- one slot ---- */

/* No file gives the slot as it should be. */
static enum load_kind do_without(const struct survey *survey, const struct slot_facts *facts,
                                 bool was_on_file, struct recovery_plan *plan)
{
    if (facts->absent >= 0) {
        wait_for_holder(facts, plan);
    } else if (!was_on_file) {
        return leads(survey, facts->slot) ? LOAD_EMPTY : LOAD_NOTHING;
    } else if (survey->accepts_loss) {
        return is_holder(facts, survey->self) ? LOAD_SALVAGE : LOAD_NOTHING;
    } else {
        slot_set_put(&plan->stuck, facts->slot, true);
    }
    return LOAD_NOTHING;
}

/* As holdings_last_claim. A node that runs on does not read its files, but its memory has all that
 * they have. */
static uint64_t best_claim(const struct survey *survey, const struct slot_facts *facts, int node)
{
    const struct holdings *holdings = survey->all[node];
    const bool has_copy = holdings != NULL && (slot_set_has(&holdings->in_memory, facts->slot) ||
                                               slot_set_has(&holdings->restored, facts->slot));
    if (has_copy && holdings->running_claim != 0 && !facts->is_decided &&
        survey->view->nodes[node].status == NODE_SYNCING) {
        return holdings->running_claim;
    }
    return holdings_last_claim(holdings, facts->slot);
}

/* The holders' files may have fallen behind while another owner made cuts durable, and then left.
 * Returns that node; -1 = none. Damaged files do not tell how far they went. */
static int find_better_former_owner(const struct survey *survey, const struct slot_facts *facts)
{
    uint64_t best = facts->last_claim;
    int former = -1;
    if (facts->whole || facts->was_whole || facts->absent >= 0 || facts->holder_count == 0 ||
        (facts->damaged && best == 0)) {
        return -1;
    }
    for (int node = 0; node < (int)survey->view->node_count; node++) {
        const uint64_t cut = survey->view->nodes[node].lost ? 0 : best_claim(survey, facts, node);
        former = cut > best ? node : former;
        best = cut > best ? cut : best;
    }
    return former;
}

/* Without whole files every holder loads the slot, and the new primary takes the copy that goes
 * furthest. */
static enum load_kind plan_undecided(const struct survey *survey, const struct slot_facts *facts,
                                     struct recovery_plan *plan)
{
    const struct holdings *own = survey->all[survey->self];
    const bool has_it = is_holder(facts, survey->self) && slot_set_has(&own->on_file, facts->slot);
    if (facts->whole) {
        return has_it && own->is_whole ? LOAD_ALL : LOAD_NOTHING;
    }
    const int former = find_better_former_owner(survey, facts);
    if (former == survey->self) {
        return own->running_claim != 0 ? LOAD_MEMORY : LOAD_FORMER;
    }
    if (facts->absent < 0 &&
        (former >= 0 || facts->restored || (facts->on_file && !facts->was_whole))) {
        return has_it ? LOAD_ALL : LOAD_NOTHING;
    }
    return do_without(survey, facts, facts->damaged, plan);
}

/* The first claim above the count `above` with which the slot has returned; 0 = none. */
static uint64_t find_return(const struct survey *survey, uint16_t slot, uint64_t above)
{
    uint64_t first = 0;
    for (size_t node = 0; node < survey->view->node_count; node++) {
        const struct holdings *holdings = survey->all[node];
        for (size_t i = 0; holdings != NULL && i < holdings->cut_count; i++) {
            const uint64_t cut = holdings->cuts[i].cut;
            if (cut > above && (first == 0 || cut < first) && persistence_is_last_count(cut) &&
                slot_set_has(&holdings->cuts[i].slots, slot)) {
                first = cut;
            }
        }
    }
    return first;
}

/* What all nodes together hold of the cut. The result of a recovery lacks the slots whose loader
 * could not write. Nobody served those slots before they returned, so they count as left out. */
static struct held_cut join_claims(const struct survey *survey, uint64_t cut)
{
    struct held_cut all = {.cut = cut};
    for (size_t i = 0; i < survey->view->node_count; i++) {
        const struct held_cut *held = holdings_find_cut(survey->all[i], cut);
        if (held != NULL) {
            slot_set_join(&all.slots, &held->slots);
            slot_set_join(&all.left_out, &held->left_out);
        }
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT && persistence_is_first_count(cut); slot++) {
        if (!slot_set_has(&all.slots, slot) && find_return(survey, (uint16_t)slot, cut) != 0) {
            slot_set_put(&all.left_out, slot, true);
        }
    }
    return all;
}

/* What the view's recovery asks for in one slot. */
struct demand {
    enum { DEMAND_WHOLE, DEMAND_CUT, DEMAND_LEFT_OUT } kind;
    uint64_t returned; /* see find_return; none for DEMAND_CUT */
    int former;        /* see find_better_former_owner; only for a slot that has not returned */
};

static struct demand find_demand(const struct survey *survey, const struct slot_facts *facts)
{
    const struct recovery *recovery = &survey->view->persistence.recovery;
    struct demand demand = {.kind = DEMAND_CUT, .former = -1};
    if (recovery->cut == RECOVER_WHOLE ||
        (recovery->whole_from != 0 && facts->last_up >= recovery->whole_from)) {
        demand.kind = DEMAND_WHOLE;
        demand.returned = find_return(survey, facts->slot, recovery->result);
    } else if (slot_set_has(&survey->left_out, facts->slot) ||
               persistence_last_count(facts->last_up) < recovery->cut) {
        demand.kind = DEMAND_LEFT_OUT;
        demand.returned = find_return(survey, facts->slot, recovery->cut);
        demand.former = demand.returned == 0 ? find_better_former_owner(survey, facts) : -1;
    }
    return demand;
}

/* How that node could give the slot for the view's recovery. */
static enum load_kind find_supply(const struct survey *survey, const struct slot_facts *facts,
                                  const struct demand *demand, int node)
{
    const struct recovery *recovery = &survey->view->persistence.recovery;
    const struct holdings *holdings = survey->all[node];
    const uint16_t slot = facts->slot;
    if (holdings == NULL) {
        return LOAD_NOTHING;
    }
    const bool holds = is_holder(facts, node) && slot_set_has(&holdings->on_file, slot);
    if (holdings_claim(holdings, recovery->result, slot) && (holds || !holdings->assumes_cut)) {
        return LOAD_RESULT;
    }
    if (demand->kind != DEMAND_WHOLE && holdings_claim(holdings, recovery->cut, slot)) {
        return LOAD_CUT;
    }
    if (demand->returned != 0 && holdings_claim(holdings, demand->returned, slot)) {
        return demand->kind == DEMAND_WHOLE ? LOAD_WHOLE_RETURN : LOAD_RETURN;
    }
    if (demand->kind == DEMAND_WHOLE) {
        const bool was_served = persistence_first_count(facts->last_up) >= recovery->result;
        return holds && holdings->is_whole && !was_served ? LOAD_ALL : LOAD_NOTHING;
    }
    if (demand->kind == DEMAND_CUT || demand->returned != 0) {
        return LOAD_NOTHING;
    }
    if (node == demand->former) {
        return LOAD_FORMER_BELOW_CUT;
    }
    return holds && (facts->absent < 0 || holdings->is_whole) ? LOAD_BELOW_CUT : LOAD_NOTHING;
}

static bool supplies(const struct survey *survey, const struct slot_facts *facts,
                     const struct demand *demand, int node)
{
    const struct holdings *holdings = survey->all[node];
    return holdings != NULL && (slot_set_has(&holdings->restored, facts->slot) ||
                                find_supply(survey, facts, demand, node) != LOAD_NOTHING);
}

/* A node that is no holder loads a slot only if no holder can, or if it may have more. */
static enum load_kind plan_decided(const struct survey *survey, const struct slot_facts *facts,
                                   struct recovery_plan *plan)
{
    const struct demand demand = find_demand(survey, facts);
    const enum load_kind own = find_supply(survey, facts, &demand, survey->self);
    for (size_t i = 0; i < facts->holder_count; i++) {
        if (supplies(survey, facts, &demand, facts->holders[i])) {
            return is_holder(facts, survey->self) || demand.former == survey->self ? own
                                                                                   : LOAD_NOTHING;
        }
    }
    for (int node = 0; node < (int)survey->view->node_count; node++) {
        if (supplies(survey, facts, &demand, node)) {
            return own;
        }
    }
    const bool is_empty = demand.kind == DEMAND_CUT
                              ? survey->view->persistence.recovery.cut == RECOVER_NOTHING
                              : demand.kind == DEMAND_LEFT_OUT && !facts->damaged;
    return do_without(survey, facts, facts->holder_count > 0 && !is_empty, plan);
}

/* ---- when no node has kept its memory ---- */

static bool is_regular(uint64_t cut)
{
    return !persistence_is_first_count(cut) && !persistence_is_last_count(cut);
}

/* Sets *lacking to the slots of `needed` that the cut neither has nor leaves out. A slot that goes
 * on from an older copy counts as left out, or it would take all others back to its own time. */
static unsigned count_lacking(const struct survey *survey, const struct slot_set *needed,
                              uint64_t cut, struct slot_set *lacking)
{
    const struct held_cut all = join_claims(survey, cut);
    for (size_t i = 0; i < sizeof(lacking->bits); i++) {
        lacking->bits[i] = needed->bits[i] & (uint8_t) ~(all.slots.bits[i] | all.left_out.bits[i]);
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT && is_regular(cut); slot++) {
        if (slot_set_has(lacking, slot) &&
            persistence_last_count(view_slot_last_up(survey->view, (uint16_t)slot)) < cut) {
            slot_set_put(lacking, slot, false);
        }
    }
    return slot_set_count(lacking);
}

/* The highest cut that any node names below `above`; 0 = none. */
static uint64_t next_cut(const struct survey *survey, uint64_t above)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < survey->view->node_count; i++) {
        for (size_t j = 0; survey->all[i] != NULL && j < survey->all[i]->cut_count; j++) {
            const uint64_t cut = survey->all[i]->cuts[j].cut;
            highest = cut < above && cut > highest ? cut : highest;
        }
    }
    return highest;
}

/* For a slot that the cut lacks. True if a holder has claimed the cut without it: the slot had
 * other owners then, even if that holder has an older claim of it. */
static bool has_arrived_since(const struct survey *survey, uint16_t slot, uint64_t cut)
{
    uint16_t holders[COPIES_MAX];
    bool found = false;
    for (size_t i = view_last_holders(survey->view, slot, holders); i > 0; i--) {
        found = found || holdings_find_cut(survey->all[holders[i - 1]], cut) != NULL;
    }
    return found && is_regular(cut);
}

/* True if damaged files may have claimed all that the cut lacks. */
static bool may_have_been_durable(const struct survey *survey, uint64_t cut,
                                  const struct slot_set *lacking, const struct slot_set *damaged)
{
    bool may = true;
    for (uint32_t slot = 0; slot < SLOT_COUNT && may; slot++) {
        may = !slot_set_has(lacking, slot) || slot_set_has(damaged, slot) ||
              (survey->has_damage && has_arrived_since(survey, (uint16_t)slot, cut));
    }
    return may;
}

/* The highest cut that covers all `needed` slots. 0 = there is none; then *lacking is what the best
 * cut lacks. If a cut may have been durable, no earlier cut will do. */
static uint64_t find_common_cut(const struct survey *survey, const struct slot_set *needed,
                                const struct slot_set *damaged, struct slot_set *lacking)
{
    *lacking = *needed;
    for (uint64_t cut = next_cut(survey, UINT64_MAX); cut != 0; cut = next_cut(survey, cut)) {
        struct slot_set here;
        const unsigned count = count_lacking(survey, needed, cut, &here);
        if (count == 0) {
            return cut;
        }
        if (may_have_been_durable(survey, cut, &here, damaged)) {
            *lacking = here;
            return 0;
        }
        if (count < slot_set_count(lacking)) {
            *lacking = here;
        }
    }
    return 0;
}

/* A summary of the slots that the view's recovery does not apply to, unless a field says otherwise.
 */
struct census {
    bool any_kept;    /* of all slots: see slot_facts.is_kept */
    bool any_decided; /* of all slots: see slot_facts.is_decided */
    bool any, all_whole, has_witness;
    uint64_t last_whole,
        last_short;          /* last epoch in which a slot with whole, or short, files was served */
    struct slot_set held;    /* slots that have holders */
    struct slot_set damaged; /* slots whose last cut may be in damaged files */
};

static struct census take_census(const struct survey *survey, struct recovery_plan *plan)
{
    struct census census = {.all_whole = true};
    for (uint32_t slot = 0; slot < SLOT_COUNT && !census.any_kept; slot++) {
        const struct slot_facts facts = look_at(survey, (uint16_t)slot);
        const int former = find_better_former_owner(survey, &facts);
        census.any_kept = facts.is_kept || (former >= 0 && survey->all[former]->running_claim != 0);
        census.any_decided = census.any_decided || facts.is_decided;
        if (facts.is_decided) {
            continue;
        }
        census.any = true;
        census.has_witness = census.has_witness || facts.has_witness;
        const bool is_short = !facts.whole && !facts.was_whole && facts.holder_count > 0;
        uint64_t *last = is_short ? &census.last_short : &census.last_whole;
        *last = facts.last_up > *last && facts.holder_count > 0 ? facts.last_up : *last;
        census.all_whole = census.all_whole && !is_short;
        slot_set_put(&census.damaged, slot,
                     facts.damaged || (facts.has_newcomer && survey->has_damage) ||
                         find_silent_owner(survey, &facts, true) >= 0);
        slot_set_put(&census.held, slot, facts.holder_count > 0);
        if (facts.absent >= 0) {
            wait_for_holder(&facts, plan);
        }
    }
    return census;
}

/* True if nothing can be loaded now, and the plan says why. */
static bool must_decide(const struct survey *survey, struct recovery_plan *plan)
{
    const struct census census = take_census(survey, plan);
    if (census.any_kept || !census.any) {
        return false;
    }
    if (census.all_whole) {
        plan->proposal = (struct persistence_proposal){
            census.any_decided ? PROPOSE_RECOVERY_ON : PROPOSE_RECOVERY, RECOVER_WHOLE};
        return true;
    }
    /* Slots that were away when `always` began must not take the others back to a cut. */
    if (survey->view->persistence.mode == PERSIST_ALWAYS && !census.any_decided &&
        census.last_short < census.last_whole) {
        return false;
    }
    if (plan->awaited >= 0) {
        return true; /* the awaited node may have its memory, or a later cut */
    }
    if (census.any_decided) {
        plan->proposal.kind = PROPOSE_RECOVERY_AGAIN; /* no cut is made during a recovery */
        return true;
    }
    /* If no holder shows its last cut, a node that was down for long would supply an old cut. */
    struct slot_set lacking = census.held;
    const uint64_t cut =
        census.has_witness ? find_common_cut(survey, &census.held, &census.damaged, &lacking) : 0;
    if (cut != 0 || (!survey->view->persistence.has_cut && slot_set_count(&census.damaged) == 0)) {
        plan->proposal =
            (struct persistence_proposal){PROPOSE_RECOVERY, cut != 0 ? cut : RECOVER_NOTHING};
        return true;
    }
    plan->stuck = lacking;
    return !survey->accepts_loss;
}

/* ---- all slots ---- */

/* No cut is made during a recovery, so a later cut shows that it has ended. The view may not show
 * that: once a slot's holder is given up, the slot seems unserved since its other owners left. */
static bool has_cut_after(const struct holdings *holdings, const struct recovery *recovery)
{
    bool found = holdings->running_claim > recovery->result;
    for (size_t i = 0; i < holdings->cut_count; i++) {
        const uint64_t cut = holdings->cuts[i].cut;
        found = found || (cut > recovery->result && is_regular(cut));
    }
    return found;
}

/* For a slot whose load is planned. While the slot waits, nobody knows who will have it. */
static bool is_lacked(const struct survey *survey, const struct slot_facts *facts,
                      const struct recovery_plan *plan)
{
    const struct holdings *own = survey->all[survey->self];
    const uint16_t slot = facts->slot;
    return is_holder(facts, survey->self) && plan->loads[slot] == LOAD_NOTHING &&
           !slot_set_has(&own->in_memory, slot) && !slot_set_has(&own->restored, slot) &&
           !slot_set_has(&plan->waiting, slot) && !slot_set_has(&plan->stuck, slot);
}

/* Doubt outlasts a view's decision: the other holder may have gone down since, or a node without
 * that doubt may have proposed it. But all claims of a cut are equal. */
static bool absent_may_have_more(const struct survey *survey, const struct slot_facts *facts)
{
    if (facts->is_decided) {
        return facts->is_doubted && find_demand(survey, facts).kind != DEMAND_CUT;
    }
    return facts->absent >= 0 && !facts->whole;
}

static void plan_slot(const struct survey *survey, const struct slot_facts *facts,
                      struct recovery_plan *plan)
{
    const bool is_restored = slot_set_has(&survey->all[survey->self]->restored, facts->slot);
    if (absent_may_have_more(survey, facts)) {
        wait_for_holder(facts, plan);
        /* That node may have gone down after this copy was loaded. */
        plan->must_not_serve = plan->must_not_serve || is_restored;
        return;
    }
    if (is_restored) {
        return;
    }
    slot_set_put(&plan->decided, facts->slot, facts->is_decided);
    plan->loads[facts->slot] = (uint8_t)(facts->is_decided ? plan_decided(survey, facts, plan)
                                                           : plan_undecided(survey, facts, plan));
}

void recovery_plan(const struct view *view, int self, const struct holdings *const *all,
                   struct recovery_plan *plan)
{
    const struct recovery *recovery = &view->persistence.recovery;
    struct survey survey = {
        .view = view, .all = all, .self = self, .decided_below = recovery->epoch};
    for (size_t i = 0; i < view->node_count; i++) {
        if (all[i] != NULL && has_cut_after(all[i], recovery)) {
            survey.decided_below = 0;
        }
        survey.accepts_loss = survey.accepts_loss || (all[i] != NULL && all[i]->accepts_loss);
        survey.has_damage = survey.has_damage || (all[i] != NULL && all[i]->is_damaged);
    }
    survey.left_out = join_claims(&survey, recovery->cut).left_out;
    *plan = (struct recovery_plan){.awaited = -1};
    if (must_decide(&survey, plan)) {
        plan->must_not_serve = true;
        return;
    }
    *plan = (struct recovery_plan){.awaited = -1};
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        const struct slot_facts facts = look_at(&survey, (uint16_t)slot);
        if (!facts.is_kept) {
            plan_slot(&survey, &facts, plan);
        }
        slot_set_put(&plan->lacked, slot, is_lacked(&survey, &facts, plan));
    }
}

/* All before the last claim that has the slot. */
static struct disk_target last_claim_of(const struct disk_index *index, uint16_t slot)
{
    struct disk_target last = {0};
    uint64_t last_cut = 0;
    for (size_t i = 0; i < index->claim_count; i++) {
        const uint64_t cut = index->claims[i].claim.cut;
        const struct disk_target target = disk_index_cut(index, slot, cut);
        if (cut > last_cut && disk_index_needs(index, slot, target) != 0) {
            last = (struct disk_target){target.place, UINT64_MAX};
            last_cut = cut;
        }
    }
    return last;
}

static struct disk_target first_return_of(const struct disk_index *index, uint16_t slot,
                                          uint64_t above)
{
    for (size_t i = 0; i < index->claim_count; i++) {
        const uint64_t cut = index->claims[i].claim.cut;
        if (cut <= above || !persistence_is_last_count(cut)) {
            continue;
        }
        const struct disk_target target = disk_index_cut(index, slot, cut);
        if (disk_index_needs(index, slot, target) != 0) {
            return target;
        }
    }
    return (struct disk_target){0};
}

struct disk_target recovery_target(const struct recovery *recovery, const struct disk_index *index,
                                   uint16_t slot, enum load_kind kind)
{
    struct disk_target first = {0};
    struct disk_target second = {0};
    switch (kind) {
    case LOAD_NOTHING:
    case LOAD_MEMORY:
    case LOAD_EMPTY: return first;
    case LOAD_RESULT: return disk_index_cut(index, slot, recovery->result);
    case LOAD_CUT: return disk_index_cut(index, slot, recovery->cut);
    case LOAD_RETURN: return first_return_of(index, slot, recovery->cut);
    case LOAD_WHOLE_RETURN: return first_return_of(index, slot, recovery->result);
    case LOAD_FORMER:
    case LOAD_FORMER_BELOW_CUT:
        first = disk_index_all(index);
        second = last_claim_of(index, slot);
        first.limit = second.limit = kind == LOAD_FORMER ? UINT64_MAX : recovery->cut;
        break;
    case LOAD_ALL: return disk_index_all(index);
    case LOAD_BELOW_CUT:
        first = second = disk_index_all(index);
        first.limit = recovery->cut;
        break;
    case LOAD_SALVAGE:
        first = disk_index_all(index);
        second = disk_index_before_damage(index);
        break;
    }
    if (disk_index_needs(index, slot, first) != 0) {
        return first;
    }
    return disk_index_needs(index, slot, second) != 0 ? second : (struct disk_target){0};
}

bool recovery_is_under_way(const struct view *view)
{
    const uint64_t epoch = view->persistence.recovery.epoch;
    bool any = false;
    for (uint32_t slot = 0; slot < SLOT_COUNT && epoch != 0 && !any; slot++) {
        any = view_slot_last_up(view, (uint16_t)slot) < epoch;
    }
    return any;
}
