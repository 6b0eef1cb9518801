#include "node/export/definitions_rdb.h"

#include "base/error.h"
#include "node/search/definitions.h"
#include "rdb/rdb_property.h"
#include "ring/settings/tenants.h"

#include <string.h>

static void write_group(const struct key_groups *groups, const struct group_prefix *first,
                        struct buf *out)
{
    struct buf prefixes = {0};
    for (size_t i = 0; i < groups->in_force; i++) {
        if (strcmp(groups->prefixes[i].name, first->name) == 0) {
            write_bytes16(&prefixes, group_prefix_text(&groups->prefixes[i]));
        }
    }
    rdb_write_definition(out, &(struct rdb_definition){.kind = RDB_DEFINITION_GROUP,
                                                       .name = bytes_of(first->name),
                                                       .keep = first->keep,
                                                       .body = buf_bytes(&prefixes)});
    out->failed = out->failed || prefixes.failed;
    buf_deinit(&prefixes);
}

static void write_tenant(const struct tenant *tenant, struct buf *out)
{
    struct buf words = {0};
    tenant_write(tenant, &words);
    rdb_write_definition(out, &(struct rdb_definition){.kind = RDB_DEFINITION_TENANT,
                                                       .name = bytes_of(tenant->name),
                                                       .body = buf_bytes(&words)});
    out->failed = out->failed || words.failed;
    buf_deinit(&words);
}

static void write_setting(const struct setting *setting, struct buf *out)
{
    const bool is_index = definition_is_index(setting->name);
    rdb_write_definition(out, &(struct rdb_definition){
                                  .kind = is_index ? RDB_DEFINITION_INDEX : RDB_DEFINITION_ALIAS,
                                  .name = definition_name(setting->name),
                                  .database = (uint16_t)definition_database(setting->name),
                                  .body = setting->value});
}

struct definition_counts definitions_write_rdb(const struct settings *settings,
                                               const struct key_groups *groups, struct buf *out)
{
    const struct setting_range all = definitions_of_all(settings);
    const struct group_prefix *group = NULL;
    struct definition_counts counts = {0};
    while ((group = key_groups_after(groups, group)) != NULL) {
        counts.groups++;
    }
    const struct tenants *tenants = NULL;
    out->failed = tenants_create(settings, &tenants) != TORC_OK || out->failed;
    counts.tenants = tenants == NULL ? 0 : tenants->count;
    rdb_write_number(out, RDB_PROPERTY_DEFINITIONS, counts.groups + counts.tenants + all.count);
    while ((group = key_groups_after(groups, group)) != NULL) {
        write_group(groups, group, out);
    }
    for (size_t i = 0; i < counts.tenants; i++) {
        write_tenant(&tenants->items[i], out);
    }
    tenants_release(tenants);
    for (size_t i = 0; i < all.count; i++) {
        write_setting(&all.items[i], out);
        counts.indexes += definition_is_index(all.items[i].name);
    }
    counts.aliases = all.count - counts.indexes;
    return counts;
}
