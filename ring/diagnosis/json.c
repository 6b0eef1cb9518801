#include "ring/diagnosis/json.h"

#include "ring/view/naming.h"
#include "ring/view/view_pins.h"

json_t *text_json(struct bytes text)
{
    json_t *string = json_stringn(text.size == 0 ? "" : text.data, text.size);
    if (string == NULL) {
        struct buf shown = {0};
        for (size_t i = 0; i < text.size; i++) {
            const unsigned char c = (unsigned char)text.data[i];
            buf_append_format(&shown, c >= ' ' && c < 0x7f ? "%c" : "\\x%02x", c);
        }
        string = shown.failed ? NULL : json_stringn(buf_head(&shown), buf_size(&shown));
        buf_deinit(&shown);
    }
    return string;
}

json_t *trouble_json(const struct view *view, size_t index, struct set_aside_policy policy)
{
    const struct trouble *trouble = &view->nodes[index].trouble;
    char text[TROUBLE_TEXT_SIZE];
    if (trouble->kind == TROUBLE_NONE) {
        return json_null();
    }
    return json_pack("{s:s, s:b, s:i, s:i, s:i, s:i, s:s, s:s}", "kind", trouble_kind_name(trouble),
                     "set_aside", trouble->set_aside, "witnesses", trouble->witnesses, "wait_ms",
                     trouble->wait_ms, "usual_ms", trouble->usual_ms, "return_after_s",
                     trouble->return_after_s, "text", trouble_describe(view, index, policy, text),
                     "advice", trouble_advice(trouble));
}

json_t *pin_json(const struct view *view, const struct pin *pin)
{
    json_t *nodes = json_array();
    for (size_t rank = 0; rank < pin->owner_count; rank++) {
        if (json_array_append_new(nodes, json_string(naming_id(&pin->owners[rank]).text)) != 0) {
            json_decref(nodes);
            return NULL;
        }
    }
    const char *why_idle = view_pins_why_idle(view_pins_state(view, pin));
    return json_pack("{s:i, s:s?, s:o, s:b, s:s?, s:b}", "slot", pin->slot, "group",
                     naming_group_in(view, pin->slot), "nodes", nodes, "idle", why_idle != NULL,
                     "why_idle", why_idle, "moving", view_pins_is_moving(view, pin));
}

json_t *pins_json(const struct view *view)
{
    json_t *all = json_array();
    for (size_t i = 0; i < view->pins_target.count; i++) {
        if (json_array_append_new(all, pin_json(view, &view->pins_target.items[i])) != 0) {
            json_decref(all);
            return NULL;
        }
    }
    return all;
}

static json_t *finding_json(const struct view *view, const struct finding *finding)
{
    static const char *const severities[] = {[SEVERITY_NOTICE] = "notice",
                                             [SEVERITY_CAUTION] = "caution",
                                             [SEVERITY_WARNING] = "warning",
                                             [SEVERITY_CRITICAL] = "critical",
                                             [SEVERITY_BLOCKING] = "blocking"};
    const struct bytes command = buf_bytes(&finding->command);
    char id[NODE_ID_TEXT_SIZE];
    if (finding->node >= 0) {
        node_id_format(&view->nodes[finding->node].id, id);
    }
    return json_pack("{s:s, s:s, s:s?, s:o, s:o, s:o}", "kind", finding->kind, "severity",
                     severities[finding->severity], "node", finding->node >= 0 ? id : NULL, "text",
                     text_json(bytes_of(finding->text)), "step", text_json(bytes_of(finding->step)),
                     "command", command.size > 0 ? text_json(command) : json_null());
}

json_t *findings_json(const struct summary *summary)
{
    json_t *all = json_array();
    for (size_t i = 0; i < summary->findings.count; i++) {
        if (json_array_append_new(all, finding_json(summary->view, &summary->findings.items[i])) !=
            0) {
            json_decref(all);
            return NULL;
        }
    }
    return all;
}
