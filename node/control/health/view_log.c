#include "node/control/health/view_log.h"
#include "ring/diagnosis/summary.h"
#include "ring/feature_level.h"
#include "ring/view/naming.h"
#include "ring/view/view_pins.h"

#include <inttypes.h>

#define WEIGHTS_SHOWN_MAX 3
#define PINS_SHOWN_MAX 4

struct log_event view_log_event(const struct view *before, const struct view *view,
                                enum log_event_kind kind, enum log_level level)
{
    return (struct log_event){.kind = before == NULL ? LOG_EVENT_NONE : kind,
                              .level = level,
                              .after_epoch = before == NULL ? 0 : before->epoch,
                              .epoch = view->epoch};
}

static void log_members(const struct log *log, const struct view *before, const struct view *view)
{
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *member = &view->nodes[i];
        const int index = before == NULL ? -1 : view_find(before, &member->id);
        const struct view_node *was = index < 0 ? NULL : &before->nodes[index];
        if (was == NULL || was->status != member->status || was->leaving != member->leaving) {
            const bool has_failed = member->status == NODE_DOWN && was != NULL &&
                                    was->status != NODE_DOWN && !was->leaving && !member->leaving;
            log_event(
                log,
                view_log_event(before, view, LOG_EVENT_NODE, has_failed ? LOG_WARNING : LOG_INFO),
                "%s %s %s%s", naming_label(member).text,
                before != NULL && was == NULL ? "has joined, and is" : "is",
                summary_status_name(member->status), member->leaving ? ", leaving" : "");
        }
    }
    for (size_t i = 0; before != NULL && i < before->node_count; i++) {
        if (view_find(view, &before->nodes[i].id) < 0) {
            log_event(log, view_log_event(before, view, LOG_EVENT_NODE, LOG_INFO),
                      "%s is removed from the cluster", naming_label(&before->nodes[i]).text);
        }
    }
}

static void log_deleted_pins(const struct log *log, const struct view *before,
                             const struct view *view)
{
    for (size_t i = 0; i < before->pins_target.count; i++) {
        const struct pin *pin = &before->pins_target.items[i];
        bool has_lost_node = false;
        for (size_t rank = 0; rank < pin->owner_count; rank++) {
            has_lost_node = has_lost_node || view_find(view, &pin->owners[rank]) < 0;
        }
        if (has_lost_node) {
            log_event(log, view_log_event(before, view, LOG_EVENT_RING, LOG_INFO),
                      "the pin of slot %u is deleted, since one of its nodes is removed",
                      pin->slot);
        }
    }
}

/* Says what the target ring does with the slot. */
static void describe_pin(const struct view *view, uint16_t slot, struct buf *out)
{
    const struct pin *pin = pins_find(&view->pins_target, slot);
    buf_append_format(out, "; %s", naming_slot(view, slot).text);
    buf_append_text(out, pin == NULL ? " is unpinned" : " is pinned to");
    for (size_t rank = 0; pin != NULL && rank < pin->owner_count; rank++) {
        buf_append_format(out, " %s", naming_short_id(&pin->owners[rank]).text);
    }
}

static void describe_pin_changes(const struct view *view, struct buf *out)
{
    size_t count = 0;
    for (size_t i = 0; i < view->pins_target.count; i++) {
        const struct pin *pin = &view->pins_target.items[i];
        if (view_pins_is_new(view, pin) && count++ < PINS_SHOWN_MAX) {
            describe_pin(view, pin->slot, out);
        }
    }
    for (size_t i = 0; i < view->pins_current.count; i++) {
        const uint16_t slot = view->pins_current.items[i].slot;
        if (pins_find(&view->pins_target, slot) == NULL && count++ < PINS_SHOWN_MAX) {
            describe_pin(view, slot, out);
        }
    }
    if (count > PINS_SHOWN_MAX) {
        buf_append_format(out, "; and the pins of %zu more", count - PINS_SHOWN_MAX);
    }
}

static void describe_change(const struct view *view, struct buf *out)
{
    size_t count = 0;
    buf_append_text(out, view->turned_back ? "slots begin to move back" : "slots begin to move");
    if (view_target_copies(view) != view->copies) {
        buf_append_format(out, "; copies: %u to %u", view->copies, view_target_copies(view));
    }
    describe_pin_changes(view, out);
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *member = &view->nodes[i];
        if (member->weight_target != member->weight_current && count++ < WEIGHTS_SHOWN_MAX) {
            buf_append_format(out, "; weight of %s: %g to %g", naming_label(member).text,
                              (double)member->weight_current / WEIGHT_UNIT,
                              (double)member->weight_target / WEIGHT_UNIT);
        }
    }
    if (count > WEIGHTS_SHOWN_MAX) {
        buf_append_format(out, "; and the weights of %zu more", count - WEIGHTS_SHOWN_MAX);
    }
}

void view_log(const struct log *log, const struct view *before, const struct view *view)
{
    const struct log_event event = view_log_event(before, view, LOG_EVENT_RING, LOG_INFO);
    log_info(log, "view %" PRIu64 ": %zu nodes%s", view->epoch, view->node_count,
             view->changing ? ", slots are moving" : "");
    log_members(log, before, view);
    if (before == NULL) {
        return;
    }
    log_deleted_pins(log, before, view);
    if (level_rises(before->level, view->level)) {
        log_event(log, event,
                  "the feature level has risen from %u to %u. Releases that lack this level can no "
                  "longer join",
                  before->level, view->level);
    }
    if (view->keeps_older != before->keeps_older) {
        log_event(log, view_log_event(before, view, LOG_EVENT_SETTING, LOG_INFO),
                  "last-copy-lost is now %s", view->keeps_older ? "older" : "empty");
    }
    if (view->changing && view_ring_tag(view) != view_ring_tag(before)) {
        struct buf text = {0};
        describe_change(view, &text);
        log_event(log, event, "%.*s", (int)buf_size(&text), text.failed ? "" : buf_head(&text));
        buf_deinit(&text);
    } else if (before->changing && !view->changing) {
        log_event(log, event, "all slots have moved");
    }
}
