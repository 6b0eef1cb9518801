#include "client/ring/render/render_pins.h"

#include "base/text.h"
#include "ring/view/naming.h"
#include "ring/view/view_pins.h"

#define OWNERS_COLUMN 12 /* the width of the slot and the state */
#define BYTES_WIDTH 5

static void append_owners(struct buf *out, const struct view *view, const uint16_t *owners,
                          size_t count)
{
    for (size_t rank = 0; rank < count; rank++) {
        char address[CELL_SIZE];
        cells_address(address, view, owners[rank]);
        buf_append_format(out, " %s", address);
    }
    buf_append_text(out, "\n");
}

/* " {tag}", cut to `width` columns. The tag is a user's text, so it is escaped. */
static void append_tag(struct buf *out, struct bytes tag, size_t width)
{
    struct buf text = {0};
    cells_key(&text, tag);
    const size_t room = width - (sizeof(" {}") - 1);
    const bool is_cut = buf_size(&text) > room;
    buf_append_text(out, " {");
    buf_append(out, buf_head(&text), is_cut ? room - 1 : buf_size(&text));
    buf_append_text(out, is_cut ? "~}" : "}");
    out->failed = out->failed || text.failed;
    buf_deinit(&text);
}

/* The keys of a group are in its slot whatever their tags, so its name takes the tag's place. */
static void append_contents(struct buf *out, const struct view *view, const struct pin *pin,
                            const struct pin_contents *contents)
{
    char bytes[CELL_SIZE] = "?";
    if (contents->has_size) {
        cells_number(bytes, (double)contents->bytes, 1024);
    }
    buf_append_format(out, " %*s", BYTES_WIDTH, bytes);
    const char *group = naming_group_in(view, pin->slot);
    if (group != NULL) {
        buf_append_format(out, " (%s)", group);
    } else if (contents->tag_size > 0) {
        const size_t column =
            OWNERS_COLUMN + (size_t)pin->owner_count * (1 + NAMING_SHORT_ID_SIZE) + 1 + BYTES_WIDTH;
        append_tag(out, pin_contents_tag(contents), RENDER_WIDTH - column);
    }
}

static void render_pin(struct buf *out, const struct view *view, const struct pin *pin,
                       const struct pin_contents *contents, struct look look)
{
    const char *why_idle = view_pins_why_idle(view_pins_state(view, pin));
    const char *state = why_idle != NULL                 ? "idle"
                        : view_pins_is_moving(view, pin) ? "moving"
                                                         : "pinned";
    buf_append_format(out, "%5u %s%-6s%s", pin->slot,
                      why_idle != NULL ? cells_colour(look, COLOUR_YELLOW) : "", state,
                      why_idle != NULL ? cells_colour(look, COLOUR_NONE) : "");
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        buf_append_format(out, " %s", naming_short_id(&pin->owners[rank]).text);
    }
    append_contents(out, view, pin, contents);
    buf_append_text(out, "\n");
    if (why_idle != NULL) {
        buf_append_format(out, "%13s%s\n", "", why_idle);
    }
}

void render_pins(struct buf *out, const struct view *view, const struct pin_contents *contents,
                 struct look look)
{
    const struct pins *pins = &view->pins_target;
    if (pins->count == 0) {
        return;
    }
    buf_append_format(
        out, "\n%s slot state  pins, %zu of %d: primary, replicas, bytes, (key group) or {tag}%s\n",
        cells_colour(look, COLOUR_BOLD), pins->count, PINS_MAX, cells_colour(look, COLOUR_NONE));
    for (size_t i = 0; i < pins->count; i++) {
        render_pin(out, view, &pins->items[i], &contents[i], look);
    }
}

static void render_pin_change(struct buf *out, const struct view *next, uint16_t slot,
                              const char *verb)
{
    uint16_t owners[COPIES_MAX];
    buf_append_format(out, "%s %s\n  from", verb, naming_slot(next, slot).text);
    append_owners(out, next, owners, view_owners_placed(next, slot, owners));
    buf_append_text(out, "  to  ");
    append_owners(out, next, owners, view_owners_target(next, slot, owners));
}

void render_pin_changes(struct buf *out, const struct view *next)
{
    for (size_t i = 0; i < next->pins_target.count; i++) {
        const struct pin *pin = &next->pins_target.items[i];
        if (view_pins_is_new(next, pin)) {
            render_pin_change(out, next, pin->slot, "pin");
        }
    }
    for (size_t i = 0; i < next->pins_current.count; i++) {
        const uint16_t slot = next->pins_current.items[i].slot;
        if (pins_find(&next->pins_target, slot) == NULL) {
            render_pin_change(out, next, slot, "unpin");
        }
    }
}

static bool names_removed_node(const struct pin *pin, const struct change *change)
{
    bool names = false;
    for (size_t i = 0; i < change->step_count; i++) {
        for (size_t rank = 0; rank < pin->owner_count && change->steps[i].remove; rank++) {
            names = names || node_id_equal(&pin->owners[rank], &change->steps[i].id);
        }
    }
    return names;
}

/* The pins to which a change does the same. */
struct fate {
    size_t count;
    uint16_t slot; /* of the first one */
};

static void add_to_fate(struct fate *fate, const struct pin *pin)
{
    if (fate->count++ == 0) {
        fate->slot = pin->slot;
    }
}

static void render_fate(struct buf *out, struct fate fate, const char *warning, const char *what,
                        const char *why)
{
    if (fate.count == 0) {
        return;
    }
    buf_append_format(out, "%s the pin of slot %u %s", warning, fate.slot, what);
    if (fate.count > 1) {
        buf_append_format(out, ", like %zu more", fate.count - 1);
    }
    buf_append_format(out, ":\n         %s\n", why);
}

void render_pin_warnings(struct buf *out, const struct proposal *proposal, const char *warning)
{
    const struct view *now = proposal->view;
    const struct view *next = proposal->next;
    struct fate deleted = {0};
    struct fate rewritten = {0};
    struct fate idle[PIN_LOSES_ZONE + 1] = {0}; /* by state */
    for (size_t i = 0; i < next->pins_target.count; i++) {
        const struct pin *pin = &next->pins_target.items[i];
        const enum pin_state state = view_pins_state(next, pin);
        if (names_removed_node(pin, &proposal->change)) {
            add_to_fate(&deleted, pin);
        } else if (proposal->change.pins == NULL && view_pins_is_new(next, pin)) {
            add_to_fate(&rewritten, pin);
        } else if (state != PIN_APPLIES && view_pins_state(now, pin) == PIN_APPLIES) {
            add_to_fate(&idle[state], pin);
        }
    }
    render_fate(out, deleted, warning, "is deleted", "one of its nodes leaves the cluster");
    render_fate(out, rewritten, warning, "is rewritten",
                "it does not go back to a node that returns. The cluster chooses the\n"
                "         new owners when the change begins, and may choose other nodes");
    for (enum pin_state state = 0; state <= PIN_LOSES_ZONE; state++) {
        render_fate(out, idle[state], warning, "becomes idle", view_pins_why_idle(state));
    }
}

/* True for `drain`, and for a weight of 0. */
static bool drains(const struct proposal *proposal)
{
    const enum change_kind kind = proposal->request.kind;
    return kind == CHANGE_DRAIN || (kind == CHANGE_WEIGHT && proposal->change.steps[0].weight == 0);
}

/* Scripts read these lines, so they are neither cut nor wrapped. */
static void append_move(struct buf *out, const struct view *view, const struct pin *pin)
{
    buf_append_format(out, "torc-ring move slot %u", pin->slot);
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        const struct view_node *owner = &view->nodes[view_find(view, &pin->owners[rank])];
        buf_append_text(out, " ");
        text_append_shell_word(out, naming_address(owner).text);
    }
    buf_append_text(out, " --watch\n");
}

void render_moves_back(struct buf *out, const struct proposal *proposal)
{
    const struct view *next = proposal->next;
    for (size_t i = 0; i < next->pins_target.count && drains(proposal); i++) {
        const struct pin *pin = &next->pins_target.items[i];
        if (view_pins_is_new(next, pin)) {
            append_move(out, next, pins_find(&next->pins_current, pin->slot));
        }
    }
}
