#include "client/ring/shared/json_parts.h"

#include "base/text.h"
#include "ring/diagnosis/info.h"
#include "ring/diagnosis/json.h"
#include "ring/view/naming.h"

json_t *json_parts_append(json_t *array, json_t *element)
{
    if (array == NULL || json_array_append_new(array, element) != 0) {
        if (array == NULL) {
            json_decref(element);
        }
        json_decref(array);
        return NULL;
    }
    return array;
}

json_t *json_parts_join(json_t *object, json_t *more)
{
    if (object == NULL || more == NULL || json_object_update(object, more) != 0) {
        json_decref(object);
        object = NULL;
    }
    json_decref(more);
    return object;
}

json_t *json_parts_text(const char *bytes)
{
    return text_json(bytes_of(bytes));
}

json_t *json_parts_lines(struct bytes lines)
{
    json_t *out = json_array();
    while (lines.size > 0) {
        const struct bytes line = text_take_line(&lines);
        out = json_parts_append(out, json_stringn_nocheck(line.data, line.size));
    }
    return out;
}

json_t *json_parts_identity(const struct view_node *node)
{
    return json_pack("{s:s, s:o, s:i, s:i}", "id", naming_id(&node->id).text, "host",
                     json_parts_text(node->host), "port", node->client_port, "direct_port",
                     node->direct_port);
}

json_t *json_parts_weight(uint32_t weight)
{
    return json_real((double)weight / WEIGHT_UNIT);
}

json_t *json_parts_count(uint64_t number)
{
    return number == INFO_UNKNOWN ? json_null() : json_integer((json_int_t)number);
}

json_t *json_parts_place(const struct view *view, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(view, slot, owners);
    json_t *replicas = json_array();
    for (size_t rank = 1; rank < count; rank++) {
        replicas = json_parts_append(replicas, json_parts_identity(&view->nodes[owners[rank]]));
    }
    return json_pack("{s:i, s:o, s:o}", "slot", slot, "primary",
                     count == 0 ? json_null() : json_parts_identity(&view->nodes[owners[0]]),
                     "replicas", replicas);
}
