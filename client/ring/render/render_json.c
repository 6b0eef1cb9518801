#include "client/ring/render/render_json.h"

#include "base/text.h"
#include "client/ring/render/render_groups.h"
#include "client/ring/render/render_pins.h"
#include "client/ring/shared/json_parts.h"
#include "ring/diagnosis/json.h"
#include "ring/diagnosis/zone_loss.h"
#include "ring/view/naming.h"

static json_t *node_json(const struct summary *summary, size_t index)
{
    const struct view_node *node = &summary->view->nodes[index];
    const struct node_summary *counted = &summary->nodes[index];
    const struct node_info *info = &counted->info;
    json_t *view =
        json_pack("{s:i, s:i, s:I, s:o, s:s, s:b, s:b, s:o, s:o, s:o, s:b, s:i, s:i, s:f}",
                  "http_port", node->http_port, "bus_port", node->bus_port, "incarnation",
                  (json_int_t)node->incarnation, "zone", json_parts_text(node->zone), "status",
                  summary_status_name(node->status), "leaving", node->leaving, "removing",
                  node->removing, "weight", json_parts_weight(node->weight_current),
                  "weight_target", json_parts_weight(node->weight_target), "weight_asked",
                  json_parts_weight(node->weight_asked), "voter",
                  view_is_voter(summary->view, &node->id), "primaries", (int)counted->primaries,
                  "replicas", (int)counted->replicas, "primaries_due", counted->due);
    json_t *asked = json_pack(
        "{s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "answers", info->answers,
        "version", info->version[0] == '\0' ? json_null() : json_parts_text(info->version), "epoch",
        json_parts_count(info->epoch), "feature_level", json_parts_count(info->feature_level),
        "feature_level_max", json_parts_count(info->feature_level_max), "lease_ms_left",
        json_parts_count(info->lease_ms_left), "keys", json_parts_count(info->keys), "memory_bytes",
        json_parts_count(info->memory_bytes), "ops_per_second",
        json_parts_count(info_all_ops(info)), "lag_bytes", json_parts_count(counted->lag_bytes),
        "slots_waiting", json_parts_count(info->slots_waiting));
    const uint32_t *waits = counted->waits.slots;
    json_t *waited = json_pack("{s:{s:i, s:i, s:i}}", "slots_that_wait_for_it", "to_be_served",
                               (int)waits[WAIT_TO_BE_SERVED], "to_move", (int)waits[WAIT_TO_MOVE],
                               "for_a_copy", (int)waits[WAIT_FOR_COPY]);
    json_t *all = json_parts_join(json_parts_join(json_parts_identity(node), view), asked);
    json_t *disk =
        json_pack("{s:o, s:o, s:o}", "disk_bytes", json_parts_count(info->disk_bytes), "disk_error",
                  info->disk_error[0] == '\0' ? json_null() : json_parts_text(info->disk_error),
                  "loaded_percent", json_parts_count(info->loaded_percent));
    all = json_parts_join(
        all,
        json_pack("{s:o}", "trouble", trouble_json(summary->view, index, summary_policy(summary))));
    all = json_parts_join(all,
                          json_pack("{s:o, s:o}", "flash_size", json_parts_count(info->flash_size),
                                    "flash_value_bytes", json_parts_count(info->flash_bytes)));
    return json_parts_join(json_parts_join(all, disk), waited);
}

static json_t *imbalance_json(const struct imbalance *imbalance)
{
    return json_pack("{s:f, s:f, s:f, s:f}", "slots", imbalance->slots, "keys", imbalance->keys,
                     "bytes", imbalance->bytes, "ops", imbalance->ops);
}

static json_t *advice_json(const struct summary *summary)
{
    const struct advice *advice = &summary->advice;
    json_t *groups = json_array();
    for (size_t i = 0; i < advice->count; i++) {
        struct buf command = {0};
        advice_write_command(&command, &advice->groups[i], summary->view);
        groups = json_parts_append(
            groups, command.failed ? NULL
                                   : json_pack("{s:s%, s:I}", "command", buf_head(&command),
                                               buf_size(&command), "crossing_per_minute",
                                               (json_int_t)advice->groups[i].per_minute));
        buf_deinit(&command);
    }
    return groups;
}

static json_t *zones_json(const struct summary *summary)
{
    json_t *zones = json_array();
    for (struct zone_loss loss = {.zone = ""}; zone_loss_next(summary, &loss);) {
        zones = json_parts_append(
            zones, json_pack("{s:o, s:b, s:i, s:i}", "zone", json_parts_text(loss.zone),
                             "survives_loss", loss.outcome == ZONE_SURVIVES, "voters_left",
                             (int)loss.voters_left, "slots_lost", (int)loss.slots_lost));
    }
    return zones;
}

static json_t *warnings_json(const struct findings *findings)
{
    json_t *texts = json_array();
    for (size_t i = 0; i < findings->count; i++) {
        if (findings->items[i].severity > SEVERITY_NOTICE) {
            texts = json_parts_append(texts, json_parts_text(findings->items[i].text));
        }
    }
    return texts;
}

static json_t *pins_with_contents_json(const struct view *view, const struct pin_contents *contents)
{
    json_t *pins = json_array();
    for (size_t i = 0; i < view->pins_target.count; i++) {
        const struct pin *pin = &view->pins_target.items[i];
        const struct bytes tag = pin_contents_tag(&contents[i]);
        json_t *more =
            json_pack("{s:o, s:o}", "bytes",
                      json_parts_count(contents[i].has_size ? contents[i].bytes : INFO_UNKNOWN),
                      "sample_tag", tag.size > 0 ? text_json(tag) : json_null());
        pins = json_parts_append(pins, json_parts_join(pin_json(view, pin), more));
    }
    return pins;
}

json_t *render_status_json(const struct summary *summary, const struct pin_contents *contents)
{
    const struct view *view = summary->view;
    json_t *nodes = json_array();
    for (size_t i = 0; i < view->node_count; i++) {
        nodes = json_parts_append(nodes, node_json(summary, i));
    }
    json_t *out = json_pack(
        "{s:o, s:s, s:I, s:i, s:i, s:b, s:b, s:i, s:i}", "cluster",
        json_parts_text(view->cluster_name), "cluster_id", naming_id(&view->cluster_id).text,
        "epoch", (json_int_t)view->epoch, "copies", view_least_copies(view), "copies_target",
        view_target_copies(view), "changing", view->changing, "turned_back", view->turned_back,
        "slots_changing", (int)summary->progress.slots_total, "slots_to_move",
        (int)(summary->progress.slots_total - summary->progress.slots_moved));
    json_t *more = json_pack("{s:i, s:i, s:I, s:I, s:o, s:o, s:o, s:o}", "slots_without_owner",
                             (int)summary->slots_without_owner, "slots_short",
                             (int)summary->slots_short, "keys", (json_int_t)summary->keys,
                             "memory_bytes", (json_int_t)summary->memory_bytes, "ops_per_second",
                             json_parts_count(summary->ops_per_second), "imbalance",
                             imbalance_json(&summary->imbalance), "nodes", nodes, "warnings",
                             warnings_json(&summary->findings));
    more = json_parts_join(more, json_pack("{s:o}", "findings", findings_json(summary)));
    const uint64_t percent = advice_compression_percent(&summary->advice);
    more = json_parts_join(more, json_pack("{s:o, s:o}", "advice", advice_json(summary),
                                           "keys_percent_if_compressed",
                                           json_parts_count(percent > 0 ? percent : INFO_UNKNOWN)));
    more = json_parts_join(more,
                           json_pack("{s:s, s:o}", "persist",
                                     persist_mode_name((enum persist_mode)view->persistence.mode),
                                     "persist_age_ms", json_parts_count(summary->persist_age_ms)));
    more = json_parts_join(more, json_pack("{s:o}", "replace_after_seconds",
                                           json_parts_count(summary_replace_after_s(summary))));
    more = json_parts_join(more, render_groups_json(view));
    more =
        json_parts_join(more, json_pack("{s:o}", "pins", pins_with_contents_json(view, contents)));
    more = json_parts_join(
        more, json_pack("{s:o, s:I, s:o}", "zones", zones_json(summary), "refill_slots_left",
                        (json_int_t)summary->refill_slots, "refill_seconds_left",
                        json_parts_count(summary->refill_seconds > 0 ? summary->refill_seconds
                                                                     : INFO_UNKNOWN)));
    return json_parts_join(out, more);
}

static json_t *key_json(const struct view *view, const char *key)
{
    const uint16_t slot = key_groups_slot(view->groups, bytes_of(key));
    const struct pin *pin = pins_find(&view->pins_target, slot);
    json_t *out = json_parts_join(json_pack("{s:o}", "key", json_parts_text(key)),
                                  json_parts_place(view, slot));
    return json_parts_join(
        out, json_pack("{s:o}", "pin", pin == NULL ? json_null() : pin_json(view, pin)));
}

json_t *render_slots_json(const struct view *view, char *const *keys, int count)
{
    json_t *out = json_array();
    for (int i = 0; i < count; i++) {
        out = json_parts_append(out, key_json(view, keys[i]));
    }
    return out;
}

static json_t *load_json(const struct load *load, uint32_t weight, bool has_ops)
{
    return json_pack("{s:o, s:I, s:I, s:I, s:o}", "weight", json_parts_weight(weight), "slots",
                     (json_int_t)load->slots, "keys", (json_int_t)load->keys, "bytes",
                     (json_int_t)load->bytes, "ops_per_second",
                     has_ops ? json_real(load->ops) : json_null());
}

static json_t *fullness_json(const struct node_fullness *node)
{
    if (node->room == 0) {
        return json_null();
    }
    return json_pack("{s:I, s:f, s:f, s:f}", "room_bytes", (json_int_t)node->room, "before",
                     node->before / node->room_before, "after", node->after / node->room,
                     "without_eviction", node->needed / node->room);
}

static json_t *obstacles_json(const struct proposal *proposal)
{
    const struct rebalance *rebalance = &proposal->rebalance;
    const struct view_node *nodes = proposal->view->nodes;
    json_t *slots = json_array();
    for (size_t i = 0; i < rebalance->heavy.listed_count; i++) {
        const struct heavy_slot *slot = &rebalance->heavy.listed[i];
        slots =
            json_parts_append(slots, json_pack("{s:i, s:s, s:f, s:s?}", "slot", slot->slot,
                                               "primary", naming_id(&nodes[slot->primary].id).text,
                                               "part", slot->part, "group", slot->group));
    }
    return json_pack("{s:o, s:o}", "heavy_slots", slots, "full_node",
                     rebalance->full_node < 0
                         ? json_null()
                         : json_string(naming_id(&nodes[rebalance->full_node].id).text));
}

static json_t *plan_node_json(const struct proposal *proposal, size_t index)
{
    const struct forecast *forecast = &proposal->forecast;
    const struct view_node *node = &proposal->view->nodes[index];
    bool remove = false;
    for (size_t i = 0; i < proposal->change.step_count; i++) {
        const struct change_step *step = &proposal->change.steps[i];
        remove = remove || (step->remove && node_id_equal(&step->id, &node->id));
    }
    json_t *loads = json_pack(
        "{s:b, s:o, s:o, s:o}", "remove", remove, "full",
        fullness_json(&proposal->fullness.nodes[index]), "before",
        load_json(&forecast->before[index], node->weight_current, forecast->has_ops), "after",
        load_json(&forecast->after[index], proposal->next->nodes[index].weight_target,
                  forecast->has_ops));
    return json_parts_join(json_parts_identity(node), loads);
}

static json_t *moves_back_json(const struct proposal *proposal)
{
    struct buf moves = {0};
    render_moves_back(&moves, proposal);
    json_t *out = moves.failed ? NULL : json_array();
    for (struct bytes rest = buf_bytes(&moves); rest.size > 0;) {
        out = json_parts_append(out, text_json(text_take_line(&rest)));
    }
    buf_deinit(&moves);
    return out;
}

json_t *render_plan_json(const struct proposal *proposal, const char *outcome)
{
    const struct forecast *forecast = &proposal->forecast;
    json_t *out = json_pack("{s:s, s:s, s:b}", "change", ring_change_name(proposal->request.kind),
                            "outcome", outcome, "nothing_to_do", proposal->next == NULL);
    if (proposal->request.kind == CHANGE_REBALANCE) {
        out = json_parts_join(out, json_pack("{s:s, s:f, s:f}", "by",
                                             ring_balance_name(proposal->request.by),
                                             "imbalance_now", proposal->rebalance.imbalance_now,
                                             "imbalance_best", proposal->rebalance.imbalance_best));
        out = json_parts_join(out, obstacles_json(proposal));
    }
    if (proposal->request.kind == CHANGE_COPIES) {
        out = json_parts_join(out, json_pack("{s:i, s:i, s:I}", "copies_before",
                                             proposal->view->copies, "copies_after",
                                             (int)proposal->request.copies, "bytes_lacking",
                                             (json_int_t)proposal->fullness.most_evicted));
    }
    if (proposal->next == NULL) {
        return out;
    }
    json_t *nodes = json_array();
    for (size_t i = 0; i < proposal->view->node_count; i++) {
        nodes = json_parts_append(nodes, plan_node_json(proposal, i));
    }
    json_t *moves = json_pack(
        "{s:i, s:i, s:i, s:i, s:I, s:I, s:i}", "primaries_moved",
        (int)forecast->plan->primaries_moved, "primaries_least", (int)forecast->primaries_least,
        "copies_moved", (int)forecast->plan->copies_moved, "copies_least",
        (int)forecast->copies_least, "keys_moved", (json_int_t)forecast->keys_moved, "bytes_moved",
        (json_int_t)forecast->bytes_moved, "slots_unknown", (int)forecast->slots_unknown);
    json_t *more = json_pack("{s:f, s:I, s:b, s:o, s:o, s:o}", "seconds", forecast->seconds,
                             "bytes_per_second", (json_int_t)forecast->rate, "rate_assumed",
                             forecast->rate_assumed, "imbalance_before",
                             imbalance_json(&forecast->imbalance_before), "imbalance_after",
                             imbalance_json(&forecast->imbalance_after), "nodes", nodes);
    more = json_parts_join(more, json_pack("{s:o, s:o}", "pins", pins_json(proposal->next),
                                           "moves_back", moves_back_json(proposal)));
    json_t *evictions =
        json_pack("{s:I, s:I, s:I}", "keys_evicted", (json_int_t)proposal->fullness.keys_evicted,
                  "bytes_evicted", (json_int_t)proposal->fullness.bytes_evicted,
                  "kept_bytes_lacking", (json_int_t)proposal->shortage.bytes);
    return json_parts_join(json_parts_join(json_parts_join(out, moves), evictions), more);
}

json_t *render_progress_json(const struct progress *progress)
{
    const bool known = progress->bytes_known;
    json_t *slots =
        json_pack("{s:I, s:b, s:b, s:i, s:i, s:f}", "epoch", (json_int_t)progress->epoch,
                  "changing", progress->changing, "turned_back", progress->turned_back,
                  "slots_changing", (int)progress->slots.slots_total, "slots_moved",
                  (int)progress->slots.slots_moved, "fraction", progress->fraction);
    json_t *waits = json_pack("{s:o}", "waits_for",
                              progress->waits ? json_string(naming_id(&progress->waits_for.id).text)
                                              : json_null());
    json_t *bytes = json_pack(
        "{s:o, s:o, s:f, s:o, s:o, s:o}", "bytes_total",
        known ? json_integer((json_int_t)progress->bytes_total) : json_null(), "bytes_done",
        known ? json_integer((json_int_t)progress->bytes_done) : json_null(), "bytes_per_second",
        progress->bytes_per_second, "seconds_left",
        progress->seconds_left < 0 ? json_null() : json_real(progress->seconds_left),
        "pause_us_p99", json_parts_count(progress->pause_us_p99), "pause_us_max",
        json_parts_count(progress->pause_us_max));
    return json_parts_join(json_parts_join(slots, bytes), waits);
}
