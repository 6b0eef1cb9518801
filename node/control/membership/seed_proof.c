#include "node/control/membership/seed_proof.h"

#include "node/access/access.h"
#include "node/access/identity.h"
#include "node/access/seed_login.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"

static bool is_error(const redisReply *reply, const char *code)
{
    return reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, code, strlen(code)) == 0;
}

/* False if this node knows no fitting password. */
static bool send_proof(struct seed *seed)
{
    struct access *access = seed->calls->thread->node->access;
    struct policy *policy = access_policy(access);
    const struct user *user = seed_login_user(policy, &access->catalog);
    struct buf format = {0};
    if (user != NULL) {
        const struct password_hash proof = identity_prove(user, user->passwords.count - 1);
        buf_append_text(&format, "TORC.SEED ");
        for (const char *at = user->name; *at != '\0'; at++) {
            buf_append(&format, *at == '%' ? "%%" : at, *at == '%' ? 2 : 1); /* for hiredis */
        }
        buf_append_format(&format, " %.*s%c", (int)sizeof(proof), proof.digits, '\0');
    }
    const bool sends = user != NULL && !format.failed;
    if (sends) {
        seed_ask(seed, buf_head(&format));
    }
    buf_deinit(&format);
    policy_release(policy);
    return sends;
}

void seed_proof_take_reply(struct seed *seed, const redisReply *reply)
{
    struct seed_calls *calls = seed->calls;
    const enum seed_proof step = seed->proof;
    seed->proof = PROOF_NONE;
    if (step == PROOF_NONE && is_error(reply, "NOAUTH") && send_proof(seed)) {
        seed->proof = PROOF_SENT;
    } else if (step == PROOF_SENT && reply->type == REDIS_REPLY_STATUS) {
        seed->proof = PROOF_ACCEPTED;
        seed_ask(seed, calls->question);
    } else if (is_error(reply, "NOAUTH") || is_error(reply, "WRONGPASS")) {
        calls->answered(calls->context, seed, NULL,
                        "it asks for a login: give this node the cluster's --secret-file, or its "
                        "present --requirepass-file or --aclfile");
    } else if (is_error(reply, "DENIED")) {
        calls->answered(calls->context, seed, NULL,
                        "it is in protected mode: start the nodes with --requirepass-file and "
                        "--secret-file, or with --protected-mode no");
    } else {
        calls->answered(calls->context, seed, reply, "");
    }
}
