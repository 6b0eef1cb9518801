#include "node/access/seed_login.h"

#include "node/access/access.h"
#include "node/access/identity.h"
#include "node/access/login.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"

static bool may_ask(const struct user *user, const struct command_table *table)
{
    return user->enabled && user->passwords.count > 0 && permit_command(user, table, "info") &&
           permit_command(user, table, "torc.view");
}

const struct user *seed_login_user(const struct policy *policy, const struct command_table *table)
{
    const struct user *user = may_ask(policy->default_user, table) ? policy->default_user : NULL;
    for (size_t i = 0; i < policy->user_count && user == NULL; i++) {
        user = may_ask(policy->users[i], table) ? policy->users[i] : NULL;
    }
    return user;
}

bool seed_login_permits(const struct invocation *request)
{
    return strcmp(request->command->name, "torc.view") == 0 ||
           (strcmp(request->command->name, "info") == 0 && request->argc == 2 &&
            bytes_equal_nocase(request->argv[1], "torc"));
}

/* TORC.SEED user proof. A node that is behind answers too: after a restart of all nodes, they may
 * have to find each other this way. */
void torc_seed_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct login *login = call->session->login;
    struct identity identity = {.client = {"toplevel", call->session, call->session->address},
                                .name = call->argv[1],
                                .is_proof = true};
    if (login == NULL || call->argv[2].size != sizeof(identity.hash)) {
        call_reply_syntax_error(call);
        return;
    }
    memcpy(identity.hash.digits, call->argv[2].data, sizeof(identity.hash));
    login->is_node = identity_check(node, login->policy, &identity) == IDENTITY_RIGHT &&
                     may_ask(policy_user(login->policy, identity.name), node->commands);
    if (login->is_node) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, "WRONGPASS the proof is not accepted");
    }
}
