/* The sections Curve and Prefixes of INFO: see usage/usage.h. */
#include "node/access/login.h"
#include "node/access/permit.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/usage/usage.h"

#define SECTION "prefixes"

void info_write_curve(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    usage_write_curve(out, node);
}

/* True for "prefixes" and "prefixes:TEXT". */
static bool read_section(struct bytes word, struct bytes *inside)
{
    const size_t size = strlen(SECTION);
    if (word.size < size || !bytes_equal_nocase((struct bytes){word.data, size}, SECTION) ||
        (word.size > size && word.data[size] != ':')) {
        return false;
    }
    const size_t skipped = word.size > size ? size + 1 : size;
    *inside = bytes_after(word, skipped);
    return true;
}

/* NULL if the call may go on. A helper knows no user, but gets the call only from a worker that has
 * come through here. */
static const char *refusal_of(const struct call *call)
{
    const bool is_helper = call->worker->is_helper;
    const struct user *user = login_restricted_user(call->session);
    if (call->inner || (!is_helper && (!call->may_defer || call->session->login == NULL))) {
        return "ERR INFO " SECTION " is not allowed in a script or a transaction";
    }
    return user == NULL || permit_all_reads(user)
               ? NULL
               : "NOPERM prefixes are names of keys: the user needs the permission %R~*, in all "
                 "databases";
}

bool info_answers_prefixes(struct call *call)
{
    struct bytes inside;
    if (call->argc != 2 || !read_section(call->argv[1], &inside)) {
        return false;
    }
    const char *refusal = refusal_of(call);
    if (refusal != NULL) {
        reply_error(call->reply, "%s", refusal);
    } else if (call->worker->is_helper || !call_defer(call, UINT64_MAX)) {
        struct buf text = {0};
        buf_append_text(&text, "# Prefixes\r\n");
        usage_write_prefixes(&text, call->worker, inside);
        call_reply_text(call, &text);
    }
    return true;
}
