/* The subcommands of ACL, with the replies of Redis 7.2. */
#include "node/access/access.h"
#include "node/access/user_change.h"
#include "node/commands/categories.h"
#include "node/commands/command_errors.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"

#include <openssl/rand.h>

#define GENPASS_BITS_DEFAULT 256
#define GENPASS_BITS_MAX 4096
#define LOG_COUNT_DEFAULT 10

static struct access *access_of(const struct call *call)
{
    return worker_node(call->worker)->access;
}

/* For subcommands with one optional argument. False: an error was replied. */
static bool has_one_argument_at_most(struct call *call)
{
    if (call->argc > 3) {
        reply_error(call->reply,
                    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try ACL HELP.",
                    word_shown(call->argv[1]), call->argv[1].data);
    }
    return call->argc <= 3;
}

/* Replies with the text without a space in front, and frees it. */
static void reply_description(struct reply_writer *reply, struct buf *text)
{
    if (buf_size(text) > 0 && *buf_head(text) == ' ') {
        buf_consume(text, 1);
    }
    reply->out->failed |= text->failed;
    reply_bulk(reply, buf_bytes(text));
    buf_deinit(text);
}

/* ---- changes ---- */

static void draft_setuser(struct draft *draft, struct call *call)
{
    draft_set_user(draft, call->argv[2], call->argv + 3, call->argc - 3);
    reply_ok(call->reply);
}

void acl_setuser_command(struct call *call)
{
    user_change_begin(call, draft_setuser);
}

static void draft_deluser(struct draft *draft, struct call *call)
{
    int64_t count = 0;
    for (size_t i = 2; i < call->argc; i++) {
        count += draft_delete_user(draft, call->argv[i]);
    }
    reply_integer(call->reply, count);
}

void acl_deluser_command(struct call *call)
{
    user_change_begin(call, draft_deluser);
}

static void draft_file(struct draft *draft, struct call *call)
{
    if (call_argument_is(call, 1, "load")) {
        user_options_load(draft, worker_node(call->worker));
    } else {
        user_options_save(draft, worker_node(call->worker));
    }
    reply_ok(call->reply);
}

/* ACL LOAD and ACL SAVE. */
void acl_file_command(struct call *call)
{
    if (worker_node(call->worker)->config.aclfile[0] == '\0') {
        reply_error(call->reply, "ERR This node is not configured to use an ACL file (--aclfile). "
                                 "The cluster keeps its users over restarts without one.");
    } else {
        user_change_begin(call, draft_file);
    }
}

/* ---- users ---- */

void acl_whoami_command(struct call *call)
{
    reply_bulk_text(call->reply, session_user_name(call->session));
}

void acl_users_command(struct call *call)
{
    struct policy *policy = access_policy(access_of(call));
    reply_array(call->reply, policy->user_count);
    for (size_t i = 0; i < policy->user_count; i++) {
        reply_bulk_text(call->reply, policy->users[i]->name);
    }
    policy_release(policy);
}

void acl_list_command(struct call *call)
{
    struct policy *policy = access_policy(access_of(call));
    reply_array(call->reply, policy->user_count);
    for (size_t i = 0; i < policy->user_count; i++) {
        struct buf line = {0};
        user_file_line(policy->users[i], &line);
        reply_description(call->reply, &line);
    }
    policy_release(policy);
}

/* Writes the first `count` parts of the selector, as pairs of a map. */
static void reply_selector(struct reply_writer *reply, const struct selector *selector,
                           size_t count)
{
    static const struct {
        const char *name;
        void (*describe)(const struct selector *selector, struct buf *out);
    } parts[] = {{"commands", selector_describe_commands},
                 {"keys", selector_describe_keys},
                 {"channels", selector_describe_channels},
                 {"databases", selector_describe_databases}};
    for (size_t i = 0; i < count; i++) {
        struct buf text = {0};
        parts[i].describe(selector, &text);
        reply_bulk_text(reply, parts[i].name);
        reply_description(reply, &text);
    }
}

static void reply_user(struct reply_writer *reply, const struct user *user)
{
    /* Reply as Redis does, unless the user has rules on databases: then as Valkey does. */
    const size_t parts = user_limits_databases(user) ? 4 : 3;
    reply_map(reply, 3 + parts);
    reply_bulk_text(reply, "flags");
    reply_set(reply, user->nopass ? 3 : 2);
    reply_bulk_text(reply, user->enabled ? "on" : "off");
    if (user->nopass) {
        reply_bulk_text(reply, "nopass");
    }
    reply_bulk_text(reply, user->skips_sanitizing ? "skip-sanitize-payload" : "sanitize-payload");
    reply_bulk_text(reply, "passwords");
    reply_array(reply, user->passwords.count);
    for (size_t i = 0; i < user->passwords.count; i++) {
        reply_bulk(reply, user->passwords.items[i].text);
    }
    reply_selector(reply, &user->selectors[0], parts);
    reply_bulk_text(reply, "selectors");
    reply_array(reply, user->selector_count - 1);
    for (size_t i = 1; i < user->selector_count; i++) {
        reply_map(reply, parts);
        reply_selector(reply, &user->selectors[i], parts);
    }
}

void acl_getuser_command(struct call *call)
{
    struct policy *policy = access_policy(access_of(call));
    const struct user *user = policy_user(policy, call->argv[2]);
    if (user == NULL) {
        reply_null(call->reply);
    } else {
        reply_user(call->reply, user);
    }
    policy_release(policy);
}

static void dry_run(struct call *call, const struct user *user)
{
    const struct command_table *table = worker_node(call->worker)->commands;
    struct invocation request = {command_find(table, call->argv[3]), call->argv + 3, call->argc - 3,
                                 call->database};
    if (request.command != NULL && request.argc > 1) {
        request.command = command_resolve(request.command, request.argv, request.argc);
    }
    if (request.command == NULL || (request.command->flags & COMMAND_INTERNAL) != 0) {
        reply_error(call->reply, "ERR Command '%.*s' not found", word_shown(call->argv[3]),
                    call->argv[3].data);
        return;
    }
    if (!command_arity_ok(request.command, request.argc)) {
        reply_wrong_arity(call->reply, request.command);
        return;
    }
    const struct verdict verdict = permit_request(user, &request);
    if (verdict.denial == DENIED_NOTHING) {
        reply_ok(call->reply);
    } else {
        struct buf text = {0};
        verdict_explain(verdict, user, &request, true, &text);
        reply_description(call->reply, &text);
    }
}

void acl_dryrun_command(struct call *call)
{
    struct policy *policy = access_policy(access_of(call));
    const struct user *user = policy_user(policy, call->argv[2]);
    if (user == NULL) {
        reply_error(call->reply, "ERR User '%.*s' not found", word_shown(call->argv[2]),
                    call->argv[2].data);
    } else {
        dry_run(call, user);
    }
    policy_release(policy);
}

/* ---- the rest ---- */

static void reply_category(struct reply_writer *reply, const struct command_table *table,
                           unsigned category)
{
    const char *names[COMMANDS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        if (category_has(category, table, i)) {
            names[count++] = command_of_number(table, i)->name;
        }
    }
    reply_array(reply, count);
    for (size_t i = 0; i < count; i++) {
        reply_bulk_text(reply, names[i]);
    }
}

void acl_cat_command(struct call *call)
{
    if (!has_one_argument_at_most(call)) {
        return;
    }
    if (call->argc == 2) {
        reply_array(call->reply, CATEGORY_COUNT);
        for (unsigned i = 0; i < CATEGORY_COUNT; i++) {
            reply_bulk_text(call->reply, category_name(i));
        }
    } else if (category_find(call->argv[2]) == 0) {
        reply_error(call->reply, "ERR Unknown category '%.*s'", word_shown(call->argv[2]),
                    call->argv[2].data);
    } else {
        reply_category(call->reply, worker_node(call->worker)->commands,
                       category_find(call->argv[2]));
    }
}

void acl_genpass_command(struct call *call)
{
    int64_t bits = GENPASS_BITS_DEFAULT;
    if (!has_one_argument_at_most(call) ||
        (call->argc == 3 && !call_argument_int64(call, 2, &bits))) {
        return;
    }
    if (bits <= 0 || bits > GENPASS_BITS_MAX) {
        reply_error(call->reply,
                    "ERR ACL GENPASS argument must be the number of bits for the output password, "
                    "a positive number up to %d",
                    GENPASS_BITS_MAX);
        return;
    }
    char digits[GENPASS_BITS_MAX / 4];
    const size_t size = (size_t)(bits + 3) / 4;
    if (RAND_bytes((unsigned char *)digits, (int)size) != 1) {
        reply_error(call->reply, "ERR the system has no randomness for a password");
        return;
    }
    for (size_t i = 0; i < size; i++) {
        digits[i] = "0123456789abcdef"[digits[i] & 0xf];
    }
    reply_bulk(call->reply, (struct bytes){digits, size});
}

void acl_log_command(struct call *call)
{
    struct denial_log *log = &access_of(call)->denials;
    int64_t count = LOG_COUNT_DEFAULT;
    if (!has_one_argument_at_most(call)) {
        return;
    }
    if (call->argc == 3 && call_argument_is(call, 2, "reset")) {
        denial_log_clear(log);
        reply_ok(call->reply);
    } else if (call->argc == 2 || call_argument_int64(call, 2, &count)) {
        denial_log_reply(log, count < 0 ? 0 : (size_t)count, call->reply, call->now_ms);
    }
}
