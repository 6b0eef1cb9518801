#include "node/access/denials.h"

#include "node/access/access.h"
#include "node/core/node.h"
#include "node/os/clock.h"
#include "node/requests/commands/session_commands.h"

#include <stdio.h>

static void add(struct node *node, const struct denied_client *client, struct denial_event event)
{
    /* Client libraries expect every field of CLIENT LIST, even if there is no connection. */
    struct session absent = {.fd = -1, .created_ms = clock_monotonic_ms()};
    struct buf line = {0};
    absent.last_active_ms = absent.created_ms;
    snprintf(absent.address, sizeof(absent.address), "%s",
             client->address == NULL ? "?:0" : client->address);
    event.now_ms = clock_wall_ms();
    event.context = client->context;
    client_describe(&line, client->session != NULL ? client->session : &absent, absent.created_ms);
    event.client = (struct bytes){buf_head(&line), line.failed ? 0 : buf_size(&line) - 1};
    denial_log_add(&node->access->denials, &event, atomic_load(&node->config.acl_log_count_max));
    buf_deinit(&line);
}

void denials_add_request(struct node *node, const struct denied_client *client,
                         const struct user *user, const struct invocation *request,
                         struct verdict verdict)
{
    add(node, client,
        (struct denial_event){.denial = verdict.denial == DENIED_SORT ? DENIED_KEY : verdict.denial,
                              .object = verdict.index == 0 ? bytes_of(request->command->name)
                                                           : request->argv[verdict.index],
                              .user = bytes_of(user->name)});
}

void denials_add_login(struct node *node, const struct denied_client *client, struct bytes name)
{
    add(node, client,
        (struct denial_event){
            .denial = DENIED_LOGIN, .object = BYTES_LITERAL("AUTH"), .user = name});
}
