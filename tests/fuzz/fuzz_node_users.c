/*
 * Any bytes, as an ACL file, as the rules of one user, and as stored settings: accepted or refused,
 * never worse. Nodes exchange users as descriptions, so a description must give the same user.
 */
#include "base/error.h"
#include "node/access/draft.h"
#include "node/command_table/command_table.h"

#include <assert.h>

#define RULES_MAX 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct command_table *table;

static void check_description(const struct user *user)
{
    const struct rule_reader reader = {.table = table, .stored = true};
    struct buf first = {0};
    struct buf second = {0};
    struct user *copy = user_create(BYTES_LITERAL("copy"), 0);
    user_describe(user, &first);
    const bool applied = user_apply_text(copy, &reader, buf_bytes(&first), &second);
    assert(applied);
    user_describe(copy, &second);
    assert(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    assert(copy->selector_count == user->selector_count);
    for (size_t i = 0; i < user->selector_count; i++) {
        assert(memcmp(copy->selectors[i].commands, user->selectors[i].commands,
                      sizeof(user->selectors[i].commands)) == 0);
    }
    user_release(copy);
    buf_deinit(&first);
    buf_deinit(&second);
}

/* Arguments of ACL SETUSER may contain spaces: here only a space before a sign separates them. */
static void check_rules(struct bytes input)
{
    const struct rule_reader reader = {.table = table};
    struct bytes rules[RULES_MAX];
    size_t count = 0;
    for (size_t i = 1; i < input.size && count < RULES_MAX; i++) {
        if (input.data[i - 1] == ' ' && strchr("(><#~%&+-", input.data[i]) != NULL) {
            if (count > 0) {
                rules[count - 1].size = (size_t)(input.data + i - 1 - rules[count - 1].data);
            }
            rules[count++] = bytes_after(input, i);
        }
    }
    struct user *user = user_create(BYTES_LITERAL("user"), 0);
    struct buf error = {0};
    if (user_apply(user, &reader, rules, count, &error)) {
        check_description(user);
    }
    buf_deinit(&error);
    user_release(user);
}

static void check_draft(struct draft *draft)
{
    struct settings *after = NULL;
    if (!draft_failed(draft) && settings_change(draft->settings, draft->settings->number, 1,
                                                draft->edits, draft->count, &after) == TORC_OK) {
        struct policy *policy = policy_create(table, after, NULL);
        for (size_t i = 0; i < policy->user_count; i++) {
            assert(policy_user(policy, bytes_of(policy->users[i]->name)) == policy->users[i]);
            check_description(policy->users[i]);
        }
        policy_release(policy);
    }
    settings_release(after);
    draft_deinit(draft);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {size == 0 ? "" : (const char *)data, size};
    if (table == NULL) {
        table = command_table_create(command_families);
    }
    struct settings *none = settings_create();
    struct draft file = {.table = table, .settings = none};
    struct draft stored = file;
    (void)draft_load(&file, &(struct user_file){.path = "file", .text = input});
    (void)draft_put(&stored, "user:", input, input);
    (void)draft_put(&stored, "user:", USER_DEFAULT, input);
    (void)draft_put(&stored, SETTING_PREFIX_LIMIT, input, input);
    check_draft(&file);
    check_draft(&stored);
    check_rules(input);
    settings_release(none);
    return 0;
}
