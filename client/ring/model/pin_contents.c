#include "client/ring/model/pin_contents.h"

#include "base/min_max.h"
#include "client/ring/shared/measure.h"
#include "client/rules/reply.h"
#include "ring/slot.h"

#include <string.h>

void pin_contents_read_size(struct pin_contents *contents, const redisReply *reply)
{
    const struct slot_measure slot = measure_read_one(reply);
    contents->has_size = slot.known;
    contents->bytes = slot.bytes + slot.flash_bytes;
}

/* Empty if the key has no tag that can be shown. */
static struct bytes tag_of(const redisReply *key)
{
    const struct bytes name = reply_bytes(key);
    const struct bytes tag = slot_hash_tag(name);
    return tag.size < name.size && tag.size <= PIN_TAG_SIZE_MAX ? tag : BYTES_LITERAL("");
}

void pin_contents_read_keys(struct pin_contents *contents, const redisReply *reply)
{
    const size_t key_count =
        reply->type == REDIS_REPLY_ARRAY ? min_u64(reply->elements, PIN_SAMPLE_KEYS) : 0;
    size_t most = 0;
    for (size_t i = 0; i < key_count; i++) {
        const struct bytes tag = tag_of(reply->element[i]);
        size_t count = 0;
        for (size_t other = i; other < key_count && tag.size > 0; other++) {
            count += bytes_equal(tag, tag_of(reply->element[other]));
        }
        if (count > most) {
            most = count;
            memcpy(contents->tag, tag.data, tag.size);
            contents->tag_size = tag.size;
        }
    }
}
