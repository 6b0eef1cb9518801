#include "tests/sim/real/older_files.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/control/thread/state_file.h"
#include "node/core/node.h"
#include "ring/feature_level.h"
#include "tests/sim/real/scenario.h"
#include "tests/sim/real/state_files.h"

#include <assert.h>

#define LOWEST_LEVEL 2   /* the first with persistence */
#define FILE_HEAD_SIZE 6 /* see checked_file.h */
/* A version, an instance and two ballots come before the view of a vote. */
#define VOTE_HEAD_SIZE (1 + 8 + 2 * (8 + NODE_ID_SIZE))

/* The view as a cluster of that level would have it. NULL for no bytes. */
static struct view *lower_view(struct bytes encoded, uint16_t level)
{
    if (encoded.size == 0) {
        return NULL;
    }
    struct view *view = NULL;
    struct view *lower = NULL;
    struct buf masked = {0};
    int result = view_decode(&view, encoded, NULL);
    assert(result == TORC_OK);
    view_encode_for(view, level, &masked);
    result = view_decode(&lower, buf_bytes(&masked), NULL);
    assert(result == TORC_OK);
    lower->level = level;
    buf_deinit(&masked);
    view_release(view);
    return lower;
}

static void lower_vote(struct bytes durable, uint16_t level, struct buf *out)
{
    if (durable.size == 0) {
        return;
    }
    struct reader reader;
    char head[VOTE_HEAD_SIZE];
    struct buf encoded = {0};
    reader_init(&reader, durable);
    read_raw(&reader, head, sizeof(head));
    struct view *view = lower_view(read_bytes32(&reader, SIZE_MAX), level);
    const int result = reader_finish(&reader);
    assert(result == TORC_OK);
    if (view != NULL) {
        view_encode(view, &encoded);
    }
    buf_append(out, head, sizeof(head));
    write_bytes32(out, buf_bytes(&encoded));
    buf_deinit(&encoded);
    view_release(view);
}

static void lower_file(struct buf *file, uint16_t level)
{
    struct reader reader;
    char head[FILE_HEAD_SIZE];
    struct node_state state = {0};
    reader_init(&reader, buf_bytes(file));
    read_raw(&reader, head, sizeof(head));
    read_raw(&reader, state.id.bytes, NODE_ID_SIZE);
    state.incarnation = read_u64(&reader);
    state.view = lower_view(read_bytes32(&reader, SIZE_MAX), level);
    lower_vote(read_bytes32(&reader, SIZE_MAX), level, &state.quorum);
    assert(!reader.failed);
    struct buf lowered = state_file_encode(&state);
    *file = (struct buf){0};
    world_append(file, buf_head(&lowered), buf_size(&lowered));
    buf_deinit(&lowered);
    node_state_deinit(&state);
}

static void *watch_leases(void *argument)
{
    for (; scenario.phase == PHASE_LOAD; fiber_sleep(MS)) {
        for (unsigned i = 0; i < scenario.node_count; i++) {
            const struct host *host = host_at(i);
            if (host_runs(host) && atomic_load(&host->node->lease_until_ms) != 0 &&
                level_is_below_floor(node_feature_level(host->node))) {
                fail("levels", "%s has a lease below the floor", host->name);
            }
        }
    }
    return argument;
}

void older_files_lower_level(void)
{
    static bool is_watching;
    const uint16_t level = (uint16_t)draw(LOWEST_LEVEL, FEATURE_LEVEL_OLDEST - 1);
    fiber_sleep(LEASE); /* for views that are under way */
    trace("fault: the stored views get level %u", level);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        assert(!host_runs(host_at(i)));
        struct buf *file = state_files_content(host_at(i), STATE_FILE_NAME);
        if (file != NULL) {
            lower_file(file, level);
        }
    }
    if (!is_watching) {
        is_watching = true;
        fiber_start(NULL, "leases", watch_leases, NULL);
    }
}
