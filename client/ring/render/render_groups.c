#include "client/ring/render/render_groups.h"

#include "client/ring/shared/json_parts.h"
#include "ring/settings/typed_prefixes.h"

#include <string.h>

#define VIEWS_SECONDS 0.3
#define SCANNED_KEYS_PER_SECOND 3e6 /* by each node; they scan at the same time */
#define COPIED_KEYS_PER_SECOND 2e5
#define SPREAD_KEYS_PER_SECOND 1e5 /* keys for different slots need a request each */
#define HOLD_SECONDS_MAX 30        /* with the default --proxy-timeout-ms */
#define COPIED_BYTES_PER_SECOND 1e8

/* The part of the keys that is evicted before the others move, 0 to 1. */
static double evicted_part(const struct group_plan *plan)
{
    return plan->bytes_evicted == 0 ? 0 : (double)plan->bytes_evicted / (double)plan->moved.bytes;
}

/* How long requests for the moving keys wait; negative = unknown. */
static double wait_seconds(const struct group_plan *plan)
{
    if (plan->next == NULL || key_groups_moving(plan->next) == NULL) {
        return 0;
    }
    /* The keys of a removed group are all in one slot. Adding a group needs a scan to find its
     * keys. */
    const double scan = group_proposal_removes(plan->proposal)
                            ? 0
                            : (double)plan->moved.scanned / SCANNED_KEYS_PER_SECOND;
    const double keys_per_second = key_groups_target_slot(plan->next) == GROUPS_OWN_SLOTS
                                       ? SPREAD_KEYS_PER_SECOND
                                       : COPIED_KEYS_PER_SECOND;
    const double copy = (double)plan->moved.keys / keys_per_second +
                        (double)plan->moved.bytes / COPIED_BYTES_PER_SECOND;
    return plan->is_measured ? VIEWS_SECONDS + scan + copy * (1 - evicted_part(plan)) : -1;
}

static bool is_member(const struct group_prefix *prefix, const char *name)
{
    return prefix->in_force && strcmp(prefix->name, name) == 0;
}

/* Appends a blank and the word, on a new, indented line if it does not fit on the last one. */
static void append_bytes(struct buf *out, struct bytes word)
{
    size_t column = 0;
    while (column < buf_size(out) && buf_head(out)[buf_size(out) - 1 - column] != '\n') {
        column++;
    }
    buf_append_text(out, column + 1 + word.size > RENDER_WIDTH ? "\n  " : " ");
    buf_append(out, word.data, word.size);
}

static void append_word(struct buf *out, const char *word)
{
    struct buf shown = {0};
    cells_key(&shown, bytes_of(word));
    append_bytes(out, buf_bytes(&shown));
    out->failed = out->failed || shown.failed;
    buf_deinit(&shown);
}

/* As the arguments of `group add`, so that they can be pasted. */
static void append_prefixes(struct buf *out, const struct bytes *prefixes, size_t count)
{
    const bool escaped = typed_prefixes_need_escapes(prefixes, count);
    for (size_t i = 0; i < count; i++) {
        struct buf shown = {0};
        typed_prefix_write(&shown, prefixes[i], escaped);
        append_bytes(out, prefixes[i].size > 0 ? buf_bytes(&shown) : BYTES_LITERAL("--rest"));
        out->failed = out->failed || shown.failed;
        buf_deinit(&shown);
    }
    if (escaped) {
        append_word(out, ESCAPED_OPTION);
    }
}

static void append_members(struct buf *out, const struct key_groups *groups, const char *name)
{
    struct bytes prefixes[GROUP_PREFIXES_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < groups->count && count < GROUP_PREFIXES_MAX; i++) {
        if (is_member(&groups->prefixes[i], name)) {
            prefixes[count++] = (struct bytes){groups->prefixes[i].text, groups->prefixes[i].size};
        }
    }
    append_prefixes(out, prefixes, count);
}

static void render_change(struct buf *out, const struct key_groups *groups, struct look look)
{
    if (key_groups_step(groups) != GROUPS_STEADY) {
        buf_append_format(out, "%sthe key group %s is %s (step: %s)%s\n",
                          cells_colour(look, COLOUR_YELLOW), key_groups_moving(groups)->name,
                          groups->failure == GROUPS_NO_FAILURE ? "changing" : "changing back",
                          key_groups_step_name(groups->step), cells_colour(look, COLOUR_NONE));
    }
}

void render_groups(struct buf *out, const struct view *view, struct look look)
{
    const struct key_groups *groups = view->groups;
    const struct group_prefix *group = key_groups_after(groups, NULL);
    int width = (int)strlen("name");
    for (const struct group_prefix *g = group; g != NULL; g = key_groups_after(groups, g)) {
        width = (int)strlen(g->name) > width ? (int)strlen(g->name) : width;
    }
    if (group == NULL) {
        buf_append_text(out, "There are no key groups.\n");
    } else {
        buf_append_format(out, "%-*s %5s %-*s keep prefixes\n", width, "name", "slot",
                          ADDRESS_WIDTH_MAX, "primary");
    }
    for (; group != NULL; group = key_groups_after(groups, group)) {
        uint16_t owners[COPIES_MAX];
        char address[CELL_SIZE] = "-";
        if (view_owners(view, group->slot, owners) > 0) {
            cells_address(address, view, owners[0]);
        }
        buf_append_format(out, "%-*s %5u %-*s %-4s", width, group->name, group->slot,
                          ADDRESS_WIDTH_MAX, address, group->keep ? "yes" : "no");
        append_members(out, groups, group->name);
        buf_append_text(out, "\n");
    }
    render_change(out, groups, look);
}

void render_group_names(struct buf *out, const struct view *view, struct look look)
{
    const struct group_prefix *group = key_groups_after(view->groups, NULL);
    if (group != NULL) {
        buf_append_text(out, "key groups:");
        for (; group != NULL; group = key_groups_after(view->groups, group)) {
            append_word(out, group->name);
        }
        buf_append_text(out, "\n");
    }
    render_change(out, view->groups, look);
}

static void render_moves(struct buf *out, const struct group_plan *plan)
{
    const uint16_t slot = key_groups_target_slot(plan->next);
    struct bytes prefixes[GROUP_PREFIXES_MAX];
    const size_t prefix_count = key_groups_list_moving(plan->next, prefixes);
    const bool has_rest = prefixes[0].size == 0;
    if (has_rest) {
        buf_append_text(out, "All keys move that are in no other group.");
    } else {
        buf_append_text(out, "Keys move that begin with:");
        append_prefixes(out, prefixes, prefix_count);
    }
    if (slot == GROUPS_OWN_SLOTS) {
        buf_append_format(out, "\nThey leave slot %u for their own slots, on all nodes.\n",
                          key_groups_moving(plan->next)->slot);
        return;
    }
    uint16_t owners[COPIES_MAX];
    const size_t count = view_owners(plan->view, slot, owners);
    buf_append_format(out, "\nThey go to slot %u, on%s", slot, count == 0 ? " no node yet" : "");
    for (size_t rank = 0; rank < count; rank++) {
        char address[CELL_SIZE];
        cells_address(address, plan->view, owners[rank]);
        append_word(out, address);
        append_word(out, rank == 0 ? "(primary)" : "(replica)");
    }
    buf_append_text(out, "\n");
}

static void render_wait(struct buf *out, const struct group_plan *plan)
{
    if (!plan->is_measured) {
        buf_append_text(out,
                        "Requests for them wait meanwhile. A node does not say how many it has.\n");
        return;
    }
    char keys[CELL_SIZE];
    char bytes[CELL_SIZE];
    char duration[CELL_SIZE];
    cells_number(keys, (double)plan->moved.keys, 1000);
    cells_number(bytes, (double)plan->moved.bytes, 1024);
    cells_duration(duration, wait_seconds(plan));
    buf_append_format(out,
                      "These are %s keys, with %s bytes. Requests for them wait for about %s.\n"
                      "Commands on all keys, such as DBSIZE, wait about twice as long.\n",
                      keys, bytes, duration);
    if (wait_seconds(plan) > HOLD_SECONDS_MAX) {
        buf_append_text(out, "After 6 times --proxy-timeout-ms, they get TRYAGAIN instead.\n");
    }
}

static void render_eviction(struct buf *out, const struct group_plan *plan)
{
    if (plan->bytes_evicted > 0) {
        char bytes[CELL_SIZE];
        cells_number(bytes, (double)plan->bytes_evicted, 1024);
        buf_append_format(out,
                          "warning: keys will be evicted first: about %s bytes, or %.0f%% of the "
                          "group.\nThe keys exist twice while they move. Other keys may be "
                          "evicted for that too.\nTo keep all keys, raise --memory.\n",
                          bytes, 100 * evicted_part(plan));
    }
}

/* A prefix of the planned group, as it will be once the change has begun. */
static const struct group_prefix *planned_group(const struct group_plan *plan)
{
    const struct key_groups *groups = plan->next != NULL ? plan->next : plan->view->groups;
    const struct group_prefix *prefix = groups->prefixes;
    while (!bytes_equal(bytes_of(prefix->name), plan->proposal->name)) {
        prefix++;
    }
    return prefix;
}

void render_group_plan(struct buf *out, const struct group_plan *plan)
{
    const struct group_prefix *group = planned_group(plan);
    const bool removes = group_proposal_removes(plan->proposal);
    if (plan->next == NULL) {
        buf_append_format(out, "Nothing to do: the key group %s is as asked.\n", group->name);
        return;
    }
    buf_append_format(out, "%s the key group %s.\n", removes ? "Remove" : "Add", group->name);
    if (key_groups_moving(plan->next) == NULL) {
        buf_append_text(out, "No key moves, and no request waits.\n");
    } else {
        render_moves(out, plan);
        render_wait(out, plan);
        render_eviction(out, plan);
    }
    if (group->keep) {
        buf_append_text(out, removes ? "Its keys are no longer kept: they may be evicted.\n"
                                     : "Its keys are kept: they are never evicted.\n");
    }
}

/* Lists the group's prefixes that are in force, or with `moving` the prefixes whose keys are being
 * moved. `groups` may be NULL. */
static json_t *group_json(const struct view *view, const struct key_groups *groups,
                          const struct group_prefix *group, bool moving)
{
    json_t *prefixes = json_array();
    bool has_rest = false;
    for (size_t i = 0; groups != NULL && i < groups->count; i++) {
        const struct group_prefix *prefix = &groups->prefixes[i];
        const bool is_listed = moving ? prefix->moving : is_member(prefix, group->name);
        has_rest = has_rest || (is_listed && prefix->size == 0);
        if (is_listed && prefix->size > 0) {
            prefixes = json_parts_append(prefixes, json_parts_text(prefix->text));
        }
    }
    return json_parts_join(json_pack("{s:s, s:b, s:b, s:o}", "name", group->name, "keep",
                                     group->keep, "rest", has_rest, "prefixes", prefixes),
                           json_parts_place(view, group->slot));
}

json_t *render_groups_json(const struct view *view)
{
    const struct key_groups *groups = view->groups;
    json_t *all = json_array();
    for (const struct group_prefix *group = key_groups_after(groups, NULL); group != NULL;
         group = key_groups_after(groups, group)) {
        all = json_parts_append(all, group_json(view, groups, group, false));
    }
    json_t *change = json_null();
    if (key_groups_step(groups) != GROUPS_STEADY) {
        change = json_parts_join(group_json(view, groups, key_groups_moving(groups), true),
                                 json_pack("{s:s, s:b}", "step", key_groups_step_name(groups->step),
                                           "turned_back", groups->failure != GROUPS_NO_FAILURE));
    }
    return json_pack("{s:o, s:o}", "groups", all, "group_change", change);
}

json_t *render_group_plan_json(const struct group_plan *plan, const char *outcome)
{
    const double seconds = wait_seconds(plan);
    json_t *out =
        json_pack("{s:s, s:s, s:I, s:I, s:I, s:o}", "change",
                  group_proposal_removes(plan->proposal) ? "group remove" : "group add", "outcome",
                  outcome, "keys", (json_int_t)plan->moved.keys, "bytes",
                  (json_int_t)plan->moved.bytes, "bytes_evicted", (json_int_t)plan->bytes_evicted,
                  "wait_seconds", seconds < 0 ? json_null() : json_real(seconds));
    return json_parts_join(out, group_json(plan->view, plan->next, planned_group(plan), true));
}
