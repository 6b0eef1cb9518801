#include "node/index/schema/hit_fields.h"

#include "base/error.h"
#include "node/index/schema/matches.h"
#include "node/resp/reply.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_write.h"

#include <stdio.h>

#define SCANNED_FIELDS 64 /* in one call of hash_scan_fields */

int hit_field_init(struct hit_field *field, const struct schema *schema, struct bytes name,
                   struct schema_error *error)
{
    const struct schema_field *declared = schema_find_field(schema, name);
    *field = (struct hit_field){.declared = declared,
                                .identifier = declared != NULL ? declared->identifier : name};
    if (schema->source != OBJECT_JSON || declared != NULL ||
        !bytes_begin_with(name, BYTES_LITERAL("$"))) {
        return 0;
    }
    struct json_error why;
    const int status = matches_parse_path(name, &field->path, &why);
    if (status == TORC_EINVAL) {
        snprintf(error->text, sizeof(error->text), "ERR invalid JSON path '%.*s': %s at offset %zu",
                 reply_shown_size(name), name.data, why.what, why.at);
    }
    field->has_path = status == 0;
    return status;
}

void hit_field_deinit(struct hit_field *field)
{
    if (field->has_path) {
        json_path_deinit(&field->path);
    }
    field->has_path = false;
}

static bool spend_on_copy(const struct hit_source *source, size_t size)
{
    return meter_spend(source->meter, 1) && meter_reserve(source->meter, size);
}

static int append_text(const struct hit_source *source, struct bytes text, struct buf *out)
{
    if (!spend_on_copy(source, text.size)) {
        return TORC_ETOOBIG;
    }
    buf_append(out, text.data, text.size);
    return out->failed ? TORC_ENOMEM : 0;
}

/* ---- JSON ---- */

struct json_copy {
    struct json_writer writer;
    struct meter *meter;
    struct buf *out;
};

/* A text may be several times as long as its value, so it is paid for as it comes. */
static void append_chunk(void *context, struct bytes text)
{
    struct json_copy *copy = context;
    if (copy->writer.size_max > 0 && meter_spend(copy->meter, text.size / METER_STEP_BYTES)) {
        buf_append(copy->out, text.data, text.size);
    } else {
        copy->writer.size_max = 0;
    }
}

/* With HIT_DIALECT_WITH_ARRAYS the values are wrapped in an array. Otherwise there is one value. */
static int append_json(const struct hit_source *source, const struct json_value *values,
                       size_t count, struct buf *out)
{
    uint64_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += json_size(values[i]);
    }
    if (size > HIT_FIELD_SIZE_MAX || !meter_spend(source->meter, count) ||
        !meter_reserve(source->meter, size)) {
        return TORC_ETOOBIG;
    }
    const size_t size_before = buf_size(out);
    struct json_copy copy;
    struct json_writer *writer = &copy.writer;
    copy.meter = source->meter;
    copy.out = out;
    json_writer_init(writer, append_chunk, &copy);
    writer->size_max = HIT_FIELD_SIZE_MAX;
    if (source->dialect < HIT_DIALECT_WITH_ARRAYS) {
        json_write(writer, values[0]);
    } else {
        json_write_open(writer, JSON_ARRAY);
        for (size_t i = 0; i < count; i++) {
            json_write_child(writer, i == 0, (struct bytes){NULL, 0});
            json_write(writer, values[i]);
        }
        json_write_close(writer, JSON_ARRAY, false);
    }
    json_writer_flush(writer);
    if (out->failed || json_writer_size(writer) > writer->size_max) {
        out->end = out->start + size_before;
        return out->failed ? TORC_ENOMEM : TORC_ETOOBIG;
    }
    return 0;
}

static int append_matches(const struct hit_source *source, const struct matches *matches,
                          struct buf *out)
{
    if (matches->count == 0) {
        return TORC_ENOTFOUND;
    }
    const struct json_value first = matches->values[0];
    if (source->dialect < HIT_DIALECT_WITH_ARRAYS && json_kind(first) == JSON_NULL) {
        return TORC_ENOTFOUND;
    }
    if (source->dialect < HIT_DIALECT_WITH_ARRAYS && json_kind(first) == JSON_STRING) {
        return append_text(source, json_string_bytes(first), out);
    }
    if (source->dialect < HIT_DIALECT_WITH_ARRAYS && json_kind(first) == JSON_BOOLEAN) {
        return append_text(source, bytes_of(json_boolean(first) ? "1" : "0"), out);
    }
    return append_json(source, matches->values, matches->count, out);
}

/* Keeps only the first value that is not null, where an array stands for its elements. */
static void choose_first_value(struct matches *matches, struct json_value *value)
{
    bool found = false;
    for (size_t i = 0; i < matches->count && !found; i++) {
        *value = matches->values[i];
        if (json_kind(*value) != JSON_ARRAY) {
            found = json_kind(*value) != JSON_NULL;
            continue;
        }
        struct json_cursor cursor;
        json_cursor_init(&cursor, *value, 0);
        while (!found && meter_spend(matches->meter, 1) && json_next(&cursor, value)) {
            found = json_kind(*value) != JSON_NULL;
        }
    }
    matches->values = value;
    matches->count = found;
}

/* With `about`, for hit_field_read_first. */
static int read_json(const struct hit_field *field, const struct hit_source *source,
                     struct buf *out, struct first_value *about)
{
    if (field->declared == NULL && !field->has_path) {
        return TORC_ENOTFOUND;
    }
    struct buf memory = {0};
    struct matches matches = {.root = json_root(source->object),
                              .wants_only_first =
                                  source->dialect < HIT_DIALECT_WITH_ARRAYS && about == NULL,
                              .steps_left = HIT_PATH_STEPS_MAX,
                              .meter = source->meter,
                              .memory = &memory};
    int status = matches_find(&matches, field->has_path ? &field->path : &field->declared->path);
    struct json_value first;
    if (status == 0 && about != NULL) {
        about->is_alone = matches.count == 1 && json_kind(matches.values[0]) != JSON_ARRAY;
        choose_first_value(&matches, &first);
        about->is_number =
            matches.count > 0 && (json_is_number(first) || json_kind(first) == JSON_BOOLEAN);
        status = meter_spend(source->meter, 1) ? 0 : TORC_ETOOBIG;
    }
    status = status != 0 ? status : append_matches(source, &matches, out);
    buf_deinit(&memory);
    return status == TORC_EINVAL ? TORC_ETOOBIG : status;
}

static int visit_json(const struct hit_source *source, member_visitor *visit, void *context)
{
    const struct json_value root = json_root(source->object);
    struct buf text = {0};
    int status = append_json(source, &root, 1, &text);
    status = status == 0 && !spend_on_copy(source, buf_size(&text)) ? TORC_ETOOBIG : status;
    if (status == 0) {
        visit(context, BYTES_LITERAL("$"), buf_bytes(&text));
    }
    buf_deinit(&text);
    return status;
}

/* ---- hashes ---- */

static int read_hash(const struct hit_field *field, const struct hit_source *source,
                     struct buf *out)
{
    if (!meter_spend(source->meter, 1)) {
        return TORC_ETOOBIG;
    }
    const size_t savepoint = object_begin_read(source->object);
    struct number_scratch scratch;
    struct hash_field found;
    const bool is_live = hash_find(source->object, field->identifier, &scratch, &found) &&
                         !object_expired_at(found.expire_at_ms, source->now_ms);
    const int status = is_live ? append_text(source, found.value, out) : TORC_ENOTFOUND;
    object_end_read(savepoint);
    return status;
}

struct hash_walk {
    const struct hit_source *source;
    member_visitor *visit;
    void *context;
    bool is_refused;
};

static void visit_if_live(void *context, const struct hash_field *field)
{
    struct hash_walk *walk = context;
    walk->is_refused =
        walk->is_refused || !spend_on_copy(walk->source, field->name.size + field->value.size);
    if (!walk->is_refused && !object_expired_at(field->expire_at_ms, walk->source->now_ms)) {
        walk->visit(walk->context, field->name, field->value);
    }
}

static int visit_hash(const struct hit_source *source, member_visitor *visit, void *context)
{
    struct hash_walk walk = {source, visit, context, false};
    const size_t savepoint = object_begin_read(source->object);
    uint64_t cursor = 0;
    do {
        cursor = hash_scan_fields(source->object, cursor, SCANNED_FIELDS, visit_if_live, &walk);
    } while (cursor != 0 && !walk.is_refused);
    object_end_read(savepoint);
    return walk.is_refused ? TORC_ETOOBIG : 0;
}

/* ---- both ---- */

int hit_field_read(const struct hit_field *field, const struct hit_source *source, struct buf *out)
{
    if (object_type(source->object) != source->schema->source) {
        return TORC_ENOTFOUND;
    }
    return source->schema->source == OBJECT_JSON ? read_json(field, source, out, NULL)
                                                 : read_hash(field, source, out);
}

int hit_field_read_first(const struct hit_field *field, const struct hit_source *source,
                         struct buf *out, struct first_value *about)
{
    *about = (struct first_value){.is_number = field->declared != NULL &&
                                               field->declared->type == FIELD_NUMERIC,
                                  .is_alone = true};
    if (object_type(source->object) != OBJECT_JSON || source->schema->source != OBJECT_JSON) {
        return hit_field_read(field, source, out);
    }
    struct hit_source without_arrays = *source;
    without_arrays.dialect = HIT_DIALECT_WITH_ARRAYS - 1;
    return read_json(field, &without_arrays, out, about);
}

int hit_fields_visit(const struct hit_source *source, member_visitor *visit, void *context)
{
    if (object_type(source->object) != source->schema->source) {
        return 0;
    }
    return source->schema->source == OBJECT_JSON ? visit_json(source, visit, context)
                                                 : visit_hash(source, visit, context);
}
