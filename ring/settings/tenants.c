#include "ring/settings/tenants.h"

#include "base/error.h"
#include "base/text.h"
#include "ring/view/view.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define SHOWN(text) (int)((text).size < 40 ? (text).size : 40), (text).data

const char *evictable_name(enum evictable evict)
{
    static const char *const names[EVICTABLE_COUNT] = {"default", "any", "expiring", "never"};
    return names[evict];
}

const char *tenant_counter_name(enum tenant_counter counter)
{
    static const char *const names[TENANT_COUNTERS] = {"hits", "misses", "evictions", "refusals"};
    return names[counter];
}

TORC_PRINTF(2, 3) static bool refuse(char why[TENANTS_WHY_SIZE], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, TENANTS_WHY_SIZE, format, arguments);
    va_end(arguments);
    return false;
}

/* ---- one definition ---- */

static bool read_prefix(struct tenant *out, struct bytes prefix, char why[TENANTS_WHY_SIZE])
{
    if (prefix.size == 0 || prefix.size > TENANT_PREFIX_SIZE_MAX ||
        out->prefix_count == TENANT_PREFIXES_MAX) {
        return refuse(why, "tenants can have %d prefixes, of 1 to %d bytes each",
                      TENANT_PREFIXES_MAX, TENANT_PREFIX_SIZE_MAX);
    }
    size_t at = out->prefix_count++;
    for (; at > 0 && bytes_compare(out->prefixes[at - 1], prefix) > 0; at--) {
        out->prefixes[at] = out->prefixes[at - 1];
    }
    out->prefixes[at] = prefix;
    return at == 0 || !bytes_equal(out->prefixes[at - 1], prefix) ||
           refuse(why, "the prefix '%.*s' is given twice", SHOWN(prefix));
}

static bool read_database(struct tenant *out, struct bytes value, char why[TENANTS_WHY_SIZE])
{
    uint64_t number = 0;
    if (!text_parse_size(value, &number) || value.data[value.size - 1] > '9' ||
        number >= DATABASES_MAX) {
        return refuse(why, "there is no database '%.*s'", SHOWN(value));
    }
    out->database = (int)number;
    return true;
}

static bool read_option(struct tenant *out, struct bytes word, struct bytes value,
                        char why[TENANTS_WHY_SIZE])
{
    const size_t dashes = bytes_begin_with(word, BYTES_LITERAL("--")) ? 2 : 0;
    const struct bytes option = bytes_after(word, dashes);
    if (bytes_equal_nocase(option, "prefix")) {
        return read_prefix(out, value, why);
    }
    if (bytes_equal_nocase(option, "db") && out->database == TENANT_ALL_DATABASES) {
        return read_database(out, value, why);
    }
    if (bytes_equal_nocase(option, "evict") && out->evict == EVICT_BY_POLICY) {
        for (enum evictable evict = EVICT_ANY; evict < EVICTABLE_COUNT; evict++) {
            out->evict = bytes_equal_nocase(value, evictable_name(evict)) ? evict : out->evict;
        }
        return out->evict != EVICT_BY_POLICY ||
               refuse(why, "evict: '%.*s' is not any, expiring or never", SHOWN(value));
    }
    if (bytes_equal_nocase(option, "limit") && out->limit == 0) {
        uint64_t limit = 0;
        if (!text_parse_size(value, &limit) || limit < TENANT_LIMIT_MIN ||
            limit > TENANT_LIMIT_MAX) {
            return refuse(why, "limit: '%.*s' is not a size of 64kb or more, such as 2gb",
                          SHOWN(value));
        }
        out->limit = (int64_t)limit;
        return true;
    }
    return refuse(why, "'%.*s' is given twice, or is not db, prefix, evict or limit", SHOWN(word));
}

bool tenant_read(struct tenant *out, struct bytes name, const struct bytes *words, size_t count,
                 char why[TENANTS_WHY_SIZE])
{
    *out = (struct tenant){.database = TENANT_ALL_DATABASES};
    if (name.size > 0 && name.size <= TENANT_NAME_SIZE_MAX) {
        memcpy(out->name, name.data, name.size);
    }
    if (name.size == 0 || strspn(out->name, NAME_CHARACTERS) != name.size || *name.data == '-') {
        return refuse(why, "a tenant's name has 1 to %d letters, digits, '.', '_' or inner '-'",
                      TENANT_NAME_SIZE_MAX);
    }
    for (size_t i = 0; i < count; i += 2) {
        if (i + 1 == count) {
            return refuse(why, "'%.*s' needs a value", SHOWN(words[i]));
        }
        if (!read_option(out, words[i], words[i + 1], why)) {
            return false;
        }
    }
    if (out->database == TENANT_ALL_DATABASES && out->prefix_count == 0) {
        return refuse(why, "a tenant needs a database, a prefix, or both");
    }
    return out->evict != EVICT_NEVER || out->limit != 0 ||
           refuse(why, "a tenant that never evicts needs a limit, or it could fill the cluster");
}

static void write_option(struct buf *out, const char *option, struct bytes value)
{
    write_bytes16(out, bytes_of(option));
    write_bytes16(out, value);
}

static void write_number(struct buf *out, const char *option, int64_t number)
{
    char text[sizeof("-9223372036854775808")];
    (void)snprintf(text, sizeof(text), "%" PRId64, number);
    write_option(out, option, bytes_of(text));
}

void tenant_write(const struct tenant *tenant, struct buf *out)
{
    if (tenant->database != TENANT_ALL_DATABASES) {
        write_number(out, "DB", tenant->database);
    }
    for (size_t i = 0; i < tenant->prefix_count; i++) {
        write_option(out, "PREFIX", tenant->prefixes[i]);
    }
    if (tenant->evict != EVICT_BY_POLICY) {
        write_option(out, "EVICT", bytes_of(evictable_name(tenant->evict)));
    }
    if (tenant->limit != 0) {
        write_number(out, "LIMIT", tenant->limit);
    }
}

size_t tenant_split(struct bytes written, struct bytes words[TENANT_WORDS_MAX])
{
    struct reader in;
    size_t count = 0;
    reader_init(&in, written);
    while (reader_left(&in) > 0 && count < TENANT_WORDS_MAX) {
        words[count++] = read_bytes16(&in, TENANT_PREFIX_SIZE_MAX);
    }
    return reader_finish(&in) == TORC_OK ? count : 0;
}

/* ---- all tenants ---- */

/* The value of a setting is the tenant's id, and then its words. */
static bool read_setting(struct tenant *out, const struct setting *setting)
{
    const size_t skipped = strlen(SETTING_TENANT);
    const struct bytes value = setting->value;
    struct bytes words[TENANT_WORDS_MAX];
    char why[TENANTS_WHY_SIZE];
    if (value.size == 0 || (uint8_t)value.data[0] >= TENANTS_MAX ||
        !tenant_read(out, bytes_after(setting->name, skipped), words,
                     tenant_split(bytes_after(value, 1), words), why)) {
        return false;
    }
    out->id = (uint8_t)value.data[0];
    return true;
}

static void add_prefix(struct tenants *tenants, size_t depth, const struct tenant *owner,
                       struct bytes prefix, unsigned place)
{
    const uint64_t bit = UINT64_C(1) << place;
    tenants->prefix_owners[place] = owner;
    for (size_t i = 0; i < depth; i++) {
        for (size_t byte = 0; byte < 256; byte++) {
            tenants->matches[i][byte] |=
                i >= prefix.size || (uint8_t)prefix.data[i] == byte ? bit : 0;
        }
    }
    for (size_t size = prefix.size; size <= TENANT_PREFIX_SIZE_MAX; size++) {
        tenants->within[size] |= bit;
    }
    for (int database = 0; database < DATABASES_MAX; database++) {
        const bool applies = owner->database == database || owner->database == TENANT_ALL_DATABASES;
        tenants->databases[database].prefixes |= applies ? bit : 0;
    }
}

/* Gives the prefixes their bits, in the order in which they win. */
static void add_prefixes(struct tenants *tenants, size_t depth)
{
    unsigned place = 0;
    for (size_t turn = 0; turn < 2 * depth; turn++) {
        for (const struct tenant *at = tenants->items; at < tenants->items + tenants->count; at++) {
            const bool is_in_all = at->database == TENANT_ALL_DATABASES;
            for (size_t i = 0; i < at->prefix_count; i++) {
                if ((is_in_all ? depth : 0) + depth - at->prefixes[i].size == turn) {
                    add_prefix(tenants, depth, at, at->prefixes[i], place++);
                }
            }
        }
    }
}

int tenants_create(const struct settings *settings, const struct tenants **out)
{
    const struct setting_range range =
        settings_with_prefix(settings, BYTES_LITERAL(SETTING_TENANT));
    *out = NULL;
    if (range.count == 0) {
        return TORC_OK;
    }
    struct tenant *items = calloc(range.count, sizeof(*items));
    bool is_valid = items != NULL && range.count <= TENANTS_MAX;
    size_t depth = TENANTS_HEAD;
    size_t prefix_count = 0;
    uint64_t digest = 0;
    for (size_t i = 0; i < range.count && is_valid; i++) {
        const struct setting *setting = &range.items[i];
        is_valid = read_setting(&items[i], setting) &&
                   (prefix_count += items[i].prefix_count) <= TENANT_PREFIXES_MAX;
        for (size_t j = 0; j < items[i].prefix_count; j++) {
            depth = items[i].prefixes[j].size > depth ? items[i].prefixes[j].size : depth;
        }
        digest = XXH3_64bits_withSeed(setting->name.data, setting->name.size, digest);
        digest = XXH3_64bits_withSeed(setting->value.data, setting->value.size, digest);
    }
    struct tenants *tenants =
        is_valid ? calloc(1, sizeof(*tenants) + depth * sizeof(tenants->matches[0])) : NULL;
    if (tenants == NULL) {
        const int error = items == NULL || is_valid ? TORC_ENOMEM : TORC_ECORRUPT;
        free(items);
        return error;
    }
    tenants->references = 1;
    tenants->settings = settings_retain(settings);
    tenants->digest = digest | 1;
    tenants->count = range.count;
    tenants->items = items;
    for (size_t i = 0; i < range.count; i++) {
        if (items[i].prefix_count == 0) {
            tenants->databases[items[i].database].owner = &items[i];
        }
    }
    add_prefixes(tenants, depth);
    tenants->beyond_head = ~tenants->within[TENANTS_HEAD];
    *out = tenants;
    return TORC_OK;
}

const struct tenants *tenants_retain(const struct tenants *tenants)
{
    if (tenants != NULL) {
        atomic_fetch_add(&((struct tenants *)(uintptr_t)tenants)->references, 1);
    }
    return tenants;
}

void tenants_release(const struct tenants *tenants)
{
    struct tenants *own = (struct tenants *)(uintptr_t)tenants;
    if (own != NULL && atomic_fetch_sub(&own->references, 1) == 1) {
        settings_release(own->settings);
        free(own->items);
        free(own);
    }
}

const struct tenant *tenants_named(const struct tenants *tenants, struct bytes name)
{
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        if (bytes_equal(bytes_of(tenants->items[i].name), name)) {
            return &tenants->items[i];
        }
    }
    return NULL;
}

uint64_t tenants_match(const struct tenants *tenants, struct bytes key, size_t from,
                       uint64_t prefixes)
{
    size_t i = from;
    for (; i < key.size && (prefixes & ~tenants->within[i]) != 0; i++) {
        prefixes &= tenants->matches[i][(uint8_t)key.data[i]];
    }
    return prefixes & tenants->within[i];
}

bool tenants_may_find(const struct tenants *tenants, unsigned database, const struct tenant *tenant)
{
    return tenant->prefix_count == 0
               ? tenants->databases[database].owner == tenant
               : tenant->database == TENANT_ALL_DATABASES || tenant->database == (int)database;
}

/* ---- kept keys ---- */

static enum evictable rule_of_key(const struct keep_rules *rules, unsigned database,
                                  struct bytes key)
{
    return keep_rules_of_tenant(
        rules, rules->tenants == NULL ? NULL : tenants_find(rules->tenants, database, key));
}

bool keep_rules_keep(const struct keep_rules *rules, unsigned database, struct bytes key,
                     bool expires)
{
    const enum evictable rule = rule_of_key(rules, database, key);
    return rule == EVICT_NEVER || (rule == EVICT_EXPIRING && !expires) ||
           (rules->groups != NULL && key_groups_protect_key(rules->groups, key));
}

enum evictable keep_rules_of_database(const struct keep_rules *rules, unsigned database)
{
    const enum evictable rule = rule_of_key(rules, database, BYTES_LITERAL(""));
    uint64_t prefixes = rules->tenants == NULL ? 0 : rules->tenants->databases[database].prefixes;
    for (; prefixes != 0; prefixes &= prefixes - 1) {
        const struct tenant *owner = rules->tenants->prefix_owners[__builtin_ctzll(prefixes)];
        if (keep_rules_of_tenant(rules, owner) != rule) {
            return EVICT_BY_POLICY;
        }
    }
    return rule;
}

/* Any key has the tenant of the longest prefix that it begins with, so the prefixes stand for all
 * keys. */
bool keep_rules_allow_swap(const struct keep_rules *rules, unsigned a, unsigned b)
{
    bool is_same =
        rule_of_key(rules, a, BYTES_LITERAL("")) == rule_of_key(rules, b, BYTES_LITERAL(""));
    for (size_t i = 0; rules->tenants != NULL && i < rules->tenants->count; i++) {
        const struct tenant *tenant = &rules->tenants->items[i];
        for (size_t j = 0; j < tenant->prefix_count && is_same; j++) {
            is_same = rule_of_key(rules, a, tenant->prefixes[j]) ==
                      rule_of_key(rules, b, tenant->prefixes[j]);
        }
    }
    return is_same;
}

uint64_t keep_rules_digest(const struct keep_rules *rules)
{
    const uint64_t parts[] = {key_groups_version(rules->groups), tenants_digest(rules->tenants),
                              rules->policy};
    return XXH3_64bits(parts, sizeof(parts)) | 1;
}

/* ---- changes ---- */

static bool has_other_keys(const struct tenant *tenant, const struct tenant *other,
                           char why[TENANTS_WHY_SIZE])
{
    if (tenant->database != other->database) {
        return true;
    }
    for (size_t i = 0; i < tenant->prefix_count; i++) {
        for (size_t j = 0; j < other->prefix_count; j++) {
            if (bytes_equal(tenant->prefixes[i], other->prefixes[j])) {
                return refuse(why, "the tenant '%s' has the prefix '%.*s' already", other->name,
                              SHOWN(other->prefixes[j]));
            }
        }
    }
    return tenant->prefix_count + other->prefix_count > 0 ||
           refuse(why, "the tenant '%s' has database %d already", other->name, other->database);
}

/* Checks the tenant against the others, and chooses its id. */
static bool admit(const struct tenants *tenants, const struct tenant *tenant, unsigned databases,
                  uint8_t *id, char why[TENANTS_WHY_SIZE])
{
    const struct tenant *former = tenants_named(tenants, bytes_of(tenant->name));
    size_t prefix_count = tenant->prefix_count;
    uint64_t taken = 0;
    if (tenant->database >= (int)databases) {
        return refuse(why, "there is no database %d: the cluster has 0 to %u", tenant->database,
                      databases - 1);
    }
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        const struct tenant *other = &tenants->items[i];
        if (other != former && !has_other_keys(tenant, other, why)) {
            return false;
        }
        prefix_count += other != former ? other->prefix_count : 0;
        taken |= other != former ? UINT64_C(1) << other->id : 0;
    }
    if (taken == UINT64_MAX || prefix_count > TENANT_PREFIXES_MAX) {
        return refuse(why, "a cluster can have %d tenants, with %d prefixes in all", TENANTS_MAX,
                      TENANT_PREFIXES_MAX);
    }
    *id = former != NULL ? former->id : (uint8_t)__builtin_ctzll(~taken);
    return true;
}

static int make_edit(struct tenant_change *out, const struct settings *settings,
                     const struct setting_edit *edit)
{
    struct bytes old = {NULL, 0};
    struct settings *next = NULL;
    (void)settings_find(settings, edit->name, &old);
    if (!bytes_equal(old, edit->value)) {
        setting_edits_encode(edit, 1, &out->edits);
    }
    int result = settings_change(settings, settings->number, 0, edit, 1, &next);
    result = result == TORC_OK ? tenants_create(next, &out->next) : result;
    settings_release(next);
    return out->edits.failed ? TORC_ENOMEM : result;
}

int tenant_change_plan(struct tenant_change *out, const struct settings *settings,
                       unsigned databases, struct bytes name, const struct tenant *tenant,
                       char why[TENANTS_WHY_SIZE])
{
    const struct tenants *tenants = NULL;
    uint8_t id = 0;
    *out = (struct tenant_change){0};
    int result = tenants_create(settings, &tenants);
    if (result == TORC_OK &&
        !(tenant != NULL ? admit(tenants, tenant, databases, &id, why)
                         : tenants_named(tenants, name) != NULL ||
                               refuse(why, "there is no tenant '%.*s'", SHOWN(name)))) {
        result = TORC_EINVAL;
    }
    tenants_release(tenants);
    if (result != TORC_OK) {
        return result;
    }
    char setting[sizeof(SETTING_TENANT) + TENANT_NAME_SIZE_MAX];
    struct buf value = {0};
    (void)snprintf(setting, sizeof(setting), SETTING_TENANT "%.*s", (int)name.size, name.data);
    if (tenant != NULL) {
        write_u8(&value, id);
        tenant_write(tenant, &value);
    }
    const struct setting_edit edit = {bytes_of(setting), buf_bytes(&value), tenant == NULL};
    result = value.failed ? TORC_ENOMEM : make_edit(out, settings, &edit);
    buf_deinit(&value);
    return result;
}

void tenant_change_deinit(struct tenant_change *change)
{
    buf_deinit(&change->edits);
    tenants_release(change->next);
}

/* ---- limits ---- */

int64_t tenants_kept_limits(const struct tenants *tenants)
{
    int64_t sum = 0;
    for (size_t i = 0; tenants != NULL && i < tenants->count; i++) {
        sum += tenants->items[i].evict == EVICT_NEVER ? tenants->items[i].limit : 0;
    }
    return sum;
}

int64_t tenants_kept_max(const struct view *view, const struct node_id *id, int64_t node_bytes)
{
    double own = 0;
    double others = 0;
    double heaviest = 0;
    for (const struct view_node *at = view->nodes; at < view->nodes + view->node_count; at++) {
        const double weight = at->removing ? 0 : at->weight_target;
        if (node_id_equal(&at->id, id)) {
            own = weight;
        } else {
            others += weight;
            heaviest = weight > heaviest ? weight : heaviest;
        }
    }
    if (own == 0) {
        return 0;
    }
    const double part = own * view_most_copies(view) / (own + others - heaviest);
    return part >= 1 ? node_bytes : (int64_t)((double)node_bytes / part);
}

int64_t tenant_target(int64_t limit, struct tenant_size size)
{
    assert(limit > 0);
    if (size.total <= limit) {
        return size.own;
    }
    return (int64_t)((double)size.own * (double)limit / (double)size.total);
}

int64_t tenant_excess(int64_t limit, int64_t target, struct tenant_size size, int64_t added)
{
    assert(limit > 0);
    const int64_t beyond = size.total - limit;
    if (beyond <= 0) {
        return beyond + added > 0 ? beyond + added : 0;
    }
    const int64_t part = size.own > target ? size.own - target : 0;
    return added + (part < beyond ? part : beyond);
}
