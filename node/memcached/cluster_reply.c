/* Source: the ElastiCache User Guide, "Adding Auto Discovery to your Memcached client library". */
#include "base/text.h"
#include "node/memcached/reply.h"
#include "node/resp/number.h"

#include <inttypes.h>

/* Each element is a node, a space, and the epoch of that node's view. */
void reply_describe_cluster(const struct node_reply *reply, struct buf *out)
{
    struct bytes elements;
    const int64_t count = element_number(reply->text, &elements);
    uint64_t version = 0;
    struct bytes rest = elements;
    for (int64_t i = 0; i < count; i++) {
        struct bytes element = reply_take_bulk(&rest);
        uint64_t epoch = 0;
        (void)text_take_until(&element, ' ');
        version = parse_uint64(element, &epoch) && epoch > version ? epoch : version;
    }
    buf_append_format(out, "%" PRIu64 "\n", version);
    for (int64_t i = 0; i < count; i++) {
        struct bytes element = reply_take_bulk(&elements);
        const struct bytes node = text_take_until(&element, ' ');
        buf_append_format(out, "%s%.*s", i == 0 ? "" : " ", (int)node.size, node.data);
    }
    buf_append_text(out, "\n");
}
