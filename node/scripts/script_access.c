#include "node/scripts/script_access.h"

#include "node/access/access.h"
#include "node/access/denials.h"
#include "node/access/login.h"
#include "node/core/worker.h"

#include <assert.h>
#include <string.h>

struct bytes script_access_caller(const struct session *session)
{
    const struct user *user = login_restricted_user(session);
    return bytes_of(user == NULL ? "" : user->name);
}

struct bytes script_access_write_caller(char out[SCRIPT_CALLER_SIZE_MAX], struct bytes name,
                                        const struct session *session)
{
    const struct bytes suffix = bytes_of(session->is_replica ? SCRIPT_CALLER_REPLICA_SUFFIX : "");
    assert(name.size <= USER_NAME_SIZE_MAX);
    memcpy(out, name.data, name.size);
    memcpy(out + name.size, suffix.data, suffix.size);
    return (struct bytes){out, name.size + suffix.size};
}

bool script_access_take_replica_suffix(struct bytes *caller)
{
    const struct bytes suffix = BYTES_LITERAL(SCRIPT_CALLER_REPLICA_SUFFIX);
    if (caller->size < suffix.size ||
        memcmp(caller->data + caller->size - suffix.size, suffix.data, suffix.size) != 0) {
        return false;
    }
    caller->size -= suffix.size;
    return true;
}

bool script_access_init(struct script_access *access, struct worker *thread, struct bytes caller,
                        struct reply_writer *reply)
{
    *access = (struct script_access){.node = thread->node};
    if (caller.size == 0) {
        return true;
    }
    access->hold = access_hold_policy(thread);
    if (access->hold == NULL) {
        reply_error(reply, "ERR out of memory");
        return false;
    }
    access->user = policy_user(access->hold->policy, caller);
    if (access->user == NULL) {
        reply_error(reply, "NOPERM the user who called the script was deleted");
        script_access_deinit(access);
    }
    return access->user != NULL;
}

void script_access_deinit(struct script_access *access)
{
    policy_hold_release(access->hold);
    access->hold = NULL;
}

static struct verdict judge(const struct script_access *access, const struct invocation *request)
{
    return permit_request(access->user, request);
}

bool script_access_permits(const struct script_access *access, const struct invocation *request)
{
    return access->user == NULL || judge(access, request).denial == DENIED_NOTHING;
}

void script_access_refuse(const struct script_access *access, const struct invocation *request,
                          bool logs, struct reply_writer *reply)
{
    const struct verdict verdict = judge(access, request);
    if (logs) {
        denials_add_request(access->node, &(struct denied_client){.context = "lua"}, access->user,
                            request, verdict);
    }
    verdict_reply(verdict, access->user, request, "ERR ACL failure in script:", reply);
}
