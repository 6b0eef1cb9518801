#include "tests/sim/real/promises.h"

#include "node/core/node.h"

#include <assert.h>

#define OUTAGES_MAX 64
#define EVERYSEC_AGE_MAX (2 * SECOND)
#define TOGETHER (10 * MS) /* no view lies between two nodes that end so soon after each other */

/* It may have lost what was sent between `since` and `ended`, unless that was safe. */
struct outage {
    uint64_t since, began, ended;
    uint64_t safe_before; /* writes that were known earlier are safe */
    uint64_t mode_since;  /* WAITAOF spoke of another mode before */
    bool is_one_moment;
    bool spares_nothing; /* persistence may have been off */
};

static struct {
    enum persist_mode mode, asked;
    bool is_unanswered; /* a wish that may yet be granted */
    bool is_open;       /* the last one has no answer so far */
    uint64_t mode_since;
    uint64_t safe_before;
    uint64_t well_since; /* NEVER = there is trouble */
    uint64_t last_blackout;

    /* Since all was well. */
    size_t count_when_well; /* of outages */
    unsigned troubles;
    unsigned copies;
    uint64_t first_ended[NODE_HOSTS]; /* NEVER = it has not */

    bool is_down[NODE_HOSTS];
    struct outage *current; /* NULL: a node has started since the last one */
    struct outage outages[OUTAGES_MAX];
    size_t count;
} promises;

enum loss promises_allow(const struct write_times *write)
{
    enum loss worst = LOSS_NONE;
    for (const struct outage *at = promises.outages; at < promises.outages + promises.count; at++) {
        const bool is_safe = write->sent < at->since || write->known < at->safe_before ||
                             (write->synced < at->began && write->synced > at->mode_since);
        const bool has_survived = write->sent > at->ended || write->checked > at->ended ||
                                  (at->is_one_moment && write->shown > at->ended);
        if (!has_survived && (!is_safe || at->spares_nothing) && worst != LOSS_IN_SOME_SLOTS) {
            worst = at->is_one_moment ? LOSS_TO_ONE_MOMENT : LOSS_IN_SOME_SLOTS;
        }
    }
    return worst;
}

uint64_t promises_last_blackout(void)
{
    return promises.last_blackout;
}

static void add_outage(bool spares_nothing)
{
    if (promises.current == NULL) {
        assert(promises.count < OUTAGES_MAX);
        promises.current = &promises.outages[promises.count++];
        *promises.current = (struct outage){
            .since = promises.last_blackout,
            .began = world_now(),
            .mode_since = promises.is_open || promises.is_unanswered ? NEVER : promises.mode_since,
            .safe_before = promises.safe_before};
    }
    promises.current->spares_nothing = promises.current->spares_nothing || spares_nothing;
}

/* ---- what the operator does ---- */

void promises_saved(uint64_t sent)
{
    promises.safe_before = sent > promises.safe_before ? sent : promises.safe_before;
}

static void note_age(void)
{
    if (promises.mode >= PERSIST_EVERYSEC && promises.well_since != NEVER &&
        world_now() > promises.well_since + EVERYSEC_AGE_MAX) {
        promises_saved(world_now() - EVERYSEC_AGE_MAX);
    }
}

void promises_ask_for_mode(enum persist_mode mode)
{
    note_age();
    promises.is_unanswered = promises.is_unanswered || promises.is_open;
    promises.is_open = true;
    promises.asked = mode;
    /* It also holds for the files that have yet to be loaded. */
    if (mode < promises.mode && promises.well_since == NEVER) {
        promises.current = NULL;
        add_outage(true);
        promises.current->ended = world_now();
        promises.current = NULL;
    }
    promises.mode = mode < promises.mode ? mode : promises.mode;
}

void promises_get_mode(void)
{
    promises.is_open = false;
    promises.mode_since = world_now();
    if (!promises.is_unanswered && promises.asked > promises.mode) {
        promises.mode = promises.asked;
        promises.well_since = promises.well_since == NEVER ? NEVER : world_now();
    }
}

enum persist_mode promises_mode(void)
{
    return promises.mode;
}

/* ---- what happens ---- */

void promises_all_well(void)
{
    promises.well_since = world_now();
    promises.troubles = 0;
    promises.count_when_well = promises.count;
    promises.copies = scenario.copies < scenario.node_count ? scenario.copies : scenario.node_count;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        promises.first_ended[i] = NEVER;
    }
}

static void end_being_well(void)
{
    note_age();
    promises.well_since = NEVER;
}

void promises_trouble(void)
{
    end_being_well();
    promises.troubles++;
}

/* True if some slot may have no owner up without the nodes that ended before that time. */
static bool may_lack_owners(uint64_t time)
{
    unsigned out = promises.troubles;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        out += promises.first_ended[i] < time;
    }
    return out >= promises.copies;
}

/* A node that has started has no keys until it is up. */
static bool any_is_up(void)
{
    bool any = false;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct node *node = host_runs(host_at(i)) ? host_at(i)->node : NULL;
        const int self = node == NULL || node->view == NULL ? -1 : view_find(node->view, &node->id);
        any = any || (self >= 0 && node->view->nodes[self].status == NODE_UP &&
                      node->view->nodes[self].incarnation == node->incarnation);
    }
    return any;
}

void promises_node_ends(const struct host *host, bool in_order)
{
    const bool is_off = promises.mode == PERSIST_OFF;
    end_being_well();
    const bool lacked_owners = may_lack_owners(world_now() - TOGETHER);
    if (promises.first_ended[host->index] == NEVER) {
        promises.first_ended[host->index] = world_now();
    }
    promises.is_down[host->index] = true;
    if (promises.mode != PERSIST_ALWAYS && (!in_order || is_off) && may_lack_owners(NEVER)) {
        add_outage(is_off);
    }
    bool is_blackout = true;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        is_blackout = is_blackout && promises.is_down[i];
    }
    /* A slot whose last copy has crashed may not be back yet. Then the cut holds for all. */
    if (!any_is_up() && promises.mode != PERSIST_ALWAYS &&
        promises.count > promises.count_when_well) {
        add_outage(is_off);
    }
    if (promises.current != NULL) {
        promises.current->ended = world_now();
        promises.current->is_one_moment = is_blackout && !lacked_owners && !is_off;
        trace("%s may be lost, but not what was known before %.3f ms",
              promises.current->is_one_moment ? "the last moments" : "writes in some slots",
              is_off ? 0 : (double)promises.current->safe_before / MS);
    }
    if (is_blackout) {
        promises.last_blackout = world_now();
        promises.mode_since =
            promises.is_open || promises.is_unanswered ? world_now() : promises.mode_since;
        promises.is_open = promises.is_unanswered = false;
    }
}

void promises_node_is_removed(void)
{
    promises.copies = promises.copies < scenario.node_count ? promises.copies : scenario.node_count;
}

void promises_node_starts(const struct host *host)
{
    promises.is_down[host->index] = false;
    promises.current = NULL;
}
