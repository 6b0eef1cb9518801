#include "client/ring/render/render.h"

#include "ring/view/view_pins.h"

#include <string.h>

#define KEY_WIDTH_MAX 28

/* The key, cut or filled to `width` columns. */
static void render_key_cell(struct buf *out, struct bytes key, size_t width)
{
    struct buf text = {0};
    cells_key(&text, key);
    if (buf_size(&text) > width) {
        buf_append_format(out, "%.*s~ ", (int)width - 1, buf_head(&text));
    } else {
        buf_append_format(out, "%-*.*s ", (int)width, (int)buf_size(&text),
                          buf_size(&text) == 0 ? "" : buf_head(&text));
    }
    out->failed = out->failed || text.failed;
    buf_deinit(&text);
}

static const char *describe_pin(const struct view *view, uint16_t slot)
{
    const struct pin *pin = pins_find(&view->pins_target, slot);
    if (pin == NULL) {
        return "";
    }
    if (view_pins_state(view, pin) != PIN_APPLIES) {
        return " (idle pin)";
    }
    return view_pins_is_moving(view, pin) ? " (moving pin)" : " (pinned)";
}

/* The notes on pins take their columns from long keys. */
static size_t key_width(const struct view *view, char *const *keys, int count)
{
    size_t width = 3;
    size_t width_max = KEY_WIDTH_MAX;
    for (int i = 0; i < count; i++) {
        size_t shown = 0;
        for (const char *c = keys[i]; *c != '\0'; c++) {
            shown += *c >= ' ' && *c < 0x7f ? 1 : 4;
        }
        width = shown > width ? shown : width;
        const uint16_t slot = key_groups_slot(view->groups, bytes_of(keys[i]));
        const size_t left = KEY_WIDTH_MAX - strlen(describe_pin(view, slot));
        width_max = left < width_max ? left : width_max;
    }
    return width < width_max ? width : width_max;
}

void render_slots(struct buf *out, const struct view *view, char *const *keys, int count)
{
    const size_t width = key_width(view, keys, count);
    buf_append_format(out, "%-*s %5s %-*s %s\n", (int)width, "key", "slot", ADDRESS_WIDTH_MAX,
                      "primary", "replicas");
    for (int i = 0; i < count; i++) {
        struct bytes key = bytes_of(keys[i]);
        uint16_t slot = key_groups_slot(view->groups, key);
        uint16_t owners[COPIES_MAX];
        char address[CELL_SIZE] = "-";
        size_t owner_count = view_owners(view, slot, owners);
        render_key_cell(out, key, width);
        if (owner_count > 0) {
            cells_address(address, view, owners[0]);
        }
        buf_append_format(out, "%5u %-*s ", slot, ADDRESS_WIDTH_MAX, address);
        for (size_t rank = 1; rank < owner_count; rank++) {
            cells_address(address, view, owners[rank]);
            buf_append_format(out, "%s%s", rank == 1 ? "" : ",", address);
        }
        buf_append_format(out, "%s%s\n", owner_count > 1 ? "" : "-", describe_pin(view, slot));
    }
}
