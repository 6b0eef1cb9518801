#include "node/store/types/json/json_runs.h"

#include <assert.h>
#include <stddef.h>

enum { EARLIER, LATER };

static const struct json_extent NOTHING;

/* No reply depends on the shape of the tree, so a run's address is random enough. */
static uint64_t priority(const struct json_run *run)
{
    uint64_t bits = (uintptr_t)run * UINT64_C(0x9e3779b97f4a7c15);
    return (bits ^ bits >> 32) * UINT64_C(0xd6e8feb86659fd93);
}

static int side_of(const struct json_run *run)
{
    return run->parent->children[LATER] == run;
}

static struct json_run *outermost(struct json_run *run, int side)
{
    while (run != NULL && run->children[side] != NULL) {
        run = run->children[side];
    }
    return run;
}

static struct json_run *neighbour(const struct json_run *run, int side)
{
    if (run->children[side] != NULL) {
        return outermost(run->children[side], !side);
    }
    while (run->parent != NULL && side_of(run) == side) {
        run = run->parent;
    }
    return run->parent;
}

struct json_run *json_runs_first(const struct json_runs *runs)
{
    return outermost(runs->root, EARLIER);
}

struct json_run *json_runs_last(const struct json_runs *runs)
{
    return outermost(runs->root, LATER);
}

struct json_run *json_run_next(const struct json_run *run)
{
    return neighbour(run, LATER);
}

struct json_run *json_run_previous(const struct json_run *run)
{
    return neighbour(run, EARLIER);
}

static inline struct json_run *find(const struct json_runs *runs, uint32_t wanted, bool by_size,
                                    struct json_extent *before)
{
    assert(wanted < (by_size ? runs->total.size : runs->total.count));
    struct json_extent passed = NOTHING;
    for (struct json_run *run = runs->root;;) {
        const struct json_extent start = json_extent_add(passed, run->earlier);
        const struct json_extent end = json_extent_add(start, run->own);
        if (wanted < (by_size ? start.size : start.count)) {
            run = run->children[EARLIER];
        } else if (wanted >= (by_size ? end.size : end.count)) {
            passed = end;
            run = run->children[LATER];
        } else {
            *before = start;
            return run;
        }
    }
}

struct json_run *json_runs_at_index(const struct json_runs *runs, uint32_t index,
                                    struct json_extent *before)
{
    return find(runs, index, false, before);
}

struct json_run *json_runs_at_offset(const struct json_runs *runs, uint32_t offset,
                                     struct json_extent *before)
{
    return find(runs, offset, true, before);
}

struct json_extent json_run_before(const struct json_run *run)
{
    struct json_extent before = run->earlier;
    for (; run->parent != NULL; run = run->parent) {
        if (side_of(run) == LATER) {
            before =
                json_extent_add(before, json_extent_add(run->parent->earlier, run->parent->own));
        }
    }
    return before;
}

void json_runs_grow(struct json_runs *runs, struct json_run *run, struct json_extent more)
{
    if (more.count == 0 && more.size == 0) {
        return;
    }
    runs->total = json_extent_add(runs->total, more);
    run->own = json_extent_add(run->own, more);
    for (; run->parent != NULL; run = run->parent) {
        if (side_of(run) == EARLIER) {
            run->parent->earlier = json_extent_add(run->parent->earlier, more);
        }
    }
}

static struct json_run **link_to(struct json_runs *runs, const struct json_run *run)
{
    return run->parent == NULL ? &runs->root : &run->parent->children[side_of(run)];
}

static void adopt(struct json_run *parent, int side, struct json_run *child)
{
    parent->children[side] = child;
    if (child != NULL) {
        child->parent = parent;
    }
}

/* Makes a run the parent of its parent, and keeps the order. */
static void rotate_up(struct json_runs *runs, struct json_run *run)
{
    struct json_run *parent = run->parent;
    const int side = side_of(run);
    if (side == EARLIER) {
        parent->earlier =
            json_extent_minus(parent->earlier, json_extent_add(run->earlier, run->own));
    } else {
        run->earlier = json_extent_add(run->earlier, json_extent_add(parent->earlier, parent->own));
    }
    *link_to(runs, parent) = run;
    run->parent = parent->parent;
    adopt(parent, side, run->children[!side]);
    adopt(run, !side, parent);
}

void json_runs_insert(struct json_runs *runs, struct json_run *after, struct json_run *run)
{
    const struct json_extent own = run->own;
    run->parent = run->children[EARLIER] = run->children[LATER] = NULL;
    run->own = run->earlier = NOTHING;
    if (runs->root == NULL) {
        runs->root = run;
    } else if (after != NULL && after->children[LATER] == NULL) {
        adopt(after, LATER, run);
    } else {
        adopt(outermost(after == NULL ? runs->root : after->children[LATER], EARLIER), EARLIER,
              run);
    }
    while (run->parent != NULL && priority(run) > priority(run->parent)) {
        rotate_up(runs, run);
    }
    json_runs_grow(runs, run, own);
}

void json_runs_remove(struct json_runs *runs, struct json_run *run)
{
    const struct json_extent own = run->own;
    json_runs_grow(runs, run, json_extent_minus(NOTHING, own));
    struct json_run **children = run->children;
    while (children[EARLIER] != NULL && children[LATER] != NULL) {
        rotate_up(runs, children[priority(children[LATER]) > priority(children[EARLIER])]);
    }
    struct json_run *heir = children[children[EARLIER] == NULL];
    *link_to(runs, run) = heir;
    if (heir != NULL) {
        heir->parent = run->parent;
    }
    run->own = own;
}
