#include "client/ring/model/rebalance.h"

#include "base/error.h"
#include "ring/diagnosis/due.h"
#include "ring/diagnosis/summary.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define ROUNDS 8           /* from each beginning: it is near its best after five or six */
#define EVEN 0.01          /* good enough to look no further */
#define ABOUT_EQUAL 0.005  /* imbalances that differ by less are equally good */
#define STEP 0.7           /* exponent of the correction: a full step overshoots */
#define CORRECTION_MAX 4.0 /* of one round, for nodes that have nothing measured */
#define LIMIT_AIM 0.99     /* placement is not exact, so the search aims just below a limit */

struct work {
    const struct rebalance_input *input;
    size_t count;
    struct placement_member members[NODES_MAX]; /* as tried last */
    double shares[NODES_MAX];                   /* what each is due, of the sum of all shares */
    double has[NODES_MAX];                      /* of what is measured, as tried last */
    double bytes[NODES_MAX];                    /* that each holds, as tried last */
    double bytes_max[NODES_MAX];                /* INFINITY = no limit */
    double aims[NODES_MAX];                     /* for `has`: see set_aims */
    int full_node;
    uint32_t *intended;
    double lowest; /* imbalance of all that was tried */
    uint32_t *best;
    double best_imbalance;
    uint32_t best_moved;
    struct placement placement;
};

static uint32_t clamp_weight(double weight)
{
    if (weight < 1) {
        return 1;
    }
    return weight > WEIGHT_MAX ? WEIGHT_MAX : (uint32_t)lround(weight);
}

/* Copies that the placement gives to those who have none now. */
static uint32_t count_moved(const struct work *work)
{
    const struct view *view = work->input->view;
    uint32_t moved = 0;
    for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
        for (unsigned rank = 0; rank < view->copies; rank++) {
            const uint16_t owner = work->placement.owners[rank][slot];
            bool had = owner == PLACEMENT_NONE;
            for (unsigned before = 0; before < view->copies && !had; before++) {
                had = view->current->owners[before][slot] == owner;
            }
            moved += !had;
        }
    }
    return moved;
}

/* What the nodes would have by a placement. */
static double imbalance_of(struct work *work, const struct placement *placement)
{
    const struct due_by due = {work->shares, NULL};
    memset(work->has, 0, work->count * sizeof(*work->has));
    for (unsigned rank = 0; rank < work->input->view->copies; rank++) {
        for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
            const uint16_t owner = placement->owners[rank][slot];
            if (owner != PLACEMENT_NONE && work->intended[owner] > 0) {
                work->has[owner] += work->input->loads->by_rank[rank][slot];
            }
        }
    }
    return due_excess(work->has, &due, work->count);
}

static void count_bytes(struct work *work, const struct placement *placement)
{
    memset(work->bytes, 0, sizeof(work->bytes));
    for (unsigned rank = 0; rank < work->input->view->copies; rank++) {
        for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
            const uint16_t owner = placement->owners[rank][slot];
            if (owner != PLACEMENT_NONE) {
                work->bytes[owner] += work->input->sizes[slot];
            }
        }
    }
}

static bool overfills_a_node(const struct work *work)
{
    for (size_t i = 0; i < work->count; i++) {
        if (work->bytes[i] > work->bytes_max[i]) {
            return true;
        }
    }
    return false;
}

/* Tries the weights in members[] out, and keeps them if they are better. 0 or TORC_ENOMEM. */
static int try_out(struct work *work)
{
    int result =
        placement_build(&work->placement, work->members, work->count, work->input->view->copies);
    assert(result != TORC_EINVAL); /* the view is sealed */
    if (result != TORC_OK) {
        return result;
    }
    pins_apply(&work->input->view->pins_current, work->members, work->count, &work->placement);
    const double imbalance = imbalance_of(work, &work->placement);
    count_bytes(work, &work->placement);
    if (overfills_a_node(work)) {
        return TORC_OK;
    }
    const uint32_t moved = count_moved(work);
    const double gain = work->lowest - imbalance;
    work->lowest = fmin(work->lowest, imbalance);
    if (gain > ABOUT_EQUAL || (gain > -ABOUT_EQUAL && moved < work->best_moved)) {
        work->best_imbalance = imbalance;
        work->best_moved = moved;
        for (size_t i = 0; i < work->count; i++) {
            work->best[i] = work->members[i].weight;
        }
    }
    return TORC_OK;
}

/* How much of what is measured the node has room for, if its bytes grow in proportion. */
static double most_that_fits(const struct work *work, size_t index)
{
    if (work->bytes[index] == 0 || work->has[index] == 0) {
        return INFINITY;
    }
    return work->has[index] * LIMIT_AIM * work->bytes_max[index] / work->bytes[index];
}

/* Each node aims at its fair share. What a node has no room for is divided among the others. */
static void set_aims(struct work *work)
{
    bool is_full[NODES_MAX] = {false};
    double left = 0;
    double shares_left = 0;
    for (size_t i = 0; i < work->count; i++) {
        left += work->has[i];
        shares_left += work->shares[i];
    }
    work->full_node = -1;
    for (bool found_full = true; found_full;) {
        found_full = false;
        for (size_t i = 0; i < work->count; i++) {
            if (is_full[i] || work->intended[i] == 0) {
                continue;
            }
            work->aims[i] = left * work->shares[i] / shares_left;
            if (work->aims[i] > most_that_fits(work, i)) {
                work->aims[i] = most_that_fits(work, i);
                left -= work->aims[i];
                shares_left -= work->shares[i];
                is_full[i] = true;
                found_full = true;
                work->full_node = work->full_node < 0 ? (int)i : work->full_node;
            }
        }
    }
}

/* A node that has more than its aim gets less weight, and the other way round. */
static void correct(struct work *work)
{
    double intended_sum = 0;
    double weight_sum = 0;
    set_aims(work);
    for (size_t i = 0; i < work->count; i++) {
        intended_sum += work->intended[i];
        if (work->intended[i] > 0) {
            double factor =
                work->has[i] > 0 ? pow(work->aims[i] / work->has[i], STEP) : CORRECTION_MAX;
            factor = fmax(1 / CORRECTION_MAX, fmin(factor, CORRECTION_MAX));
            work->members[i].weight = clamp_weight(work->members[i].weight * factor);
            weight_sum += work->members[i].weight;
        }
    }
    /* So that the next node to join, with the weight that it asks for, gets its share of them. */
    for (size_t i = 0; i < work->count; i++) {
        if (work->intended[i] > 0) {
            work->members[i].weight =
                clamp_weight(work->members[i].weight * intended_sum / weight_sum);
        }
    }
}

static int search_from(struct work *work)
{
    for (int round = 0; round < ROUNDS && work->lowest > EVEN; round++) {
        int result = try_out(work);
        if (result != TORC_OK) {
            return result;
        }
        correct(work);
    }
    return TORC_OK;
}

/* From the weights that are intended, and from those that there are if they are others. */
static int search(struct work *work)
{
    const struct view *view = work->input->view;
    bool same = true;
    for (size_t i = 0; i < work->count; i++) {
        same = same && work->intended[i] == view->nodes[i].weight_current;
        work->members[i].weight = work->intended[i];
    }
    int result = search_from(work);
    for (size_t i = 0; i < work->count; i++) {
        work->members[i].weight = work->intended[i] > 0 ? view->nodes[i].weight_current : 0;
    }
    return result == TORC_OK && !same ? search_from(work) : result;
}

static void set_intended(struct work *work)
{
    const double *proportions = work->input->proportions;
    double weight_sum = 0;
    double proportion_sum = 0;
    for (size_t i = 0; i < work->count; i++) {
        /* A node that is down loses its share in any change, so the others need room for it. */
        const struct view_node *node = &work->input->view->nodes[i];
        work->intended[i] = node->status == NODE_DOWN ? 0 : due_intended(node);
        weight_sum += work->intended[i];
        proportion_sum += proportions != NULL && work->intended[i] > 0 ? proportions[i] : 0;
    }
    for (size_t i = 0; proportions != NULL && i < work->count; i++) {
        if (work->intended[i] > 0) {
            assert(proportions[i] > 0);
            work->intended[i] = clamp_weight(weight_sum * proportions[i] / proportion_sum);
        }
    }
}

static int find(struct rebalance *out, struct work *work)
{
    const struct rebalance_input *input = work->input;
    const struct view *view = input->view;
    const unsigned ranks = input->copies ? view->copies : 1;
    set_intended(work);
    count_bytes(work, view->current);
    for (size_t i = 0; i < work->count; i++) {
        work->best[i] = view->nodes[i].weight_current;
        work->members[i] =
            (struct placement_member){.id = view->nodes[i].id, .zone = view->nodes[i].zone};
        /* A node that is too full already may keep what it has. */
        work->bytes_max[i] =
            input->limits[i] > 0 ? fmax(input->limits[i], ceil(work->bytes[i])) : INFINITY;
    }
    due_shares(work->intended, work->count, ranks, work->shares);
    out->imbalance_now = imbalance_of(work, view->current);
    out->heavy = heavy_slots_find(view, input->loads, work->shares);
    work->best_imbalance = out->imbalance_now;
    work->lowest = out->imbalance_now;
    work->full_node = -1;
    const int result = out->heavy.overload_a_node ? TORC_OK : search(work);
    out->imbalance_best = work->best_imbalance;
    out->worthwhile = out->imbalance_now - out->imbalance_best >= REBALANCE_GAIN_MIN;
    out->full_node = work->full_node;
    if (out->imbalance_best < IMBALANCE_MAX) {
        out->heavy = (struct heavy_slots){0};
        out->full_node = -1;
    }
    return result;
}

int rebalance_find(struct rebalance *out, const struct rebalance_input *input)
{
    const size_t count = input->view->node_count;
    assert(!input->view->changing);
    *out = (struct rebalance){.weights = calloc(count + 1, sizeof(*out->weights)),
                              .intended = calloc(count + 1, sizeof(*out->intended))};
    struct work *work = calloc(1, sizeof(*work));
    int result = TORC_ENOMEM;
    if (work != NULL && out->weights != NULL && out->intended != NULL) {
        work->input = input;
        work->count = count;
        work->intended = out->intended;
        work->best = out->weights;
        result = find(out, work);
    }
    free(work);
    if (result != TORC_OK) {
        rebalance_deinit(out);
    }
    return result;
}

void rebalance_deinit(struct rebalance *rebalance)
{
    free(rebalance->weights);
    free(rebalance->intended);
    *rebalance = (struct rebalance){.weights = NULL};
}
