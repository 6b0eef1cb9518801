/* The section Pins of INFO: what the pinned slots hold that this node leads. `torc-ring status`
 * shows that, so it must need no other permission than INFO. */
#include "base/min_max.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/store/keys/databases.h"
#include "ring/slot.h"
#include "ring/view/naming.h"

#include <string.h>

#define SAMPLE_KEYS 16         /* enough to outvote the few other keys of a slot with a large tag */
#define TAG_SIZE_MAX 128       /* a longer tag is not shown */
#define SEARCHED_SIZE_MAX 1024 /* of a key, so that long names hold up no worker */

/* The hash tags of a slot's first keys. */
struct sample {
    size_t key_count;
    struct {
        size_t size; /* 0 = the key has no tag that can be shown */
        char text[TAG_SIZE_MAX];
    } tags[SAMPLE_KEYS];
};

static void sample_key(void *context, const struct object *object)
{
    struct sample *sample = context;
    if (sample->key_count == SAMPLE_KEYS) {
        return;
    }
    struct bytes key = object_key(object);
    key.size = min_u64(key.size, SEARCHED_SIZE_MAX);
    const struct bytes tag = slot_hash_tag(key);
    if (tag.size < key.size && tag.size <= TAG_SIZE_MAX) {
        memcpy(sample->tags[sample->key_count].text, tag.data, tag.size);
        sample->tags[sample->key_count].size = tag.size;
    }
    sample->key_count++;
}

static struct bytes tag_at(const struct sample *sample, size_t index)
{
    return (struct bytes){sample->tags[index].text, sample->tags[index].size};
}

/* Empty if no key has a tag. */
static struct bytes most_frequent_tag(const struct sample *sample)
{
    struct bytes found = {0};
    size_t most = 0;
    for (size_t i = 0; i < sample->key_count; i++) {
        const struct bytes tag = tag_at(sample, i);
        size_t count = 0;
        for (size_t other = i; other < sample->key_count && tag.size > 0; other++) {
            count += bytes_equal(tag, tag_at(sample, other));
        }
        if (count > most) {
            most = count;
            found = tag;
        }
    }
    return found;
}

/* A tag may have any bytes, so it is in hexadecimal. */
static void write_tag(struct buf *out, struct keyspace *keys)
{
    struct sample sample = {0};
    if (keys != NULL) {
        keyspace_scan(keys, 0, SAMPLE_KEYS, sample_key, &sample);
    }
    const struct bytes tag = most_frequent_tag(&sample);
    buf_append_text(out, tag.size > 0 ? ",tag=" : "");
    for (size_t i = 0; i < tag.size; i++) {
        buf_append_format(out, "%02x", (uint8_t)tag.data[i]);
    }
}

/* Leaves out a slot that is busy. */
static void write_pin(struct buf *out, const struct call *call, uint16_t index, bool with_tag)
{
    struct node *node = worker_node(call->worker);
    struct slot *slot = &node->slots[index];
    if (!slot_lock_for_report(slot, !call->inner)) {
        return;
    }
    if (slot->copy.role == COPY_PRIMARY) {
        const uint64_t bytes = databases_memory(slot_keys(slot)) + flash_absent_in(node, index);
        buf_append_format(out, "pin_%u:bytes=%llu", index, (unsigned long long)bytes);
        if (with_tag && slot->copy.complete) {
            write_tag(out, keyspace_find_in(slot_keys(slot), 0));
        }
        buf_append_text(out, "\r\n");
    }
    slot_unlock(slot);
}

void info_write_pins(struct buf *out, const struct call *call, bool with_tags)
{
    const struct view *view = node_view(worker_node(call->worker));
    for (size_t i = 0; view != NULL && i < view->pins_target.count; i++) {
        const uint16_t slot = view->pins_target.items[i].slot;
        /* The keys of a group are in its slot whatever their tags. */
        write_pin(out, call, slot, with_tags && naming_group_in(view, slot) == NULL);
    }
    view_release(view);
}
