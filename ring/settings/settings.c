#include "ring/settings/settings.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#include <assert.h>
#include <stdlib.h>

#define SETTINGS_VERSION 1
#define ITEM_SIZE_MIN (2 + 1 + 4) /* sizes of name and value, and a name of one byte */

static bool name_is_valid(struct bytes name)
{
    return name.size > 0 && name.size <= UINT16_MAX;
}

/* ---- life ---- */

struct settings *settings_retain(const struct settings *settings)
{
    struct settings *shared = (struct settings *)settings;
    atomic_fetch_add_explicit(&shared->references, 1, memory_order_relaxed);
    return shared;
}

void settings_release(const struct settings *settings)
{
    struct settings *shared = (struct settings *)settings;
    if (shared != NULL &&
        atomic_fetch_sub_explicit(&shared->references, 1, memory_order_acq_rel) == 1) {
        free(shared);
    }
}

/* ---- bytes ---- */

struct settings_head {
    struct settings_number number;
    uint64_t change_count;
    size_t remembered_count;
    size_t count;
};

static void write_head(struct buf *out, const struct settings_head *head)
{
    write_u8(out, SETTINGS_VERSION);
    write_u64(out, head->number.reign);
    write_u64(out, head->number.count);
    write_u64(out, head->change_count);
    write_u32(out, (uint32_t)head->count);
    write_u16(out, (uint16_t)head->remembered_count);
}

static int read_head(struct reader *reader, struct settings_head *head)
{
    uint8_t version = read_u8(reader);
    head->number.reign = read_u64(reader);
    head->number.count = read_u64(reader);
    head->change_count = read_u64(reader);
    head->count = read_u32(reader);
    head->remembered_count = read_u16(reader);
    if (!reader->failed && version != SETTINGS_VERSION) {
        return TORC_EVERSION;
    }
    /* Each count is held against what is left, so that a few bytes cannot ask for much memory. */
    bool good = !reader->failed && head->count <= SETTINGS_COUNT_MAX &&
                head->remembered_count <= SETTINGS_REMEMBERED &&
                head->remembered_count <= head->change_count &&
                reader_left(reader) >=
                    head->remembered_count * sizeof(uint64_t) + head->count * ITEM_SIZE_MIN;
    return good ? TORC_OK : TORC_ECORRUPT;
}

/*
 * One block holds everything:
 *
 *      struct settings | items[count] | remembered[remembered_count] | encoded
 */
static struct settings *allocate(const struct settings_head *head, struct bytes encoded)
{
    size_t items_size = head->count * sizeof(struct setting);
    size_t ids_size = head->remembered_count * sizeof(uint64_t);
    struct settings *settings = malloc(sizeof(*settings) + items_size + ids_size + encoded.size);
    if (settings == NULL) {
        return NULL;
    }
    char *items = (char *)(settings + 1);
    char *ids = items + items_size;
    char *bytes = ids + ids_size;
    memcpy(bytes, encoded.data, encoded.size);
    *settings = (struct settings){.number = head->number,
                                  .count = head->count,
                                  .items = (struct setting *)(void *)items,
                                  .change_count = head->change_count,
                                  .remembered_count = head->remembered_count,
                                  .remembered = (uint64_t *)(void *)ids,
                                  .encoded = {bytes, encoded.size},
                                  .references = 1};
    return settings;
}

static int read_items(struct reader *reader, const struct settings *settings)
{
    struct setting *items = (struct setting *)settings->items;
    for (size_t i = 0; i < settings->count; i++) {
        items[i].name = read_bytes16(reader, UINT16_MAX);
        items[i].value = read_bytes32(reader, SETTINGS_BYTES_MAX);
        if (reader->failed || !name_is_valid(items[i].name) ||
            (i > 0 && bytes_compare(items[i - 1].name, items[i].name) >= 0)) {
            return TORC_ECORRUPT;
        }
    }
    return reader_finish(reader);
}

int settings_decode(struct settings **out, struct bytes input)
{
    struct reader reader;
    struct settings_head head;
    reader_init(&reader, input);
    int result = input.size > SETTINGS_BYTES_MAX ? TORC_ECORRUPT : read_head(&reader, &head);
    if (result != TORC_OK) {
        return result;
    }
    struct settings *settings = allocate(&head, input);
    if (settings == NULL) {
        return TORC_ENOMEM;
    }
    /* Read from the copy, so that names and values lie in it. */
    reader_init(&reader, settings->encoded);
    result = read_head(&reader, &head);
    uint64_t *ids = (uint64_t *)settings->remembered;
    for (size_t i = 0; i < head.remembered_count; i++) {
        ids[i] = read_u64(&reader);
    }
    result = result == TORC_OK ? read_items(&reader, settings) : result;
    if (result != TORC_OK) {
        settings_release(settings);
        return result;
    }
    *out = settings;
    return TORC_OK;
}

/* The encoding was just written here, so decoding can fail only for lack of memory. */
static int finish(struct buf *encoded, struct settings **out)
{
    int result = encoded->failed ? TORC_ENOMEM : settings_decode(out, buf_bytes(encoded));
    assert(result == TORC_OK || result == TORC_ENOMEM);
    buf_deinit(encoded);
    return result;
}

struct settings *settings_create(void)
{
    struct buf encoded = {0};
    struct settings *settings = NULL;
    write_head(&encoded, &(struct settings_head){0});
    return finish(&encoded, &settings) == TORC_OK ? settings : NULL;
}

/* ---- reading ---- */

bool settings_find(const struct settings *settings, struct bytes name, struct bytes *value)
{
    size_t low = 0;
    size_t high = settings->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = bytes_compare(settings->items[middle].name, name);
        if (order == 0) {
            *value = settings->items[middle].value;
            return true;
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return false;
}

/* The number of settings whose names, cut to the prefix's size, compare below `order` with it. */
static size_t count_before(const struct settings *settings, struct bytes prefix, int order)
{
    size_t low = 0;
    for (size_t high = settings->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        struct bytes name = settings->items[middle].name;
        name.size = name.size < prefix.size ? name.size : prefix.size;
        if (bytes_compare(name, prefix) < order) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct setting_range settings_with_prefix(const struct settings *settings, struct bytes prefix)
{
    if (settings == NULL || settings->count == 0) {
        return (struct setting_range){0};
    }
    const size_t first = count_before(settings, prefix, 0);
    return (struct setting_range){settings->items + first,
                                  count_before(settings, prefix, 1) - first};
}

enum settings_memory settings_remember(const struct settings *settings, uint64_t id, uint64_t since)
{
    for (size_t i = 0; i < settings->remembered_count; i++) {
        if (settings->remembered[i] == id) {
            return SETTINGS_MADE;
        }
    }
    bool all = settings->change_count <= since ||
               settings->change_count - since <= settings->remembered_count;
    return all ? SETTINGS_NOT_MADE : SETTINGS_FORGOTTEN;
}

/* ---- changing ---- */

static void write_item(struct buf *out, struct bytes name, struct bytes value)
{
    write_bytes16(out, name);
    write_bytes32(out, value);
}

int settings_renumber(const struct settings *before, struct settings_number number,
                      struct settings **out)
{
    struct buf encoded = {0};
    struct settings_head head = {.number = number,
                                 .change_count = before->change_count,
                                 .remembered_count = before->remembered_count,
                                 .count = before->count};
    write_head(&encoded, &head);
    size_t head_size = buf_size(&encoded);
    buf_append(&encoded, before->encoded.data + head_size, before->encoded.size - head_size);
    return finish(&encoded, out);
}

static int compare_edits(const void *a, const void *b)
{
    const struct setting_edit *const *x = a;
    const struct setting_edit *const *y = b;
    return bytes_compare((*x)->name, (*y)->name);
}

/* The edits in the order of their names; NULL with *result set if they are not valid. */
static const struct setting_edit **sort_edits(const struct setting_edit *edits, size_t count,
                                              int *result)
{
    bool valid = count > 0;
    for (size_t i = 0; i < count; i++) {
        valid = valid && name_is_valid(edits[i].name);
    }
    *result = valid ? TORC_ENOMEM : TORC_EINVAL;
    const struct setting_edit **sorted =
        valid ? malloc(count * sizeof(const struct setting_edit *)) : NULL;
    if (sorted == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        sorted[i] = &edits[i];
    }
    qsort(sorted, count, sizeof(sorted[0]), compare_edits);
    for (size_t i = 1; i < count; i++) {
        if (compare_edits(&sorted[i - 1], &sorted[i]) == 0) {
            free(sorted);
            *result = TORC_EINVAL;
            return NULL;
        }
    }
    return sorted;
}

/* Writes what the edits leave of the items, both sorted; returns how many. */
static size_t merge(const struct settings *before, const struct setting_edit **edits, size_t count,
                    struct buf *out)
{
    size_t item = 0;
    size_t edit = 0;
    size_t written = 0;
    while (item < before->count || edit < count) {
        int order = item == before->count ? 1
                    : edit == count       ? -1
                                    : bytes_compare(before->items[item].name, edits[edit]->name);
        if (order < 0) {
            write_item(out, before->items[item].name, before->items[item].value);
            written++;
        } else if (!edits[edit]->remove) {
            write_item(out, edits[edit]->name, edits[edit]->value);
            written++;
        }
        item += order <= 0;
        edit += order >= 0;
    }
    return written;
}

static size_t size_of(const struct setting_edit *edits, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count && size <= SETTINGS_BYTES_MAX; i++) {
        size += edits[i].remove ? 0 : edits[i].value.size;
    }
    return size;
}

int settings_change(const struct settings *before, struct settings_number number, uint64_t id,
                    const struct setting_edit *edits, size_t count, struct settings **out)
{
    int result = TORC_OK;
    if (count > SETTINGS_COUNT_MAX || size_of(edits, count) > SETTINGS_BYTES_MAX) {
        return TORC_ETOOBIG; /* before anything of that size is copied */
    }
    const struct setting_edit **sorted = sort_edits(edits, count, &result);
    if (sorted == NULL) {
        return result;
    }
    struct buf items = {0};
    size_t skipped = before->remembered_count == SETTINGS_REMEMBERED ? 1 : 0;
    struct settings_head head = {.number = number,
                                 .change_count = before->change_count + 1,
                                 .remembered_count = before->remembered_count - skipped + 1};
    head.count = merge(before, sorted, count, &items);
    free(sorted);
    struct buf encoded = {0};
    write_head(&encoded, &head);
    for (size_t i = skipped; i < before->remembered_count; i++) {
        write_u64(&encoded, before->remembered[i]);
    }
    write_u64(&encoded, id);
    buf_append(&encoded, buf_head(&items), buf_size(&items));
    encoded.failed = encoded.failed || items.failed;
    buf_deinit(&items);
    if (!encoded.failed &&
        (head.count > SETTINGS_COUNT_MAX || buf_size(&encoded) > SETTINGS_BYTES_MAX)) {
        buf_deinit(&encoded);
        return TORC_ETOOBIG;
    }
    return finish(&encoded, out);
}

/* ---- edits as bytes ---- */

void setting_edits_encode(const struct setting_edit *edits, size_t count, struct buf *out)
{
    write_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        write_u8(out, edits[i].remove ? 1 : 0);
        write_item(out, edits[i].name, edits[i].remove ? (struct bytes){NULL, 0} : edits[i].value);
    }
}

int setting_edits_decode(struct bytes input, struct setting_edit **edits, size_t *count)
{
    struct reader reader;
    reader_init(&reader, input);
    size_t expected = read_u32(&reader);
    if (expected == 0 || expected > SETTINGS_COUNT_MAX ||
        expected > reader_left(&reader) / (1 + ITEM_SIZE_MIN)) {
        return TORC_ECORRUPT;
    }
    struct setting_edit *read = malloc(expected * sizeof(*read));
    if (read == NULL) {
        return TORC_ENOMEM;
    }
    bool good = true;
    for (size_t i = 0; i < expected && good; i++) {
        uint8_t remove = read_u8(&reader);
        read[i] = (struct setting_edit){.remove = remove == 1,
                                        .name = read_bytes16(&reader, UINT16_MAX),
                                        .value = read_bytes32(&reader, SETTINGS_BYTES_MAX)};
        good = !reader.failed && remove <= 1 && name_is_valid(read[i].name) &&
               (remove == 0 || read[i].value.size == 0);
    }
    if (!good || reader_finish(&reader) != TORC_OK) {
        free(read);
        return TORC_ECORRUPT;
    }
    *edits = read;
    *count = expected;
    return TORC_OK;
}
