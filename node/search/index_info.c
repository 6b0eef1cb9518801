#include "node/search/index_info.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/index/schema/schema_reply.h"
#include "node/search/catalog.h"
#include "node/search/catch_up.h"
#include "node/search/definition_change.h"
#include "node/search/definitions.h"
#include "node/search/handlers.h"
#include "node/search/marks.h"
#include "node/search/query_part.h"
#include "node/store/keys/databases.h"

/* Clients take num_docs for exact, so FT.INFO waits for an index that is behind. But they also poll
 * FT.INFO to learn when a large index is ready. */
#define CATCH_UP_MS 2000
#define FAILED_KEY_SIZE_MAX 1024 /* the rest of the name is cut off */
#define OWN_PAIRS 22
/* Libraries ask FT.INFO whether an index exists. They look for the words of Redis, or for those of
 * Valkey. */
#define INDEX_NOT_FOUND_ERROR UNKNOWN_INDEX_ERROR ": index not found"

/* A part has these numbers as u64, then the failed key and the reason as bytes16. */
enum figure {
    DOCUMENTS,
    RECORDS,
    FAILURES,
    NODES_BEHIND,
    SLOTS_TO_BUILD,
    ENTRY_BYTES, /* the sizes are of all the node's copies */
    VALUE_BYTES,
    VECTOR_BYTES,
    WORDS, /* cannot be added up, since nodes have the same words: the largest counts */
    FIGURES
};

struct totals {
    uint64_t figures[FIGURES];
    struct bytes failed_key, failure; /* the first such key, bytewise; no failure: size 0 */
};

static int parse(void *state, const struct query_command *command, struct query_needs *needs,
                 struct buf *error)
{
    (void)needs;
    (void)error;
    *(const struct schema **)state = command->schema;
    return TORC_OK;
}

/* ---- one node ---- */

static int write_figures(const struct query_part *part, struct buf *out)
{
    struct index_counts counts = {0};
    const int result = index_count_scope(part->source->entries, part->scope, part->meter, &counts);
    const struct index_sizes sizes = index_sizes(part->source->entries);
    const uint64_t figures[FIGURES] = {
        [DOCUMENTS] = counts.documents,
        [RECORDS] = counts.records,
        [FAILURES] = counts.failures,
        [NODES_BEHIND] = part->is_behind,
        [SLOTS_TO_BUILD] = part->is_behind ? marks_count_slots(part->source, part->scope.slots) : 0,
        [ENTRY_BYTES] = sizes.entry_memory,
        [VALUE_BYTES] = sizes.value_memory,
        [VECTOR_BYTES] = sizes.vector_memory,
        [WORDS] = sizes.words};
    for (size_t i = 0; i < FIGURES; i++) {
        write_u64(out, figures[i]);
    }
    if (counts.failed_key.size > FAILED_KEY_SIZE_MAX) {
        counts.failed_key.size = FAILED_KEY_SIZE_MAX;
    }
    write_bytes16(out, counts.failed_key);
    write_bytes16(out, counts.failure);
    return result;
}

static int write_part(void *state, struct query_part *part, struct buf *out, struct buf *error)
{
    (void)state;
    (void)error;
    if (!part->is_behind) {
        return write_figures(part, out);
    }
    int result = search_index_enter_as_it_is(part->call->worker, part->source, part->meter);
    if (result == TORC_OK) {
        result = write_figures(part, out);
        search_index_leave(part->source);
    }
    return result;
}

/* ---- the reply ---- */

static int add_part(struct totals *totals, struct bytes part)
{
    struct reader in;
    reader_init(&in, part);
    for (size_t i = 0; i < FIGURES; i++) {
        const uint64_t figure = read_u64(&in);
        uint64_t *total = &totals->figures[i];
        *total = i != WORDS ? *total + figure : figure > *total ? figure : *total;
    }
    const struct bytes key = read_bytes16(&in, FAILED_KEY_SIZE_MAX);
    const struct bytes failure = read_bytes16(&in, UINT16_MAX);
    if (failure.size > 0 &&
        (totals->failure.size == 0 || bytes_compare(key, totals->failed_key) < 0)) {
        totals->failed_key = key;
        totals->failure = failure;
    }
    return reader_finish(&in);
}

static void reply_ratio(struct reply_writer *reply, const char *name, uint64_t part, uint64_t whole)
{
    reply_bulk_text(reply, name);
    reply_double(reply, whole == 0 ? 0 : (double)part / (double)whole);
}

static void reply_mebibytes(struct reply_writer *reply, const char *name, uint64_t bytes)
{
    reply_ratio(reply, name, bytes, UINT64_C(1) << 20);
}

static void reply_failures(struct reply_writer *reply, const struct totals *totals)
{
    const bool has_failed = totals->failure.size > 0;
    reply_bulk_text(reply, "Index Errors");
    reply_map(reply, 3);
    reply_named_count(reply, "indexing failures", totals->figures[FAILURES]);
    reply_bulk_text(reply, "last indexing error");
    reply_bulk(reply, has_failed ? totals->failure : BYTES_LITERAL("N/A"));
    reply_bulk_text(reply, "last indexing error key");
    reply_bulk(reply, has_failed ? totals->failed_key : BYTES_LITERAL("N/A"));
}

/* Torc has neither. But clients such as go-redis read these pairs by their positions. */
static void reply_collector_and_cursors(struct reply_writer *reply)
{
    static const char *const collector[] = {"bytes_collected",  "total_ms_run",
                                            "total_cycles",     "average_cycle_time_ms",
                                            "last_run_time_ms", "gc_numeric_trees_missed",
                                            "gc_blocks_denied"};
    static const char *const cursors[] = {"global_idle", "global_total", "index_capacity",
                                          "index_total"};
    reply_bulk_text(reply, "gc_stats");
    reply_map(reply, sizeof(collector) / sizeof(collector[0]));
    for (size_t i = 0; i < sizeof(collector) / sizeof(collector[0]); i++) {
        reply_ratio(reply, collector[i], 0, 0);
    }
    reply_bulk_text(reply, "cursor_stats");
    reply_map(reply, sizeof(cursors) / sizeof(cursors[0]));
    for (size_t i = 0; i < sizeof(cursors) / sizeof(cursors[0]); i++) {
        reply_named_count(reply, cursors[i], 0);
    }
}

/* node-redis reads the reply by position. So the pairs have the order of Redis, and those about
 * structures that Torc does not have are there too, with 0. */
static void reply_totals(struct reply_writer *reply, const struct schema *schema,
                         const struct totals *totals)
{
    const uint64_t *figures = totals->figures;
    const bool is_behind = figures[NODES_BEHIND] > 0;
    const uint64_t unbuilt = figures[SLOTS_TO_BUILD] + is_behind; /* one more may be under way */
    reply_map(reply, SCHEMA_REPLY_PAIRS + OWN_PAIRS + (schema->has_own_stop_words ? 1u : 0u));
    schema_reply(schema, reply);
    reply_named_count(reply, "num_docs", figures[DOCUMENTS]);
    reply_named_count(reply, "max_doc_id", figures[DOCUMENTS]);
    reply_named_count(reply, "num_terms", figures[WORDS]);
    reply_named_count(reply, "num_records", figures[RECORDS]);
    reply_mebibytes(reply, "inverted_sz_mb", figures[VALUE_BYTES]);
    reply_mebibytes(reply, "vector_index_sz_mb", figures[VECTOR_BYTES]);
    reply_named_count(reply, "total_inverted_index_blocks", 0);
    reply_mebibytes(reply, "offset_vectors_sz_mb", 0);
    reply_mebibytes(reply, "doc_table_size_mb", figures[ENTRY_BYTES]);
    reply_mebibytes(reply, "sortable_values_size_mb", 0);
    reply_mebibytes(reply, "key_table_size_mb", 0);
    reply_ratio(reply, "records_per_doc_avg", figures[RECORDS], figures[DOCUMENTS]);
    reply_ratio(reply, "bytes_per_record_avg", figures[VALUE_BYTES], figures[RECORDS]);
    reply_ratio(reply, "offsets_per_term_avg", 0, 0);
    reply_ratio(reply, "offset_bits_per_record_avg", 0, 0);
    reply_named_count(reply, "hash_indexing_failures", figures[FAILURES]);
    reply_named_count(reply, "indexing", is_behind);
    reply_ratio(reply, "percent_indexed", unbuilt < SLOT_COUNT ? SLOT_COUNT - unbuilt : 0,
                SLOT_COUNT);
    reply_collector_and_cursors(reply);
    if (schema->has_own_stop_words) {
        schema_reply_stop_words(schema, reply);
    }
    reply_mebibytes(reply, "total_index_memory_sz_mb",
                    figures[ENTRY_BYTES] + figures[VALUE_BYTES] + figures[VECTOR_BYTES]);
    reply_failures(reply, totals);
}

static int merge(void *state, const struct query_merge *parts, struct reply_writer *reply,
                 struct buf *error)
{
    (void)error;
    struct totals totals = {0};
    for (size_t i = 0; i < parts->count; i++) {
        if (add_part(&totals, parts->parts[i]) != TORC_OK) {
            return TORC_ECORRUPT;
        }
    }
    reply_totals(reply, *(const struct schema **)state, &totals);
    return TORC_OK;
}

const struct cluster_query_type index_info_query = {.name = "ft.info",
                                                    .state_size = sizeof(struct schema *),
                                                    .unknown_index = INDEX_NOT_FOUND_ERROR,
                                                    .catch_up_ms = CATCH_UP_MS,
                                                    .parse = parse,
                                                    .write_part = write_part,
                                                    .merge = merge};

/* Redisson asks in a script whether an index exists. A script cannot wait for the figures of other
 * nodes. And its user, who is not known here, may have no right to see the definition. */
static void reply_name_only(struct call *call)
{
    if (!catalog_is_ready(call)) {
        return;
    }
    const struct settings *settings = node_settings(call->worker->node);
    const unsigned database = call->keys != NULL ? keyspace_number(call->keys) : call->database;
    const struct setting *index = definitions_resolve(settings, database, call->argv[1]);
    if (index == NULL) {
        reply_error(call->reply, INDEX_NOT_FOUND_ERROR);
    } else {
        reply_map(call->reply, 1);
        reply_bulk_text(call->reply, "index_name");
        reply_bulk(call->reply, definition_name(index->name));
    }
    settings_release(settings);
}

void ft_info_command(struct call *call)
{
    call->inner ? reply_name_only(call) : cluster_query_begin(call, &index_info_query);
}
