#include "node/control/membership/bootstrap.h"

#include "node/commands/call.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "ring/view/naming.h"

#include <string.h>

static bool is_founder(const struct seed_calls *calls)
{
    const struct node *node = calls->thread->node;
    const struct seed *first = &calls->seeds[0];
    return node->config.bootstrap && strcmp(first->host, node->announce) == 0 &&
           (first->port == node->config.announce_port ||
            first->port == node->config.announce_tls_port);
}

void bootstrap_explain(const struct seed_calls *calls)
{
    const struct node *node = calls->thread->node;
    if (node->config.bootstrap) {
        log_info(&node->log,
                 "--bootstrap: if all nodes of --join are new, the one that announces %s founds "
                 "the cluster; that is %s node",
                 naming_host_port(calls->seeds[0].host, calls->seeds[0].port).text,
                 is_founder(calls) ? "this" : "another");
    }
}

static bool is_new(const struct seed *seed)
{
    return seed->is_new;
}

bool bootstrap_note_answer(struct seed *seed, const redisReply *reply)
{
    const struct seed_calls *calls = seed->calls;
    seed->is_new = reply != NULL && reply->type == REDIS_REPLY_ERROR &&
                   strcmp(reply->str, CALL_NOT_JOINED) == 0;
    return seed_calls_agree(calls, is_new) && is_founder(calls);
}
