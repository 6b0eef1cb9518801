#include "node/search/index_access.h"

#include "node/access/denials.h"
#include "node/access/login.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/index/schema/schema.h"

/* Checks `command` in the place of the request's own. `verb` is for the error. */
static bool check(const struct index_request *request, const struct invocation *command,
                  const struct schema *schema, unsigned needed, const char *verb)
{
    const struct user *user = request->user;
    if (user == NULL ||
        permit_prefixes(user, command, schema->prefixes, schema->prefix_count, needed)) {
        return true;
    }
    const struct denied_client client = {.context = "toplevel", .session = request->session};
    denials_add_request(request->node, &client, user, &request->invocation,
                        (struct verdict){DENIED_KEY, 1});
    reply_error(request->reply,
                "NOPERM User %s has no permissions to %s all keys with the index's prefixes",
                user->name, verb);
    return false;
}

bool index_request_is_permitted(const struct index_request *request, const struct schema *schema)
{
    const struct invocation *own = &request->invocation;
    return check(request, own, schema, MAY_READ, "read") &&
           ((own->command->flags & COMMAND_READONLY) != 0 ||
            check(request, own, schema, MAY_WRITE, "write"));
}

struct index_request index_request_of(struct call *call)
{
    return (struct index_request){
        .node = worker_node(call->worker),
        .user = login_restricted_user(call->session),
        .session = call->session,
        .invocation = {call->command, call->argv, call->argc, call->database},
        .reply = call->reply};
}

bool search_permits(struct call *call, const struct schema *schema)
{
    const struct index_request request = index_request_of(call);
    return index_request_is_permitted(&request, schema);
}

bool search_permits_deletion(struct call *call, const struct schema *schema)
{
    const struct index_request request = index_request_of(call);
    const struct bytes name = BYTES_LITERAL("del");
    const struct invocation del = {command_find(request.node->commands, name), &name, 1,
                                   call->database};
    return index_request_is_permitted(&request, schema) &&
           check(&request, &del, schema, MAY_WRITE, "delete");
}
