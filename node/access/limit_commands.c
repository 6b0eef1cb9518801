/* TORC.LIMIT: rate limits for users and for prefixes of keys. */
#include "node/access/access.h"
#include "node/access/user_change.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/resp/number.h"

static bool read_number(struct bytes text, uint32_t *out)
{
    uint64_t number = 0;
    const bool valid = parse_uint64(text, &number) && number > 0 && number <= BUCKET_RATE_MAX;
    *out = (uint32_t)number;
    return valid;
}

/* SET USER|PREFIX name rate [BURST count], or DEL USER|PREFIX name. */
static void draft_limit(struct draft *draft, struct call *call)
{
    const bool of_user = call_argument_is(call, 2, "user");
    const bool has_burst = call->argc == 7 && call_argument_is(call, 5, "burst");
    struct bucket_rate rate = {0};
    if (!of_user && !call_argument_is(call, 2, "prefix")) {
        buf_append_text(&draft->error, "a limit is for a USER or for a PREFIX");
    } else if (call_argument_is(call, 1, "del")) {
        reply_integer(call->reply, draft_set_limit(draft, of_user, call->argv[3], rate));
    } else if (call->argc != 5 && !has_burst) {
        buf_append_text(&draft->error, "syntax error");
    } else if (!read_number(call->argv[4], &rate.per_second) ||
               !read_number(call->argv[has_burst ? 6 : 4], &rate.burst)) {
        buf_append_format(&draft->error, "rate and burst must be whole numbers from 1 to %d",
                          BUCKET_RATE_MAX);
    } else {
        (void)draft_set_limit(draft, of_user, call->argv[3], rate);
        reply_ok(call->reply);
    }
}

void torc_limit_change_command(struct call *call)
{
    user_change_begin(call, draft_limit);
}

static void reply_limits(struct reply_writer *reply, const struct limits *limits)
{
    for (size_t i = 0; i < limits->count; i++) {
        const struct limit *limit = &limits->items[i];
        reply_map(reply, 4);
        reply_bulk_text(reply, limit->of_user ? "user" : "prefix");
        reply_bulk(reply, limit->name);
        reply_bulk_text(reply, "rate");
        reply_integer(reply, limit->rate.per_second);
        reply_bulk_text(reply, "burst");
        reply_integer(reply, limit->rate.burst);
        reply_named_count(reply, "refused", atomic_load(&limit->refused));
    }
}

void torc_limit_list_command(struct call *call)
{
    struct access *access = worker_node(call->worker)->access;
    token_caches_flush(&access->tokens, UINT64_MAX);
    struct policy *policy = access_policy(access);
    reply_array(call->reply, policy->user_limits.count + policy->prefix_limits.count);
    reply_limits(call->reply, &policy->user_limits);
    reply_limits(call->reply, &policy->prefix_limits);
    policy_release(policy);
}
