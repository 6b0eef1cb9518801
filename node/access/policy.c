#include "node/access/policy.h"

#include "base/codec.h"
#include "base/limits.h"
#include "node/requests/commands/shared_change.h"

#include <stdlib.h>

/* ---- users ---- */

struct bytes stored_user_find(const struct settings *settings, struct bytes name)
{
    char key[sizeof(SETTING_USER) + USER_NAME_SIZE_MAX] = SETTING_USER;
    const size_t prefix = strlen(SETTING_USER);
    struct bytes value = {0};
    if (name.size <= USER_NAME_SIZE_MAX) {
        memcpy(key + prefix, name.data, name.size);
        (void)settings_find(settings, (struct bytes){key, prefix + name.size}, &value);
    }
    return value;
}

struct user *stored_user_read(const struct command_table *table, const struct settings *settings,
                              struct bytes name, uint64_t new_id)
{
    const struct bytes value = stored_user_find(settings, name);
    const bool is_default = bytes_equal(name, USER_DEFAULT);
    struct bytes rules = bytes_of(is_default ? USER_DEFAULT_RULES : "");
    uint64_t id = is_default ? 0 : new_id;
    if (value.size > 0) {
        struct reader in;
        reader_init(&in, value);
        id = read_u64(&in);
        rules = read_bytes32(&in, USER_RULES_SIZE_MAX);
    }
    const struct rule_reader reader = {.table = table, .stored = true};
    struct buf error = {0};
    struct user *user = user_create(name, id);
    if (user != NULL && !user_apply_text(user, &reader, rules, &error)) {
        user_release(user);
        user = user_create(name, id);
    }
    buf_deinit(&error);
    return user;
}

static int compare_name_to_user(const void *name, const void *user)
{
    return bytes_compare(*(const struct bytes *)name,
                         bytes_of((*(struct user *const *)user)->name));
}

struct user *policy_user(const struct policy *policy, struct bytes name)
{
    struct user **found = bsearch(&name, policy->users, policy->user_count, sizeof(struct user *),
                                  compare_name_to_user);
    return found == NULL ? NULL : *found;
}

/* Walks through the users of the previous policy, in the order of their names. */
struct earlier_users {
    const struct policy *policy; /* NULL = there is none */
    size_t next;
};

/* The user, if the previous policy has read it from the same value; else NULL. Each call must have
 * a greater name than the one before. */
static struct user *find_unchanged(struct earlier_users *earlier, struct bytes name,
                                   struct bytes value)
{
    const struct policy *policy = earlier->policy;
    while (policy != NULL && earlier->next < policy->user_count) {
        const size_t index = earlier->next;
        const int order = compare_name_to_user(&name, &policy->users[index]);
        if (order < 0) {
            break;
        }
        earlier->next++;
        if (order == 0) {
            return bytes_equal(policy->user_settings[index], value) ? policy->users[index] : NULL;
        }
    }
    return NULL;
}

/* Skips a name that no user can have. False without memory. */
static bool add_user(struct policy *policy, const struct command_table *table,
                     struct earlier_users *earlier, struct bytes name, struct bytes value)
{
    struct user *user = find_unchanged(earlier, name, value);
    if (user == NULL && user_name_fault(name) != NULL) {
        return true;
    }
    user = user != NULL ? user_retain(user) : stored_user_read(table, policy->settings, name, 0);
    policy->default_user = bytes_equal(name, USER_DEFAULT) ? user : policy->default_user;
    policy->user_settings[policy->user_count] = value;
    policy->users[policy->user_count++] = user;
    return user != NULL;
}

/* The settings are sorted too, so one pass over them and the previous users is enough. */
static bool read_users(struct policy *policy, const struct command_table *table,
                       const struct policy *before)
{
    const struct setting_range range =
        settings_with_prefix(policy->settings, bytes_of(SETTING_USER));
    const struct bytes not_stored = {0};
    struct earlier_users earlier = {.policy = before};
    policy->users = calloc(range.count + 1, sizeof(struct user *));
    policy->user_settings = calloc(range.count + 1, sizeof(struct bytes));
    if (policy->users == NULL || policy->user_settings == NULL) {
        return false;
    }
    for (size_t i = 0; i < range.count; i++) {
        const struct bytes name = bytes_after(range.items[i].name, strlen(SETTING_USER));
        const bool has_passed_default =
            policy->default_user == NULL && bytes_compare(name, USER_DEFAULT) > 0;
        if ((has_passed_default && !add_user(policy, table, &earlier, USER_DEFAULT, not_stored)) ||
            !add_user(policy, table, &earlier, name, range.items[i].value)) {
            return false;
        }
    }
    return policy->default_user != NULL ||
           add_user(policy, table, &earlier, USER_DEFAULT, not_stored);
}

/* ---- limits ---- */

static int compare_name_to_limit(const void *name, const void *limit)
{
    return bytes_compare(*(const struct bytes *)name, ((const struct limit *)limit)->name);
}

struct limit *limits_find(const struct limits *limits, struct bytes name)
{
    return bsearch(&name, limits->items, limits->count, sizeof(struct limit),
                   compare_name_to_limit);
}

static bool read_limits(struct limits *limits, const struct settings *settings, bool of_user,
                        const struct limits *before)
{
    const char *prefix = of_user ? SETTING_USER_LIMIT : SETTING_PREFIX_LIMIT;
    const struct setting_range range = settings_with_prefix(settings, bytes_of(prefix));
    limits->items = calloc(range.count + 1, sizeof(struct limit));
    for (size_t i = 0; i < range.count && limits->items != NULL; i++) {
        struct reader in;
        struct bucket_rate rate;
        reader_init(&in, range.items[i].value);
        rate.per_second = read_u32(&in);
        rate.burst = read_u32(&in);
        if (rate.per_second == 0 || rate.per_second > BUCKET_RATE_MAX || rate.burst == 0) {
            continue;
        }
        struct limit *limit = &limits->items[limits->count++];
        limit->name = bytes_after(range.items[i].name, strlen(prefix));
        limit->of_user = of_user;
        limit->rate = rate;
        const struct limit *old = before == NULL ? NULL : limits_find(before, limit->name);
        if (old != NULL && old->rate.per_second == rate.per_second &&
            old->rate.burst == rate.burst) {
            atomic_store(&limit->bucket.full_at_ns, atomic_load(&old->bucket.full_at_ns));
            atomic_store(&limit->refused, atomic_load(&old->refused));
        }
    }
    return limits->items != NULL;
}

static bool has_key_with(const struct invocation *request, size_t keys_end, struct bytes prefix)
{
    const struct command *command = request->command;
    for (size_t i = (size_t)command->first_key; i < keys_end; i = command_key_next(command, i)) {
        if (bytes_begin_with(request->argv[i], prefix)) {
            return true;
        }
    }
    return false;
}

size_t policy_find_prefix_limits(const struct policy *policy, const struct invocation *request,
                                 struct limit **out)
{
    size_t count = 0;
    const size_t keys_end = command_keys_end(request->command, request->argv, request->argc);
    for (size_t i = 0; i < policy->prefix_limits.count && i < PREFIX_LIMITS_MAX; i++) {
        if (has_key_with(request, keys_end, policy->prefix_limits.items[i].name)) {
            out[count++] = &policy->prefix_limits.items[i];
        }
    }
    return count;
}

/* ---- creating and destroying ---- */

struct policy *policy_create(const struct command_table *table, const struct settings *settings,
                             const struct policy *before)
{
    struct policy *policy = calloc(1, sizeof(*policy));
    if (policy == NULL) {
        return NULL;
    }
    atomic_init(&policy->references, 1);
    policy->settings = settings_retain(settings);
    if (!read_users(policy, table, before) ||
        !read_limits(&policy->user_limits, settings, true,
                     before == NULL ? NULL : &before->user_limits) ||
        !read_limits(&policy->prefix_limits, settings, false,
                     before == NULL ? NULL : &before->prefix_limits)) {
        policy_release(policy);
        return NULL;
    }
    return policy;
}

struct policy *policy_retain(struct policy *policy)
{
    atomic_fetch_add(&policy->references, 1);
    return policy;
}

void policy_release(struct policy *policy)
{
    if (policy == NULL || atomic_fetch_sub(&policy->references, 1) != 1) {
        return;
    }
    for (size_t i = 0; i < policy->user_count; i++) {
        user_release(policy->users[i]);
    }
    free(policy->users);
    free(policy->user_settings);
    free(policy->user_limits.items);
    free(policy->prefix_limits.items);
    settings_release(policy->settings);
    free(policy);
}

static bool same_range(const struct policy *policy, const struct settings *settings,
                       const char *prefix)
{
    const struct setting_range a = settings_with_prefix(policy->settings, bytes_of(prefix));
    const struct setting_range b = settings_with_prefix(settings, bytes_of(prefix));
    bool same = a.count == b.count;
    for (size_t i = 0; i < a.count && same; i++) {
        same = bytes_equal(a.items[i].name, b.items[i].name) &&
               bytes_equal(a.items[i].value, b.items[i].value);
    }
    return same;
}

bool policy_matches(const struct policy *policy, const struct settings *settings)
{
    return same_range(policy, settings, SETTING_USER) &&
           same_range(policy, settings, SETTING_USER_LIMIT) &&
           same_range(policy, settings, SETTING_PREFIX_LIMIT);
}
