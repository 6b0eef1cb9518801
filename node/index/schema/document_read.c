/* The first step of document.h: copies values out of a hash or a JSON document. */
#include "base/codec.h"
#include "base/error.h"
#include "node/index/schema/document.h"
#include "node/index/schema/document_form.h"
#include "node/index/schema/matches.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/json/json.h"

#define COPIED_BYTES_PER_STEP 128
#define STEPS_PER_LOOKUP 4
#define STEPS_PER_NUMBER 4 /* a JSON float is stored as decimal digits */
#define SCANNED_FIELDS 64  /* in one call of hash_scan_fields */

struct reading {
    struct document *document;
    const struct object *object;
    uint64_t now_ms;
    struct meter *meter;
    const struct schema_field *field; /* the one that is being read */
    struct document_field *out;       /* for that field */
    bool has_live_field;              /* of a hash */
    struct matches matches;           /* in a JSON document */
};

/* ---- values ---- */

/* Adds a value to the field. The caller writes the value's bytes to *data. */
static int make_value(struct reading *reading, size_t size, char **data)
{
    struct document *document = reading->document;
    if (size > DOCUMENT_SIZE_MAX - document->size) {
        document_reject(document, reading->field, "the key's fields have more than %u bytes",
                        DOCUMENT_SIZE_MAX);
        return TORC_EINVAL;
    }
    if (!meter_spend(reading->meter, 1 + size / COPIED_BYTES_PER_STEP)) {
        return TORC_ETOOBIG;
    }
    *data = document_allocate(document, size);
    const struct bytes value = {*data, size};
    write_fixed(&document->values, &value, sizeof(value));
    document->size += size;
    reading->out->value_count++;
    return *data == NULL || document->values.failed ? TORC_ENOMEM : 0;
}

static int copy_value(struct reading *reading, struct bytes value)
{
    char *data = NULL;
    const int status = make_value(reading, value.size, &data);
    if (status == 0 && value.size > 0) {
        memcpy(data, value.data, value.size);
    }
    return status;
}

static int count_vector(struct reading *reading)
{
    struct document *document = reading->document;
    document->graph_steps +=
        document->vector_count++ == 0 ? 0 : vector_graph_steps(&reading->field->vector);
    if (document->vector_count > DOCUMENT_ALL_VECTORS_MAX) {
        return document_reject(document, reading->field, "the key has more than %d vectors",
                               DOCUMENT_ALL_VECTORS_MAX);
    }
    return document->graph_steps <= DOCUMENT_GRAPH_STEPS_MAX
               ? 0
               : document_reject(
                     document, reading->field,
                     "the key has too many vectors for this M, EF_CONSTRUCTION and DIM");
}

/* ---- hashes ---- */

/* False if the field has expired. Otherwise notes when the field will expire. */
static bool note_if_live(struct reading *reading, const struct hash_field *field)
{
    if (object_expired_at(field->expire_at_ms, reading->now_ms)) {
        return false;
    }
    uint64_t *stale_at_ms = &reading->document->stale_at_ms;
    if (field->expire_at_ms != 0 && (*stale_at_ms == 0 || field->expire_at_ms < *stale_at_ms)) {
        *stale_at_ms = field->expire_at_ms;
    }
    reading->has_live_field = true;
    return true;
}

static int read_hash_field(struct reading *reading)
{
    if (!meter_spend(reading->meter, STEPS_PER_LOOKUP)) {
        return TORC_ETOOBIG;
    }
    struct number_scratch scratch;
    struct hash_field found;
    reading->out->is_present =
        hash_find(reading->object, reading->field->identifier, &scratch, &found) &&
        note_if_live(reading, &found);
    if (!reading->out->is_present) {
        return 0;
    }
    const int status = reading->field->type == FIELD_VECTOR ? count_vector(reading) : 0;
    return status != 0 ? status : copy_value(reading, found.value);
}

static void note_first_live(void *context, const struct hash_field *field)
{
    struct reading *reading = context;
    if (!reading->has_live_field) {
        (void)note_if_live(reading, field);
    }
}

/* A hash without any of the schema's fields is a document too, as long as one of its fields lives.
 */
static int find_live_field(struct reading *reading)
{
    if (reading->has_live_field || !object_is_timed_hash(reading->object)) {
        return 0;
    }
    uint64_t cursor = 0;
    do {
        if (!meter_spend(reading->meter, SCANNED_FIELDS)) {
            return TORC_ETOOBIG;
        }
        cursor =
            hash_scan_fields(reading->object, cursor, SCANNED_FIELDS, note_first_live, reading);
    } while (cursor != 0 && !reading->has_live_field);
    return reading->has_live_field ? 0 : TORC_ENOTFOUND;
}

/* ---- JSON ---- */

static int reject_kind(struct reading *reading, struct json_value value)
{
    static const char *const kinds[] = {
        [JSON_NULL] = "null",       [JSON_BOOLEAN] = "a boolean", [JSON_INTEGER] = "a number",
        [JSON_FLOAT] = "a number",  [JSON_STRING] = "a string",   [JSON_ARRAY] = "an array",
        [JSON_OBJECT] = "an object"};
    return document_reject(reading->document, reading->field, "%s cannot be indexed as %s",
                           kinds[json_kind(value)], field_type_name(reading->field->type));
}

static int read_scalar(struct reading *reading, struct json_value value)
{
    const enum field_type type = reading->field->type;
    const enum json_kind kind = json_kind(value);
    /* A null counts too, or else the limit would not bound the time. */
    const int status = document_count_items(reading->document, reading->field, 1);
    if (status != 0) {
        return status;
    }
    if (!meter_spend(reading->meter, STEPS_PER_NUMBER)) {
        return TORC_ETOOBIG;
    }
    if (type == FIELD_NUMERIC && json_is_number(value)) {
        const double number = json_number_real(json_number(value));
        return copy_value(reading, (struct bytes){(const char *)&number, sizeof(number)});
    }
    if (type != FIELD_NUMERIC && kind == JSON_STRING) {
        return copy_value(reading, json_string_bytes(value));
    }
    if (type == FIELD_TAG && kind == JSON_BOOLEAN) {
        return copy_value(reading, bytes_of(json_boolean(value) ? "true" : "false"));
    }
    return kind == JSON_NULL ? 0 : reject_kind(reading, value);
}

static int read_scalars(struct reading *reading, struct json_value array)
{
    struct json_cursor cursor;
    json_cursor_init(&cursor, array, 0);
    int status = 0;
    for (struct json_value element; status == 0 && json_next(&cursor, &element);) {
        status = read_scalar(reading, element);
    }
    return status;
}

static int write_components(struct reading *reading, struct json_value array, char *data)
{
    struct json_cursor cursor;
    json_cursor_init(&cursor, array, 0);
    size_t i = 0;
    for (struct json_value element; json_next(&cursor, &element); i++) {
        if (!json_is_number(element)) {
            return document_reject(reading->document, reading->field,
                                   "element %zu of the vector is not a number", i);
        }
        /* A number that is too large becomes infinite, which document_analyze refuses. */
        vector_set_component(reading->field->vector.type, data, i,
                             json_number_real(json_number(element)));
    }
    return 0;
}

static int read_vector(struct reading *reading, struct json_value array)
{
    const struct vector_options *options = &reading->field->vector;
    if (json_kind(array) != JSON_ARRAY) {
        return reject_kind(reading, array);
    }
    const size_t count = json_count(array);
    if (count != options->dimensions) {
        return document_reject(reading->document, reading->field,
                               "the vector has %zu elements instead of %u", count,
                               options->dimensions);
    }
    if (reading->out->value_count == DOCUMENT_VECTORS_MAX) {
        return document_reject(reading->document, reading->field, "there are more than %d vectors",
                               DOCUMENT_VECTORS_MAX);
    }
    if (!meter_spend(reading->meter, count * STEPS_PER_NUMBER)) {
        return TORC_ETOOBIG;
    }
    char *data = NULL;
    int status = count_vector(reading);
    status = status != 0 ? status : make_value(reading, vector_size(options), &data);
    return status != 0 ? status : write_components(reading, array, data);
}

static int read_json_field(struct reading *reading)
{
    int status = matches_find(&reading->matches, &reading->field->path);
    if (status == TORC_EINVAL) {
        return document_reject(reading->document, reading->field,
                               "the paths take more than %u steps", DOCUMENT_PATH_STEPS_MAX);
    }
    for (size_t i = 0; status == 0 && i < reading->matches.count; i++) {
        const struct json_value match = reading->matches.values[i];
        if (json_kind(match) == JSON_NULL) {
            continue;
        }
        reading->out->is_present = true;
        status = reading->field->type == FIELD_VECTOR ? read_vector(reading, match)
                 : json_kind(match) == JSON_ARRAY     ? read_scalars(reading, match)
                                                      : read_scalar(reading, match);
    }
    return status;
}

/* ---- both ---- */

static int read_fields(struct reading *reading, int (*read_field)(struct reading *))
{
    struct document *document = reading->document;
    for (uint32_t i = 0; i < document->schema->field_count; i++) {
        reading->field = &document->schema->fields[i];
        reading->out = &document->fields[i];
        *reading->out = (struct document_field){
            .first_value = (uint32_t)(buf_size(&document->values) / sizeof(struct bytes))};
        const int status = read_field(reading);
        if (document_tolerates(document, reading->field, status)) {
            reading->out->value_count = 0;
        } else if (status != 0) {
            return status;
        }
    }
    return 0;
}

int document_read(struct document *document, const struct schema *schema,
                  const struct object *object, uint64_t now_ms, struct meter *meter)
{
    document_clear(document);
    document->schema = schema;
    if (object_type(object) != schema->source) {
        return TORC_ENOTFOUND;
    }
    if (buf_reserve(&document->field_array, schema->field_count * sizeof(struct document_field)) !=
        0) {
        return TORC_ENOMEM;
    }
    document->fields = (struct document_field *)(void *)buf_head(&document->field_array);
    struct reading reading = {
        .document = document, .object = object, .now_ms = now_ms, .meter = meter};
    if (schema->source == OBJECT_JSON) {
        reading.matches = (struct matches){.root = json_root(object),
                                           .steps_left = DOCUMENT_PATH_STEPS_MAX,
                                           .meter = meter,
                                           .memory = &document->scratch};
        return read_fields(&reading, read_json_field);
    }
    const size_t savepoint = object_begin_read(object);
    int status = read_fields(&reading, read_hash_field);
    status = status != 0 ? status : find_live_field(&reading);
    object_end_read(savepoint);
    return status;
}
