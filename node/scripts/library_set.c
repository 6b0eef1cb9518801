#include "node/scripts/library_set.h"

#include "base/codec.h"
#include "node/requests/commands/shared_change.h"
#include "rdb/rdb_functions.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define VERSION 1
#define FUNCTION_SIZE_MIN (2 + 1 + 1 + 1) /* name of one byte, flags, no description */

/* ---- the value of a setting ---- */

void library_encode(const struct library *library, struct bytes text, struct buf *out)
{
    write_u8(out, VERSION);
    write_u32(out, (uint32_t)library->count);
    for (size_t i = 0; i < library->count; i++) {
        const struct script *at = library->functions[i];
        write_bytes16(out, bytes_of(at->name));
        write_u8(out, (uint8_t)(at->flags & ~(unsigned)SCRIPT_HAS_SHEBANG));
        write_u8(out, at->description.data != NULL);
        if (at->description.data != NULL) {
            write_bytes32(out, at->description);
        }
    }
    buf_append(out, text.data, text.size);
}

/* Reads the head of a setting's value. Returns the number of functions; 0 for a newer release's
 * format. */
static size_t read_head(struct reader *reader, struct bytes value)
{
    reader_init(reader, value);
    const uint8_t version = read_u8(reader);
    const size_t count = read_u32(reader);
    return version == VERSION && count <= reader_left(reader) / FUNCTION_SIZE_MIN ? count : 0;
}

static struct known_function read_function(struct reader *reader, size_t library)
{
    struct known_function function = {.library = library};
    function.name = read_bytes16(reader, UINT16_MAX);
    function.flags = read_u8(reader);
    if (read_u8(reader) != 0) {
        function.description = read_bytes32(reader, UINT32_MAX);
    }
    return function;
}

/* ---- the set ---- */

static int compare_nocase(struct bytes a, struct bytes b)
{
    const size_t common = a.size < b.size ? a.size : b.size;
    const int order = common == 0 ? 0 : strncasecmp(a.data, b.data, common);
    return order != 0 || a.size == b.size ? order : a.size < b.size ? -1 : 1;
}

static int compare_functions(const void *a, const void *b)
{
    const struct known_function *const *first = a;
    const struct known_function *const *second = b;
    return compare_nocase((*first)->name, (*second)->name);
}

/* If the setting is a library, finds its name. */
static bool is_library(const struct setting *setting, struct bytes *name)
{
    const size_t prefix = strlen(SETTING_LIBRARY);
    if (setting->name.size <= prefix || memcmp(setting->name.data, SETTING_LIBRARY, prefix) != 0) {
        return false;
    }
    *name = bytes_after(setting->name, prefix);
    return true;
}

static void add_library(struct library_set *set, struct bytes name, struct bytes value)
{
    struct reader reader;
    const size_t count = read_head(&reader, value);
    struct known_library *library = &set->libraries[set->library_count];
    *library = (struct known_library){.name = name, .first = set->function_count, .count = count};
    for (size_t i = 0; i < count; i++) {
        set->functions[library->first + i] = read_function(&reader, set->library_count);
    }
    if (count > 0 && !reader.failed) {
        library->text = (struct bytes){(const char *)reader.at, reader_left(&reader)};
        set->function_count += count;
        set->library_count++;
    }
}

struct library_totals library_totals_of(const struct settings *settings)
{
    struct library_totals totals = {0};
    struct reader reader;
    struct bytes name;
    for (size_t i = 0; settings != NULL && i < settings->count; i++) {
        if (is_library(&settings->items[i], &name)) {
            totals.libraries++;
            totals.functions += read_head(&reader, settings->items[i].value);
            totals.bytes += settings->items[i].value.size;
        }
    }
    return totals;
}

void libraries_write_rdb(const struct settings *settings, struct buf *out)
{
    struct reader reader;
    struct bytes name;
    for (size_t i = 0; settings != NULL && i < settings->count; i++) {
        const struct bytes value = settings->items[i].value;
        const size_t count = is_library(&settings->items[i], &name) ? read_head(&reader, value) : 0;
        for (size_t left = count; left > 0; left--) {
            (void)read_function(&reader, 0);
        }
        if (count > 0 && !reader.failed) {
            const size_t size = reader_left(&reader);
            rdb_write_library(out, (struct bytes){value.data + value.size - size, size});
        }
    }
}

/* False without memory. */
static bool fill(struct library_set *set)
{
    const struct settings *settings = set->settings;
    const struct library_totals totals = library_totals_of(settings);
    struct bytes name;
    if (totals.libraries == 0) {
        return true;
    }
    set->libraries = calloc(totals.libraries, sizeof(*set->libraries));
    set->functions = calloc(totals.functions + 1, sizeof(*set->functions));
    set->by_name = calloc(totals.functions + 1, sizeof(struct known_function *));
    if (set->libraries == NULL || set->functions == NULL || set->by_name == NULL) {
        return false;
    }
    for (size_t i = 0; i < settings->count; i++) {
        if (is_library(&settings->items[i], &name)) {
            add_library(set, name, settings->items[i].value);
        }
    }
    for (size_t i = 0; i < set->function_count; i++) {
        set->by_name[i] = &set->functions[i];
    }
    qsort(set->by_name, set->function_count, sizeof(struct known_function *), compare_functions);
    return true;
}

static void clear(struct library_set *set)
{
    free(set->libraries);
    free(set->functions);
    free((void *)set->by_name);
    settings_release(set->settings);
    *set = (struct library_set){0};
}

bool library_set_follow(struct library_set *set, const struct settings *settings,
                        struct engine *engine)
{
    struct library_set next = {.settings = settings};
    const bool filled = fill(&next);
    if (!filled) {
        clear(&next);
    }
    for (size_t i = 0; i < set->library_count; i++) {
        struct known_library *before = &set->libraries[i];
        struct known_library *now = library_set_find(&next, before->name);
        if (now != NULL && bytes_equal(now->text, before->text)) {
            now->loaded = before->loaded;
            before->loaded = NULL;
        }
    }
    library_set_deinit(set, engine);
    *set = next;
    return filled;
}

void library_set_unload(struct library_set *set, struct engine *engine)
{
    for (size_t i = 0; i < set->library_count; i++) {
        library_unload(engine, set->libraries[i].loaded);
        set->libraries[i].loaded = NULL;
    }
}

void library_set_deinit(struct library_set *set, struct engine *engine)
{
    library_set_unload(set, engine);
    clear(set);
}

/* ---- looking up ---- */

static int compare_library(const void *key, const void *item)
{
    const struct bytes *name = key;
    const struct known_library *library = item;
    return bytes_compare(*name, library->name);
}

struct known_library *library_set_find(const struct library_set *set, struct bytes name)
{
    return set->library_count == 0 ? NULL
                                   : bsearch(&name, set->libraries, set->library_count,
                                             sizeof(*set->libraries), compare_library);
}

const struct known_function *library_set_function(const struct library_set *set, struct bytes name)
{
    const struct known_function wanted = {.name = name};
    const struct known_function *key = &wanted;
    const struct known_function *const *found =
        set->function_count == 0 ? NULL
                                 : bsearch(&key, set->by_name, set->function_count,
                                           sizeof(struct known_function *), compare_functions);
    return found == NULL ? NULL : *found;
}
