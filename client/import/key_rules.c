#include "client/import/key_rules.h"

#include "client/import/tenant_list.h"

/* Takes the groups over, and returns them as they are once their change has succeeded. NULL without
 * memory. */
static const struct key_groups *finish_change(const struct key_groups *groups)
{
    while (key_groups_step(groups) != GROUPS_STEADY) {
        const struct key_groups *next = key_groups_next(groups, GROUPS_NO_FAILURE);
        key_groups_release(groups);
        groups = next;
    }
    return groups;
}

void key_rules_init(struct keep_rules *rules, const struct key_groups *groups)
{
    *rules = (struct keep_rules){.groups = finish_change(key_groups_retain(groups)),
                                 .policy = EVICT_ANY};
}

void key_rules_deinit(struct keep_rules *rules)
{
    key_groups_release(rules->groups);
    tenants_release(rules->tenants);
}

int key_rules_add_group(struct keep_rules *rules, const struct group_proposal *proposal,
                        char why[GROUPS_WHY_SIZE])
{
    const struct key_groups *next = NULL;
    const int result = key_groups_begin(rules->groups, proposal, &next, why);
    if (result != TORC_OK) {
        return result;
    }
    next = finish_change(next);
    if (next == NULL) {
        return TORC_ENOMEM;
    }
    key_groups_release(rules->groups);
    rules->groups = next;
    return TORC_OK;
}

int key_rules_set_tenant(struct keep_rules *rules, const struct tenant *tenant, unsigned databases,
                         char why[TENANTS_WHY_SIZE])
{
    const struct settings *settings =
        rules->tenants == NULL ? settings_create() : settings_retain(rules->tenants->settings);
    if (settings == NULL) {
        return TORC_ENOMEM;
    }
    struct tenant_change change;
    const int result =
        tenant_change_plan(&change, settings, databases, bytes_of(tenant->name), tenant, why);
    if (result == TORC_OK) {
        tenants_release(rules->tenants);
        rules->tenants = tenants_retain(change.next);
    }
    tenant_change_deinit(&change);
    settings_release(settings);
    return result;
}

static enum evictable policy_named(struct bytes name)
{
    if (bytes_begin_with(name, BYTES_LITERAL("allkeys"))) {
        return EVICT_ANY;
    }
    return bytes_begin_with(name, BYTES_LITERAL("volatile")) ? EVICT_EXPIRING : EVICT_NEVER;
}

/* Not every user may send CONFIG GET. INFO is the second choice: if a tenant has database 0, it
 * shows that tenant's rule. */
static int ask_policy(struct keep_rules *rules, struct link *link)
{
    redisReply *config = NULL;
    redisReply *info = NULL;
    link_put_words(link, "CONFIG GET maxmemory-policy", BYTES_LITERAL(""));
    link_put_words(link, "INFO memory", BYTES_LITERAL(""));
    int result = link_next(link, &config);
    result = result == TORC_OK ? link_next(link, &info) : result;
    if (result == TORC_OK && config->type == REDIS_REPLY_ARRAY && config->elements == 2) {
        rules->policy = policy_named(reply_bytes(config->element[1]));
    } else if (result == TORC_OK) {
        rules->policy = policy_named(link_info_field(info, "maxmemory_policy"));
    }
    torc_reply_free(config);
    torc_reply_free(info);
    return result;
}

static int ask_tenants(struct keep_rules *rules, struct link *link)
{
    redisReply *list = NULL;
    struct listed_tenant listed;
    char why[TENANTS_WHY_SIZE];
    link_put_words(link, "TORC.TENANT LIST", BYTES_LITERAL(""));
    int result = link_next(link, &list);
    for (size_t i = 0; result == TORC_OK && tenant_list_read(list, i, &listed); i++) {
        result = key_rules_set_tenant(rules, &listed.is, DATABASES_MAX, why);
        if (result != TORC_OK) {
            (void)job_fail(link->job, result, "cannot read the tenants of %s: %s", link->name,
                           torc_strerror(result));
        }
    }
    torc_reply_free(list);
    return result;
}

int key_rules_ask(struct keep_rules *rules, struct link *link)
{
    const int result = ask_policy(rules, link);
    return result == TORC_OK ? ask_tenants(rules, link) : result;
}
