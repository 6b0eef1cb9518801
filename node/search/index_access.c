#include "node/search/index_access.h"

#include "node/access/access.h"
#include "node/access/denials.h"
#include "node/access/login.h"
#include "node/access/permit.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/index/schema/schema.h"

bool search_permits(struct call *call, const struct schema *schema, unsigned needed)
{
    struct node *node = worker_node(call->worker);
    const struct user *user = login_restricted_user(call->session);
    const struct invocation request = {call->command, call->argv, call->argc, call->database};
    if (user == NULL ||
        permit_prefixes(user, &request, schema->prefixes, schema->prefix_count, needed)) {
        return true;
    }
    const struct denied_client client = {.context = "toplevel", .session = call->session};
    denials_add_request(node, &client, user, &request, (struct verdict){DENIED_KEY, 1});
    reply_error(call->reply,
                "NOPERM User %s has no permissions to %s all keys with the index's prefixes",
                user->name, (needed & MAY_WRITE) != 0 ? "write" : "read");
    return false;
}
