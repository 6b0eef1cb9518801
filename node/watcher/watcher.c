#include "node/watcher/watcher.h"

#include <assert.h>

void watcher_set_orders(struct watcher *watcher, const struct watcher_orders *orders)
{
    assert(orders->voter_count <= VOTERS_MAX);
    const unsigned unused = 1 - atomic_load(&watcher->current);
    watcher->orders[unused] = *orders;
    atomic_store(&watcher->current, unused);
}

const struct watcher_orders *watcher_get_orders(const struct watcher *watcher)
{
    return &watcher->orders[atomic_load(&watcher->current)];
}
