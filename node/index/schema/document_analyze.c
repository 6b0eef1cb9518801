/* The second step of document.h: turns the copied values into the items of an index. */
#include "base/codec.h"
#include "base/error.h"
#include "base/text.h"
#include "node/index/schema/document.h"
#include "node/index/schema/document_form.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdlib.h>

#define SCANNED_BYTES_PER_STEP 8
#define STEPS_PER_ITEM 4
#define STEPS_PER_STEM 16

struct analysis {
    struct document *document;
    struct analyzer *analyzer;
    struct meter *meter;
    const struct schema_field *field; /* the one that is being analyzed */
    struct document_field *out;       /* for that field */
    uint32_t position;                /* of the field's next word */
};

static inline int add_item(struct analysis *analysis, const void *item, size_t size)
{
    struct document *document = analysis->document;
    if (analysis->field->no_index) {
        return 0;
    }
    if (!meter_spend(analysis->meter, STEPS_PER_ITEM)) {
        return TORC_ETOOBIG;
    }
    write_fixed(&document->items, item, size);
    analysis->out->count++;
    return document->items.failed ? TORC_ENOMEM
                                  : document_count_items(document, analysis->field, 1);
}

/* Makes *text point to its folded form. */
static int keep_folded(struct document *document, struct bytes *text)
{
    if (analyzer_is_plain(*text)) {
        return 0;
    }
    buf_consume(&document->scratch, buf_size(&document->scratch));
    analyzer_fold(*text, &document->scratch);
    *text = buf_bytes(&document->scratch);
    return document->scratch.failed ? TORC_ENOMEM : document_keep(document, text);
}

/* ---- tags ---- */

static int add_tag(struct analysis *analysis, struct bytes tag)
{
    if (tag.size == 0 && !analysis->field->indexes_empty) {
        return 0;
    }
    const int status =
        analysis->field->is_case_sensitive ? 0 : keep_folded(analysis->document, &tag);
    return status != 0 ? status : add_item(analysis, &tag, sizeof(tag));
}

static int add_tags(struct analysis *analysis, struct bytes value)
{
    const char separator = analysis->field->separator;
    if (separator == 0) {
        return add_tag(analysis, value);
    }
    for (;;) {
        const size_t size_before = value.size;
        const struct bytes piece = text_take_until(&value, separator);
        const int status = add_tag(analysis, text_trim(piece));
        if (status != 0 || piece.size == size_before) {
            return status;
        }
    }
}

static int drop_repeated_tags(struct analysis *analysis)
{
    struct document_field *out = analysis->out;
    if (out->count < 2) {
        return 0;
    }
    /* qsort merges in a copy. */
    if (!meter_reserve(analysis->meter, out->count * sizeof(struct bytes))) {
        return TORC_ETOOBIG;
    }
    struct bytes *tags = (void *)(buf_head(&analysis->document->items) + out->items_offset);
    qsort(tags, out->count, sizeof(tags[0]), text_order);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < out->count; i++) {
        if (!bytes_equal(tags[i], tags[kept - 1])) {
            tags[kept++] = tags[i];
        }
    }
    /* The repeats count towards DOCUMENT_ITEMS_MAX, and an entry does not know their number. */
    out->digest = kept < out->count ? NO_DIGEST : out->digest;
    out->count = kept;
    return 0;
}

/* ---- words ---- */

/* `word` must last as long as the document's content. */
static int add_word(struct analysis *analysis, struct bytes word)
{
    struct document_word item = {.word = word, .stem = word, .position = analysis->position++};
    int status = 0;
    if (!analysis->field->no_stem) {
        if (!meter_spend(analysis->meter, STEPS_PER_STEM)) {
            return TORC_ETOOBIG;
        }
        status = analyzer_stem(analysis->analyzer, analysis->document->schema->language, word,
                               &item.stem);
    }
    if (status == 0 && item.stem.data != word.data) {
        status = document_keep(analysis->document, &item.stem);
    }
    return status != 0 ? status : add_item(analysis, &item, sizeof(item));
}

static int add_words(struct analysis *analysis, struct bytes value)
{
    struct document *document = analysis->document;
    int status = value.size == 0 && analysis->field->indexes_empty ? add_word(analysis, value) : 0;
    struct bytes word;
    while (status == 0 && analyzer_next_word(&value, &document->scratch, &word)) {
        if (schema_is_stop_word(document->schema, word)) {
            status = meter_spend(analysis->meter, STEPS_PER_ITEM) ? 0 : TORC_ETOOBIG;
            continue;
        }
        status = buf_contains(&document->scratch, word.data) ? document_keep(document, &word) : 0;
        status = status != 0 ? status : add_word(analysis, word);
    }
    analysis->position += DOCUMENT_POSITION_GAP;
    return document->scratch.failed ? TORC_ENOMEM : status;
}

/* ---- numbers, points and vectors ---- */

static int add_number(struct analysis *analysis, struct bytes value, bool is_first)
{
    double number = 0;
    int64_t integer = 0;
    if (analysis->document->schema->source == OBJECT_JSON) {
        memcpy(&number, value.data, sizeof(number));
    } else if (parse_int64(value, &integer)) { /* much faster than parse_double */
        number = (double)integer;
    } else if (!parse_double(value, &number)) {
        return document_reject(analysis->document, analysis->field, "the value is not a number");
    }
    number += 0.0; /* -0 becomes 0 */
    if (is_first) {
        analysis->out->sort_number = number;
    }
    return add_item(analysis, &number, sizeof(number));
}

static int add_point(struct analysis *analysis, struct bytes value)
{
    struct bytes latitude = text_trim(value);
    const bool has_comma = latitude.size > 0 && memchr(latitude.data, ',', latitude.size) != NULL;
    const struct bytes longitude = text_take_until(&latitude, has_comma ? ',' : ' ');
    struct geo_point point;
    if (!parse_double(text_trim(longitude), &point.longitude) ||
        !parse_double(text_trim(latitude), &point.latitude)) {
        return document_reject(analysis->document, analysis->field,
                               "the value is not 'longitude,latitude'");
    }
    if (!geo_point_is_valid(point)) {
        return document_reject(analysis->document, analysis->field, "the point is not on the map");
    }
    return add_item(analysis, &point, sizeof(point));
}

static int add_vector(struct analysis *analysis, struct bytes value)
{
    const struct vector_options *options = &analysis->field->vector;
    if (value.size != vector_size(options)) {
        return document_reject(analysis->document, analysis->field,
                               "the vector has %zu bytes instead of %zu", value.size,
                               vector_size(options));
    }
    if (!vector_is_valid(options, value)) {
        return document_reject(analysis->document, analysis->field,
                               "the vector has an element that is not finite");
    }
    return add_item(analysis, &value, sizeof(value));
}

/* ---- fields ---- */

static int add_value(struct analysis *analysis, struct bytes value, bool is_first)
{
    if (!meter_spend(analysis->meter, 1 + value.size / SCANNED_BYTES_PER_STEP)) {
        return TORC_ETOOBIG;
    }
    switch (analysis->field->type) {
    case FIELD_TAG: return analysis->field->no_index ? 0 : add_tags(analysis, value);
    case FIELD_TEXT: return analysis->field->no_index ? 0 : add_words(analysis, value);
    case FIELD_NUMERIC: return add_number(analysis, value, is_first);
    case FIELD_GEO: return add_point(analysis, value);
    case FIELD_VECTOR: return add_vector(analysis, value);
    }
    abort();
}

static int analyze_field(struct analysis *analysis)
{
    struct document *document = analysis->document;
    const struct schema_field *field = analysis->field;
    struct document_field *out = analysis->out;
    if (out->is_unchanged) {
        return document_count_items(document, field, out->count);
    }
    out->count = 0;
    out->has_sort_value = false;
    out->items_offset = buf_size(&document->items);
    analysis->position = 0;
    if (out->value_count == 0) {
        return 0;
    }
    const struct bytes *values = document_values(document) + out->first_value;
    for (uint32_t i = 0; i < out->value_count; i++) {
        const int status = add_value(analysis, values[i], i == 0);
        if (status != 0) {
            return document_tolerates(document, field, status) ? 0 : status;
        }
    }
    if (field->type == FIELD_TAG) {
        const int status = drop_repeated_tags(analysis);
        if (status != 0) {
            return status;
        }
    }
    out->has_sort_value = field->type != FIELD_VECTOR;
    if (field->type == FIELD_VECTOR || field->type == FIELD_NUMERIC) {
        return 0;
    }
    out->sort_text = values[0];
    return field->is_sortable && !field->is_unnormalized ? keep_folded(document, &out->sort_text)
                                                         : 0;
}

/* Call this when the buffer of the items has stopped moving. */
static void point_to_items(struct document *document)
{
    for (uint32_t i = 0; i < document->schema->field_count; i++) {
        struct document_field *field = &document->fields[i];
        /* All members of the union are pointers to items. */
        field->tags = field->count == 0 || field->is_unchanged
                          ? NULL
                          : (void *)(buf_head(&document->items) + field->items_offset);
    }
}

int document_analyze(struct document *document, struct analyzer *analyzer, struct meter *meter)
{
    assert(document->fields != NULL);
    buf_reset(&document->items, SIZE_MAX);
    buf_reset(&document->scratch, SIZE_MAX);
    document->item_count = 0;
    struct analysis analysis = {.document = document, .analyzer = analyzer, .meter = meter};
    for (uint32_t i = 0; i < document->schema->field_count; i++) {
        analysis.field = &document->schema->fields[i];
        analysis.out = &document->fields[i];
        const int status = analyze_field(&analysis);
        if (status != 0) {
            return status;
        }
    }
    point_to_items(document);
    return 0;
}
