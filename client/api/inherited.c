#include "client/api/inherited.h"

#include "base/linked_list.h"

void listener_add(struct torc *handle, struct listener *listener)
{
    LIST_APPEND(handle->listeners, listener, next, previous);
}

void listener_remove(struct torc *handle, struct listener *listener)
{
    if (listener->previous != NULL) {
        LIST_REMOVE(handle->listeners, listener, next, previous);
    }
}

void inherited_leave(struct torc *handle)
{
    for (struct listener *listener = handle->listeners, *next; listener != NULL; listener = next) {
        next = listener->next;
        if (listener_is_inherited(handle, listener)) {
            listener_remove(handle, listener);
        }
    }
}

void inherited_adopt(struct torc *handle, int error)
{
    for (struct listener *listener = handle->listeners; listener != NULL;
         listener = listener->next) {
        if (listener_is_inherited(handle, listener)) {
            listener->fork_count = handle->fork_count;
            listener->adopt(listener, error);
        }
    }
}
