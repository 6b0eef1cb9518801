#include "ring/view/naming.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

struct node_id_text naming_id(const struct node_id *id)
{
    struct node_id_text whole;
    node_id_format(id, whole.text);
    return whole;
}

struct short_id_text naming_short_id(const struct node_id *id)
{
    struct short_id_text shortened = {0};
    memcpy(shortened.text, naming_id(id).text, NAMING_SHORT_ID_SIZE);
    return shortened;
}

struct node_label naming_host_port(const char *host, unsigned port)
{
    struct node_label label;
    (void)snprintf(label.text, sizeof(label.text), strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u",
                   host, port);
    return label;
}

struct node_label naming_address(const struct view_node *node)
{
    return naming_host_port(node->host, node->client_port);
}

struct node_label naming_label(const struct view_node *node)
{
    struct node_label label;
    (void)snprintf(label.text, sizeof(label.text), "node %s (%.*s)",
                   naming_short_id(&node->id).text, HOST_SIZE_MAX + 8, naming_address(node).text);
    return label;
}

const char *naming_group_in(const struct view *view, uint16_t slot)
{
    for (size_t i = 0; view->groups != NULL && i < view->groups->in_force; i++) {
        if (view->groups->prefixes[i].slot == slot) {
            return view->groups->prefixes[i].name;
        }
    }
    return NULL;
}

struct slot_label naming_slot_with_group(uint16_t slot, const char *group)
{
    struct slot_label label;
    if (group == NULL) {
        (void)snprintf(label.text, sizeof(label.text), "slot %u", slot);
    } else {
        (void)snprintf(label.text, sizeof(label.text), "slot %u (key group %s)", slot, group);
    }
    return label;
}

struct slot_label naming_slot(const struct view *view, uint16_t slot)
{
    return naming_slot_with_group(slot, naming_group_in(view, slot));
}

bool naming_is_id(struct bytes text)
{
    bool is_id = text.size >= NAMING_PREFIX_MIN && text.size < NODE_ID_TEXT_SIZE;
    for (size_t i = 0; i < text.size && is_id; i++) {
        is_id = text_hex_value(text.data[i]) >= 0;
    }
    return is_id;
}

size_t naming_find(const struct view *view, struct bytes text, size_t *index)
{
    size_t count = 0;
    for (size_t i = naming_is_id(text) ? view->node_count : 0; i > 0; i--) {
        if (strncasecmp(naming_id(&view->nodes[i - 1].id).text, text.data, text.size) == 0) {
            *index = i - 1;
            count++;
        }
    }
    return count;
}
