#include "node/commands/shared/node_argument.h"

#include "ring/view/naming.h"

int call_find_node(struct call *call, const struct view *view, struct bytes text)
{
    const int shown = (int)(text.size < 128 ? text.size : 128);
    size_t index = 0;
    const size_t count = view == NULL ? 0 : naming_find(view, text, &index);
    if (view == NULL) {
        reply_error(call->reply, CALL_NOT_JOINED);
    } else if (count == 0) {
        reply_error(call->reply, "ERR Unknown node %.*s", shown, text.data);
    } else if (count > 1) {
        reply_error(call->reply, "ERR %zu nodes have an id that begins with %.*s: give more of it",
                    count, shown, text.data);
    }
    return count == 1 ? (int)index : -1;
}
