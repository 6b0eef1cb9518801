#include "ring/diagnosis/summary.h"

#include "base/error.h"
#include "ring/diagnosis/due.h"
#include "ring/diagnosis/rules.h"
#include "ring/diagnosis/shortage.h"
#include "ring/view/lone.h"
#include "ring/view/naming.h"

#include <stdio.h>
#include <stdlib.h>

/* The weight in the ring, or the intended one, of each node that is up. */
static void list_weights(const struct view *view, bool intended, uint32_t *out)
{
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        const uint32_t weight = intended ? due_intended(node) : node->weight_current;
        out[i] = node->status == NODE_UP ? weight : 0;
    }
}

static int count_waits(struct summary *summary)
{
    const size_t count = summary->view->node_count;
    struct waits *waits = calloc(count + 1, sizeof(*waits));
    if (waits == NULL) {
        return TORC_ENOMEM;
    }
    waits_count(summary->view, waits);
    for (size_t i = 0; i < count; i++) {
        summary->nodes[i].waits = waits[i];
    }
    summary->waits_for = waits_find_gravest(summary->view, waits);
    free(waits);
    return TORC_OK;
}

static int count_due(struct summary *summary)
{
    const struct view *view = summary->view;
    uint32_t *weights = calloc(view->node_count + 1, sizeof(*weights));
    double *shares = calloc(view->node_count + 1, sizeof(*shares));
    const int result = weights == NULL || shares == NULL ? TORC_ENOMEM : TORC_OK;
    if (result == TORC_OK) {
        list_weights(view, false, weights);
        due_shares(weights, view->node_count, 1, shares);
        for (size_t i = 0; i < view->node_count; i++) {
            summary->nodes[i].due = SLOT_COUNT * shares[i];
        }
    }
    free(shares);
    free(weights);
    return result;
}

int summary_init(struct summary *out, const struct view *view)
{
    *out = (struct summary){.view = view};
    out->nodes = calloc(view->node_count + 1, sizeof(*out->nodes));
    if (out->nodes == NULL) {
        return TORC_ENOMEM;
    }
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        size_t count = view_owners(view, (uint16_t)slot, owners);
        out->slots_without_owner += count == 0;
        const bool is_served = count > 0 && view->nodes[owners[0]].status == NODE_UP;
        out->slots_unserved += !is_served;
        out->slots_by_copies[count] += is_served;
        out->slots_short += count > 0 && count < view_healthy_copies(view);
        for (size_t rank = 0; rank < count; rank++) {
            struct node_summary *node = &out->nodes[owners[rank]];
            node->primaries += rank == 0;
            node->replicas += rank > 0;
        }
    }
    for (size_t i = 0; i < view->node_count; i++) {
        info_read(&out->nodes[i].info, (struct bytes){NULL, 0});
        out->nodes[i].lag_bytes = INFO_UNKNOWN;
    }
    out->progress = summary_progress(view);
    int result = count_due(out);
    if (result == TORC_OK) {
        result = count_waits(out);
    }
    if (result != TORC_OK) {
        summary_deinit(out);
    }
    return result;
}

void summary_deinit(struct summary *summary)
{
    free(summary->nodes);
    findings_deinit(&summary->findings);
    advice_deinit(&summary->advice);
    *summary = (struct summary){.view = NULL};
}

const char *summary_status_name(enum node_status status)
{
    switch (status) {
    case NODE_UP: return "up";
    case NODE_SYNCING: return "syncing";
    case NODE_DOWN: return "down";
    }
    return "unknown";
}

const char *summary_state_name(const struct summary *summary, size_t index)
{
    const struct view_node *node = &summary->view->nodes[index];
    if (node->status != NODE_DOWN && !summary_runs(summary, index)) {
        return "silent";
    }
    if (node->status == NODE_UP && (node->removing || node->leaving)) {
        return node->removing ? "removing" : "leaving";
    }
    if (node->trouble.set_aside) {
        return trouble_is_excluded(node) ? "excluded" : "aside";
    }
    if (summary_lacks_lease(summary, index)) {
        return "no lease";
    }
    if (node->status == NODE_SYNCING && summary->nodes[index].info.loaded_percent != INFO_UNKNOWN) {
        return "loading";
    }
    if (node->status == NODE_UP && node->trouble.kind != TROUBLE_NONE) {
        const bool is_slow =
            node->trouble.kind == TROUBLE_SLOW || node->trouble.kind == TROUBLE_SLOW_DISK;
        return is_slow ? "slow" : "faulty";
    }
    return summary_status_name(node->status);
}

struct change_progress summary_progress(const struct view *view)
{
    struct change_progress progress = {0};
    for (unsigned slot = 0; view->changing && slot < SLOT_COUNT; slot++) {
        uint16_t placed[COPIES_MAX];
        uint16_t other[COPIES_MAX];
        const size_t placed_count = view_owners_placed(view, (uint16_t)slot, placed);
        const size_t other_count = view_owners_other(view, (uint16_t)slot, other);
        if (placed_count != other_count ||
            memcmp(placed, other, placed_count * sizeof(placed[0])) != 0) {
            progress.slots_total++;
            progress.slots_moved += view_slot_moved(view, (uint16_t)slot);
        }
    }
    return progress;
}

void summary_note_awaited(struct summary *summary, struct bytes id, uint64_t slots)
{
    size_t index = 0;
    if (info_is_above(slots, 0) && summary->slots_unserved > 0 &&
        naming_find(summary->view, id, &index) == 1 &&
        summary->view->nodes[index].status == NODE_DOWN) {
        uint32_t *most = &summary->nodes[index].awaiting_slots;
        *most = slots > *most ? (uint32_t)slots : *most;
        summary->waits_for = (int)index;
    }
}

size_t summary_find_tenant(const struct summary *summary, const char *name)
{
    size_t i = 0;
    while (i < summary->tenant_count && strcmp(summary->tenants[i].name, name) != 0) {
        i++;
    }
    return i;
}

/* Each node refuses writes by the sum that it knows, so the largest sum counts. */
static void read_tenants(struct summary *summary, struct bytes info)
{
    for (struct info_tenant tenant; info_next_tenant(&info, &tenant);) {
        const size_t i = summary_find_tenant(summary, tenant.name);
        if (i < TENANTS_MAX && tenant.bytes >= summary->tenants[i].bytes) {
            summary->tenants[i] = tenant;
            summary->tenant_count += i == summary->tenant_count;
        }
    }
}

void summary_read_info(struct summary *summary, size_t index, struct bytes info)
{
    struct replica_lag replica;
    struct node_info read;
    info_read(&read, info);
    if (!node_id_is_zero(&read.id) && !node_id_equal(&read.id, &summary->view->nodes[index].id)) {
        summary->nodes[index].has_successor =
            true; /* which is asked for itself, once it is a member */
        return;
    }
    summary->nodes[index].info = read;
    summary_note_awaited(summary, bytes_of(read.awaited_node), read.waiting_slots);
    read_tenants(summary, info);
    info_add_current_slots(info, &summary->current_slots);
    advice_read(&summary->advice, info);
    advice_count(&summary->advice, &read);
    while (info_next_replica(&info, &replica)) {
        const int found = view_find(summary->view, &replica.id);
        if (found >= 0) {
            uint64_t *lag = &summary->nodes[found].lag_bytes;
            *lag = *lag == INFO_UNKNOWN ? replica.bytes : *lag + replica.bytes;
        }
    }
}

void summary_read_seed(struct summary *summary, const char *address, struct bytes info)
{
    struct stray_node stray;
    info_read(&stray.info, info);
    stray.index = view_find(summary->view, &stray.info.id);
    if (node_id_is_zero(&stray.info.id) ||
        (stray.index >= 0 && summary->nodes[stray.index].info.answers)) {
        return;
    }
    if (stray.index >= 0) {
        summary_read_info(summary, (size_t)stray.index, info);
    }
    if (summary->stray.address[0] == '\0') {
        (void)snprintf(stray.address, sizeof(stray.address), "%s", address);
        summary->stray = stray;
    }
}

static void add_up(struct summary *summary)
{
    summary->ops_per_second = summary->persist_age_ms = INFO_UNKNOWN;
    summary->is_stalled = shortage_stalls_change(summary);
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        summary->keys += info_or_zero(info->keys);
        summary->memory_bytes += info_or_zero(info->memory_bytes);
        summary->disk_bytes += info_or_zero(info->disk_bytes);
        summary->flash_size += info_or_zero(info->flash_size);
        summary->flash_bytes += info_or_zero(info->flash_bytes);
        summary->refill_slots += info_or_zero(info->refill_slots);
        if (!summary->is_stalled && info_or_zero(info->refill_seconds) > summary->refill_seconds) {
            summary->refill_seconds = info->refill_seconds;
        }
        if (info->persist_age_ms < summary->persist_age_ms) { /* some nodes learn of a save late */
            summary->persist_age_ms = info->persist_age_ms;
        }
        if (info->ops_per_second != INFO_UNKNOWN) {
            summary->ops_per_second = info_or_zero(summary->ops_per_second) + info->ops_per_second;
        }
    }
}

/* Scratch for the balance: five times node_count. */
struct scratch {
    double *shares;
    double *others;
    double *share_copies;
    double *other_copies;
    double *has;
};

/* Nodes that do not answer are left out: nothing is due to them. */
static void leave_out_silent(const struct summary *summary, double *shares)
{
    for (size_t i = 0; i < summary->view->node_count; i++) {
        shares[i] = summary->nodes[i].info.answers ? shares[i] : 0;
    }
}

static void judge_balance(struct summary *summary, const struct scratch *scratch, uint32_t *weights)
{
    const struct view *view = summary->view;
    const size_t count = view->node_count;
    const struct due_by slots = {scratch->shares, NULL};
    const struct due_by as_primary = {scratch->shares, scratch->others};
    const struct due_by held = {scratch->share_copies, scratch->other_copies};
    list_weights(view, false, weights);
    due_shares(weights, count, 1, scratch->shares);
    due_shares(weights, count, view->copies, scratch->share_copies);
    list_weights(view, true, weights);
    due_shares(weights, count, 1, scratch->others);
    due_shares(weights, count, view->copies, scratch->other_copies);
    for (size_t i = 0; i < count; i++) {
        scratch->has[i] = summary->nodes[i].primaries;
    }
    summary->imbalance.slots = due_excess(scratch->has, &slots, count);
    leave_out_silent(summary, scratch->shares);
    leave_out_silent(summary, scratch->others);
    leave_out_silent(summary, scratch->share_copies);
    leave_out_silent(summary, scratch->other_copies);
    for (size_t i = 0; i < count; i++) {
        scratch->has[i] = (double)info_or_zero(summary->nodes[i].info.keys);
    }
    summary->imbalance.keys = due_excess(scratch->has, &held, count);
    for (size_t i = 0; i < count; i++) {
        scratch->has[i] = (double)info_or_zero(info_all_ops(&summary->nodes[i].info));
    }
    summary->imbalance.ops = due_excess(scratch->has, &as_primary, count);
    for (size_t i = 0; i < count; i++) {
        scratch->has[i] = (double)info_or_zero(summary->nodes[i].info.memory_bytes);
    }
    summary->imbalance.bytes = due_excess(scratch->has, &held, count);
    due_parts((double)summary->memory_bytes, &held, count, scratch->has);
    for (size_t i = 0; i < count; i++) {
        summary->nodes[i].due_bytes = scratch->has[i];
    }
}

static int find_balance(struct summary *summary)
{
    const size_t count = summary->view->node_count;
    double *numbers = calloc(5 * count + 1, sizeof(*numbers));
    uint32_t *weights = calloc(count + 1, sizeof(*weights));
    const int result = numbers == NULL || weights == NULL ? TORC_ENOMEM : TORC_OK;
    if (result == TORC_OK) {
        const struct scratch scratch = {numbers, numbers + count, numbers + 2 * count,
                                        numbers + 3 * count, numbers + 4 * count};
        judge_balance(summary, &scratch, weights);
    }
    free(weights);
    free(numbers);
    return result;
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static int find_clock(struct summary *summary)
{
    uint64_t *clocks = calloc(summary->view->node_count + 1, sizeof(*clocks));
    size_t count = 0;
    if (clocks == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < summary->view->node_count; i++) {
        if (summary->nodes[i].info.clock_us != INFO_UNKNOWN) {
            clocks[count++] = summary->nodes[i].info.clock_us;
        }
    }
    qsort(clocks, count, sizeof(clocks[0]), compare_numbers);
    summary->clock_us = count == 0 ? 0 : clocks[(count - 1) / 2];
    free(clocks);
    return TORC_OK;
}

/* A lease shows a majority too: the caller may be unable to reach voters that run. */
static void look_at_nodes(struct summary *summary)
{
    const struct view *view = summary->view;
    size_t silent_voters = 0;
    bool any_has_lease = false;
    summary->slots_served = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        const bool runs = summary_runs(summary, i);
        any_has_lease = any_has_lease || info_is_above(summary->nodes[i].info.lease_ms_left, 0);
        silent_voters += !runs && view_is_voter(view, &node->id);
        summary->has_zones = summary->has_zones || summary_zone(summary, i)[0] != '\0';
        summary->any_is_set_aside =
            summary->any_is_set_aside || trouble_stage(node) == STAGE_SET_ASIDE;
        if (node->status == NODE_UP && runs && !summary_lacks_lease(summary, i)) {
            summary->slots_served += summary->nodes[i].primaries;
        }
    }
    summary->has_majority =
        any_has_lease || silent_voters == 0 || 2 * silent_voters < view->voter_count;
}

int summary_judge(struct summary *summary)
{
    add_up(summary);
    look_at_nodes(summary);
    advice_consider_rest(&summary->advice, summary->view);
    int result = find_balance(summary);
    if (result == TORC_OK) {
        result = find_clock(summary);
    }
    return result == TORC_OK ? rules_apply(summary) : result;
}

uint32_t summary_slots_awaiting(const struct summary *summary, size_t index)
{
    const struct node_summary *node = &summary->nodes[index];
    const uint32_t by_view = node->waits.slots[WAIT_TO_BE_SERVED];
    if (!summary->has_majority || summary->view->nodes[index].status != NODE_DOWN) {
        return 0;
    }
    return by_view > node->awaiting_slots ? by_view : node->awaiting_slots;
}

struct set_aside_policy summary_policy(const struct summary *summary)
{
    struct set_aside_policy policy = {.min_replicas = 0};
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (info_is_above(info->min_replicas, policy.min_replicas)) {
            policy.min_replicas = (unsigned)info->min_replicas;
        }
        policy.only_reports = policy.only_reports || info->slow_node_ms == 0;
        policy.never_excludes = policy.never_excludes || info->slow_node_copies_min == 0;
        policy.keeps_keys = policy.keeps_keys || info_is_above(info->slow_node_copies_min, 1);
    }
    return policy;
}

uint64_t summary_replace_after_s(const struct summary *summary)
{
    uint64_t shortest = INFO_UNKNOWN;
    bool is_known = false;
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (!info->answers || info->replace_after_s == INFO_UNKNOWN) {
            continue;
        }
        is_known = true;
        if (info->replace_after_s > 0 && info->replace_after_s < shortest) {
            shortest = info->replace_after_s;
        }
    }
    return is_known && shortest == INFO_UNKNOWN ? 0 : shortest;
}

static uint64_t counter_at(const struct node_info *info, size_t offset)
{
    return *(const uint64_t *)((const char *)info + offset);
}

double summary_rate(const struct summary *summary, size_t index, size_t offset)
{
    const struct summary *earlier = summary->earlier;
    const int found =
        earlier == NULL ? -1 : view_find(earlier->view, &summary->view->nodes[index].id);
    if (found < 0) {
        return 0;
    }
    const struct node_info *now = &summary->nodes[index].info;
    const struct node_info *before = &earlier->nodes[found].info;
    /* Counters begin again at a restart, and at CONFIG RESETSTAT. */
    if (now->incarnation != before->incarnation ||
        !info_is_above(now->clock_us, before->clock_us) ||
        !info_is_above(counter_at(now, offset), counter_at(before, offset))) {
        return 0;
    }
    return 1e6 * (double)(counter_at(now, offset) - counter_at(before, offset)) /
           (double)(now->clock_us - before->clock_us);
}
