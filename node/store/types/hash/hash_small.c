#include "node/store/types/hash/hash_small.h"

#include "node/store/types/hash/field_times.h"

static_assert(SMALL_MEMBER_SIZE_MAX <= ELEMENT_SHORT_MAX, "no name or value is a long text");

bool small_hash_find(const struct packed *run, struct bytes name, struct small_field *out)
{
    const struct element wanted = element_of(name);
    const uint32_t count = run->count / 2;
    const char *at = run->data;
    for (uint32_t index = 0; index < count; index++) {
        const char *value = element_skip_short(at);
        const char *next = element_skip_short(value);
        if (element_matches_short(at, &wanted)) {
            *out = (struct small_field){.at = (uint32_t)(at - run->data),
                                        .value_at = (uint32_t)(value - run->data),
                                        .end = (uint32_t)(next - run->data),
                                        .index = index};
            return true;
        }
        at = next;
    }
    const uint32_t end = (uint32_t)(at - run->data);
    *out = (struct small_field){.at = end, .value_at = end, .end = end, .index = count};
    return false;
}

/* A field as it will be stored. */
struct pair {
    struct element name, value;
};

static struct pair pair_of(const struct hash_field *field)
{
    return (struct pair){element_of(field->name), element_of(field->value)};
}

static size_t pair_size(const struct pair *pair)
{
    return element_size(&pair->name) + element_size(&pair->value);
}

static char *write_pair(char *at, const struct pair *pair)
{
    return element_write(element_write(at, &pair->name), &pair->value);
}

int small_hash_create(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t expire_at_ms,
                      const struct hash_field *fields, uint32_t count)
{
    struct field_times times;
    size_t size = 0;
    times.count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct pair pair = pair_of(&fields[i]);
        size += pair_size(&pair);
        times.expire_at_ms[i] = fields[i].expire_at_ms;
    }
    struct packed run = {.capacity = (uint32_t)(size + field_times_size(&times))};
    int result =
        small_put(keys, OBJECT_HASH, key, hash, expire_at_ms, 2 * count, run.capacity, &run.data);
    if (result != 0) {
        return result;
    }
    char *at = run.data;
    for (uint32_t i = 0; i < count; i++) {
        const struct pair pair = pair_of(&fields[i]);
        at = write_pair(at, &pair);
    }
    if (run.capacity > size) {
        field_times_write(&times, &run, (uint32_t)size);
        small_settle(&run);
        keyspace_note_field_expiry(keys, hash, false, field_times_soonest(&run));
    }
    return 0;
}

/* Stores the run's count, and frees the room that it does not use. */
static void finish(struct keyspace *keys, struct place place, struct packed *run)
{
    if (run->count > 0 && run->end < run->capacity) {
        small_shrink(keys, place, run);
    } else {
        small_settle(run);
    }
}

/* Replaces a range of the run by a field, or by nothing (NULL), and the times by `times`. They are
 * NULL if no field expires, before or after. */
static int splice(struct keyspace *keys, struct place place, const struct small_field *where,
                  const struct pair *field, const struct field_times *times)
{
    struct packed run = small_run(place_object(place));
    const uint32_t behind = field_times_offset(&run) - where->end;
    const uint32_t end = where->at + (field == NULL ? 0 : (uint32_t)pair_size(field));
    const size_t size = end + behind + (times == NULL ? 0 : field_times_size(times));
    if (size > run.capacity) {
        int result = small_grow(keys, place, size - run.capacity, &run);
        if (result != 0) {
            return result;
        }
    }
    if (behind > 0 && end != where->end) {
        memmove(run.data + end, run.data + where->end, behind);
    }
    if (field != NULL) {
        write_pair(run.data + where->at, field);
    }
    if (times != NULL) {
        field_times_write(times, &run, end + behind);
    } else {
        run.end = end + behind;
        run.count = run.count + (field != NULL ? 2 : 0) - (where->at != where->end ? 2 : 0);
    }
    finish(keys, place, &run);
    return 0;
}

int small_hash_put(struct keyspace *keys, struct place place, const struct small_field *where,
                   const struct hash_field *field)
{
    const struct packed run = small_run(place_object(place));
    const bool keeps = field->expire_at_ms == FIELD_EXPIRY_KEEP;
    const bool sets_no_time = keeps || field->expire_at_ms == 0;
    const bool added = where->at == where->end;
    const struct element value = element_of(field->value);
    if (element_size(&value) == where->end - where->value_at &&
        (field_times_exist(&run) ? keeps : sets_no_time)) {
        element_write(run.data + where->value_at, &value);
        return 0;
    }
    const struct pair pair = {element_of(field->name), value};
    if (!field_times_exist(&run) && sets_no_time) {
        return splice(keys, place, where, &pair, NULL);
    }
    struct field_times times;
    field_times_read(&run, &times);
    if (added) {
        times.expire_at_ms[times.count++] = 0;
    }
    if (!keeps) {
        times.expire_at_ms[where->index] = field->expire_at_ms;
    }
    return splice(keys, place, where, &pair, &times);
}

int small_hash_set_expiry(struct keyspace *keys, struct place place, struct bytes name,
                          uint64_t expire_at_ms)
{
    static const struct small_field no_field;
    const struct packed run = small_run(place_object(place));
    struct small_field where;
    struct field_times times;
    const bool found = small_hash_find(&run, name, &where);
    assert(found);
    field_times_read(&run, &times);
    times.expire_at_ms[where.index] = expire_at_ms;
    return splice(keys, place, &no_field, NULL, &times);
}

bool small_hash_remove(struct keyspace *keys, struct place place, struct bytes name)
{
    const struct packed run = small_run(place_object(place));
    const bool timed = field_times_exist(&run);
    struct small_field where;
    struct field_times times;
    if (!small_hash_find(&run, name, &where)) {
        return false;
    }
    if (timed) {
        field_times_read(&run, &times);
        uint64_t *removed = &times.expire_at_ms[where.index];
        times.count--;
        memmove(removed, removed + 1, (times.count - where.index) * sizeof(*removed));
    }
    const int result = splice(keys, place, &where, NULL, timed ? &times : NULL);
    assert(result == 0); /* the run does not grow */
    return true;
}

static size_t visit_expired(const struct packed *run, const struct field_times *times,
                            uint64_t now_ms, expired_fields_visitor *visit, void *context)
{
    struct bytes names[SMALL_HASH_FIELDS_MAX];
    struct number_scratch scratch[SMALL_HASH_FIELDS_MAX]; /* one for each of `names` */
    size_t count = 0;
    const char *at = run->data;
    for (uint32_t i = 0; i < times->count; i++) {
        if (object_expired_at(times->expire_at_ms[i], now_ms)) {
            element_read(at, &scratch[count], &names[count]);
            count++;
        }
        at = element_skip_short(element_skip_short(at));
    }
    if (count > 0) {
        assert(count <= FIELDS_EXPIRED_MAX);
        visit(context, names, count);
    }
    return count;
}

size_t small_hash_expire(struct keyspace *keys, struct place place, uint64_t now_ms,
                         expired_fields_visitor *visit, void *context)
{
    struct packed run = small_run(place_object(place));
    struct field_times times;
    field_times_read(&run, &times);
    const size_t expired = visit_expired(&run, &times, now_ms, visit, context);
    const char *from = run.data;
    uint32_t end = 0, kept = 0;
    for (uint32_t i = 0; i < times.count; i++) {
        const uint32_t size = (uint32_t)(element_skip_short(element_skip_short(from)) - from);
        if (!object_expired_at(times.expire_at_ms[i], now_ms)) {
            memmove(run.data + end, from, size);
            end += size;
            times.expire_at_ms[kept++] = times.expire_at_ms[i];
        }
        from += size;
    }
    times.count = kept;
    field_times_write(&times, &run, end);
    finish(keys, place, &run);
    return expired;
}
