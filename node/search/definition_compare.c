/* TORC.FT.COMPARE index definition: torc-ring import asks this before it changes anything, because
 * only a node can tell what a definition means. The reply is 1 if the index has that definition, 0
 * if it has another, and null if there is no such index. */
#include "base/codec.h"
#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/index/schema/schema_reply.h"
#include "node/search/catalog.h"
#include "node/search/handlers.h"
#include "node/search/index_access.h"

/* The same bytes for all spellings of a definition. */
static void describe(const struct schema *schema, struct buf *out)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    schema_reply(schema, &writer);
    schema_reply_stop_words(schema, &writer);
    for (uint32_t i = 0; i < schema->field_count; i++) { /* what FT.INFO leaves out */
        reply_integer(&writer, schema->fields[i].vector.ef_runtime);
        reply_double(&writer, schema->fields[i].vector.epsilon);
    }
}

static void reply_comparison(struct call *call, const struct schema *a, const struct schema *b)
{
    struct buf first = {0};
    struct buf second = {0};
    describe(a, &first);
    describe(b, &second);
    if (first.failed || second.failed) {
        call_reply_no_memory(call);
    } else {
        reply_integer(call->reply, bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    }
    buf_deinit(&first);
    buf_deinit(&second);
}

void torc_ft_compare_command(struct call *call)
{
    struct schema *schema = NULL;
    struct search_index *index = NULL;
    if (!catalog_is_ready(call)) {
        return;
    }
    int result = schema_decode(call->argv[2], &schema);
    if (result == TORC_OK) {
        result = catalog_find_index(call->worker->node, call->database, call->argv[1], &index);
    }
    if (result == TORC_ENOMEM) {
        call_reply_no_memory(call);
    } else if (result == TORC_ENOTFOUND) {
        reply_null(call->reply);
    } else if (result != TORC_OK) {
        reply_error(call->reply, "ERR invalid definition: FT.CREATE would not accept it");
    } else if (search_permits(call, index->schema)) {
        reply_comparison(call, schema, index->schema);
    }
    catalog_release(index);
    schema_release(schema);
}
