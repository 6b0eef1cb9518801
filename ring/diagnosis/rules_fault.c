/* What is wrong with nodes, or with the cluster, apart from slots that are not served. */
#include "ring/diagnosis/rules.h"

#include "base/text.h"
#include "ring/diagnosis/rebuild_outlook.h"
#include "ring/diagnosis/shortage.h"
#include "ring/membership/ring_proposal.h"
#include "ring/view/naming.h"

#include <math.h>
#include <string.h>

#define MIB (1024.0 * 1024)
#define CLOCK_OFF_MS 1000
#define OVERDUE_MS_MAX 10000
#define DISK_BUSY_MS_MAX 2000
/* The limit moves a little with the overhead, and large writes fail first. */
#define FULL_PERCENT 95
#define FILLING_PERCENT 80
#define OVER_LIMIT_PERCENT 125 /* a tenant's limit holds only within 20 % */
#define WAIT_US_MAX 25000
#define WAITING_MIN 8 /* commands at a time: a few long ones are no overload */
/* Less than that over its due is no reason to move slots, however few keys there are. */
#define BYTES_OVER_MIN (64 * MIB)
/* While a ring change stalls, neither a new node nor a move can help. */
#define STALLED_FULL_STEP "Raise --memory, or delete keys"
#define ABSENT_NODE_STEP                                                                           \
    "Bring the node back. If it is gone for good, see \"A machine never returns\" in "             \
    "docs/runbook.md"

/* ---- nodes that fail ---- */

/* The command goes to a healthy node, which answers sooner. */
static void write_drain_command(struct finding *finding, const struct view *view, size_t index)
{
    size_t asked = index;
    for (size_t i = 0; i < view->node_count && asked == index; i++) {
        asked = view->nodes[i].status == NODE_UP ? i : index;
    }
    advice_begin_command(&finding->command, &view->nodes[asked]);
    buf_append_text(&finding->command, " drain ");
    text_append_shell_word(&finding->command, naming_address(&view->nodes[index]).text);
}

static void is_in_trouble(const struct summary *summary, size_t index, struct findings *out)
{
    const struct trouble *trouble = &summary->view->nodes[index].trouble;
    if (trouble->kind == TROUBLE_NONE) {
        return;
    }
    const struct set_aside_policy policy = summary_policy(summary);
    char text[TROUBLE_TEXT_SIZE];
    trouble_describe(summary->view, index, policy, text);
    struct finding *finding = findings_add_node(out, summary, index, "%s", text);
    if (trouble_slows_writes(summary->view, index, policy)) {
        finding_step(
            finding,
            "%s. Writes wait for it meanwhile. If it stays bad, move its copies to the other nodes",
            trouble_advice(trouble));
        write_drain_command(finding, summary->view, index);
    } else {
        finding_step(finding, "%s", trouble_advice(trouble));
    }
}

static void is_down(const struct summary *summary, size_t index, struct findings *out)
{
    const struct view_node *node = &summary->view->nodes[index];
    if (node->status != NODE_DOWN || trouble_is_excluded(node) ||
        summary_slots_awaiting(summary, index) > 0) {
        return;
    }
    const bool runs = summary_runs(summary, index);
    struct finding *finding = findings_add_node(out, summary, index, "is down%s",
                                                runs ? " in the view, but answers" : "");
    if (view_node_is_given_up(node)) {
        finding_step(finding, "It is forgotten. The others rebuild its copies, and then remove it");
    } else if (runs) {
        finding_step(finding,
                     "It stays down until a majority of the voters hears it. If they run, check "
                     "that UDP and TCP pass both ways at its bus port %u, and check its --announce",
                     node->bus_port);
    } else if (!summary->has_majority) {
        finding_step(finding, "Start it again with its state directory");
    }
}

static void is_silent(const struct summary *summary, size_t index, struct findings *out)
{
    if (summary->view->nodes[index].status != NODE_DOWN && !summary_runs(summary, index)) {
        findings_add_node(out, summary, index, "does not answer");
    }
}

static bool views_wait_for_disks(const struct summary *summary)
{
    bool waits = false;
    for (size_t i = 0; i < summary->view->node_count && !waits; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        waits = view_is_voter(summary->view, &summary->view->nodes[i].id) &&
                (info->state_error[0] != '\0' ||
                 info_or_zero(info->state_write_ms) >= STATE_WRITE_SLOW_MS);
    }
    return waits;
}

static void has_no_lease(const struct summary *summary, size_t index, struct findings *out)
{
    if (!summary->has_majority || !summary_lacks_lease(summary, index)) {
        return;
    }
    struct finding *finding =
        findings_add_node(out, summary, index, "has no lease: it serves nothing");
    if (views_wait_for_disks(summary)) {
        finding_step(finding, "The voters may be waiting for their state directories. If those are "
                              "repaired, check its bus port and its network");
    }
}

/* Several nodes tell of the same two processes. */
static void has_twins(const struct summary *summary, struct findings *out)
{
    const char *told = "";
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const char *twins = summary->nodes[i].info.runs_twice;
        const char *first = strchr(twins, ',');
        const char *second = first == NULL ? NULL : strchr(first + 1, ',');
        if (second != NULL && strcmp(twins, told) != 0) {
            told = twins;
            findings_add(out,
                         "node %.8s runs twice, at %.*s and at %s: its state directory was copied",
                         twins, (int)(second - first - 1), first + 1, second + 1);
        }
    }
}

static void holds_up_slots(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_summary *node = &summary->nodes[index];
    const struct view_node *member = &summary->view->nodes[index];
    if (node->unconfirmed_slots > 0) {
        finding_step(findings_add_wait(out, summary, index, node->unconfirmed_slots, "",
                                       "has not confirmed that it no longer serves them"),
                     "Check its /healthz and its link");
    } else if (node->waits.slots[WAIT_TO_MOVE] > 0 && member->status == NODE_DOWN) {
        findings_add_wait(out, summary, index, node->waits.slots[WAIT_TO_MOVE], "",
                          trouble_is_excluded(member) ? "is excluded and is to get them"
                                                      : "is down and is to get them");
    }
}

/* ---- writes that are refused ---- */

static void disk_fails(const struct summary *summary, size_t index, struct findings *out)
{
    const char *error = summary->nodes[index].info.disk_error;
    if (error[0] == '\0') {
        return;
    }
    struct finding *finding = findings_add_node(out, summary, index, "disk: %s", error);
    if (strcmp(error, "Invalid argument") == 0) {
        finding_step(finding, "The file system of its --data-dir cannot sync a file or a folder. "
                              "Put that directory on a local file system, such as ext4 or XFS");
    }
}

/* The cluster serves on, until a failover needs this node's vote. */
static void state_directory_fails(const struct summary *summary, size_t index, struct findings *out)
{
    const char *error = summary->nodes[index].info.state_error;
    if (error[0] != '\0') {
        findings_add_node(out, summary, index,
                          "cannot write to its state directory, so it cannot vote: %s", error);
    }
}

/* The voters that answer keep the leases going, but a view also needs their disks. */
static void lacks_writing_voters(const struct summary *summary, struct findings *out)
{
    const struct view *view = summary->view;
    size_t failing = 0;
    size_t writing = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        if (view_is_voter(view, &view->nodes[i].id) && summary_runs(summary, i)) {
            const bool fails = summary->nodes[i].info.state_error[0] != '\0';
            failing += fails;
            writing += !fails;
        }
    }
    if (summary->has_majority && failing > 0 && 2 * writing <= view->voter_count) {
        findings_add(out,
                     "no failover, join or ring change can happen: only %zu of %zu voters answer "
                     "and can write to their state directories",
                     writing, (size_t)view->voter_count);
    }
}

/* Appends the names of the groups that keep their keys, and that the node has a copy of. */
static void list_kept_groups(const struct view *view, size_t index, struct buf *out)
{
    for (const struct group_prefix *at = key_groups_after(view->groups, NULL); at != NULL;
         at = key_groups_after(view->groups, at)) {
        uint16_t owners[COPIES_MAX];
        if (at->keep && view_list_has(owners, view_owners(view, at->slot, owners), (int)index)) {
            buf_append_format(out, "%s%s", buf_size(out) > 0 ? ", " : "", at->name);
        }
    }
}

static void list_kept_tenants(const struct summary *summary, struct buf *out)
{
    for (size_t i = 0; i < summary->tenant_count; i++) {
        if (summary->tenants[i].is_kept) {
            buf_append_format(out, "%s%s", buf_size(out) > 0 ? ", " : "", summary->tenants[i].name);
        }
    }
}

/* A node or a tenant gets a caution while it fills, and is critical once it is full. */
static bool is_due(const struct findings *out, uint64_t percent)
{
    return out->rule->severity == SEVERITY_CAUTION
               ? percent >= FILLING_PERCENT && percent < FULL_PERCENT
               : percent >= FULL_PERCENT;
}

static const char *fullness(uint64_t percent)
{
    return percent >= FULL_PERCENT ? "is full" : "is nearly full";
}

static void has_full_slot(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_info *info = &summary->nodes[index].info;
    struct finding *finding = findings_add_node(
        out, summary, index,
        "has a slot that %s: keys that it may not evict take %u %% of the limit for one slot, in "
        "%s. At 100 %% it refuses to add data to such keys in that slot",
        fullness(info->unevictable_percent), (unsigned)info->unevictable_percent,
        naming_slot(summary->view, (uint16_t)info->unevictable_slot).text);
    finding_step(finding, "Delete keys of that slot, or raise --memory. More nodes do not help, "
                          "because a slot is not divided");
}

static void is_full(const struct summary *summary, size_t index, struct findings *out)
{
    const uint64_t percent = info_or_zero(summary->nodes[index].info.unevictable_percent);
    if (summary->view->nodes[index].status != NODE_UP || !is_due(out, percent)) {
        return;
    }
    if (summary->nodes[index].info.unevictable_slot < SLOT_COUNT) {
        has_full_slot(summary, index, out);
        return;
    }
    struct buf groups = {0};
    struct buf tenants = {0};
    list_kept_groups(summary->view, index, &groups);
    list_kept_tenants(summary, &tenants);
    const bool has_groups = buf_size(&groups) > 0;
    const bool has_tenants = buf_size(&tenants) > 0;
    struct finding *finding = findings_add_node(
        out, summary, index,
        "%s: keys that it may not evict take %u %% of its memory for keys. At "
        "100 %% it refuses to add data to such keys%s%.*s%s%.*s",
        fullness(percent), (unsigned)percent, has_groups ? ". Its key groups with --keep: " : "",
        (int)buf_size(&groups), has_groups ? buf_head(&groups) : "",
        has_tenants ? ". Tenants that never evict: " : "", (int)buf_size(&tenants),
        has_tenants ? buf_head(&tenants) : "");
    if (summary->is_stalled) {
        finding_step(finding, STALLED_FULL_STEP);
    } else if (has_groups && summary->view->node_count > summary->view->copies &&
               !summary->view->changing) {
        finding_step(finding,
                     "Move one of those groups to other nodes: see `torc-ring plan move group NAME "
                     "NODE...`. Or delete keys of those groups%s, or raise --memory",
                     has_tenants ? " or tenants" : "");
    } else if (has_groups) {
        finding_step(finding, "Delete keys of those groups%s, or raise --memory",
                     has_tenants ? " or tenants" : "");
    }
    out->failed = out->failed || groups.failed || tenants.failed;
    buf_deinit(&groups);
    buf_deinit(&tenants);
}

/* A tenant that evicts is meant to stay at its limit. */
static void has_full_tenants(const struct summary *summary, struct findings *out)
{
    for (size_t i = 0; i < summary->tenant_count; i++) {
        const struct info_tenant *tenant = &summary->tenants[i];
        const uint64_t percent = tenant->limit == 0 ? 0 : 100 * tenant->bytes / tenant->limit;
        if (!tenant->is_kept || !is_due(out, percent)) {
            continue;
        }
        if (percent >= OVER_LIMIT_PERCENT) {
            struct finding *finding =
                findings_add(out,
                             "the tenant %s is far over its limit: its keys take %u %% of it, and "
                             "displace other keys. The usual cause is a script that deletes before "
                             "it adds, or has the flag allow-oom: the limit does not refuse those",
                             tenant->name, (unsigned)percent);
            finding_step(finding, "Delete some of its keys. Begin such scripts with the line "
                                  "#!lua, without allow-oom");
        } else {
            findings_add(out,
                         "the tenant %s %s: its keys take %u %% of its limit, and it may not evict "
                         "them. At 100 %% its writes are refused",
                         tenant->name, fullness(percent), (unsigned)percent);
        }
    }
}

/* CONFIG SET and the loss of nodes are never refused, and may leave too few copies. */
static void lacks_replicas(const struct summary *summary, struct findings *out)
{
    const unsigned needed = summary_policy(summary).min_replicas;
    const unsigned copies = ring_final_copies(summary->view);
    uint32_t slots = 0;
    for (unsigned count = 1; count <= needed && count <= COPIES_MAX; count++) {
        slots += summary->slots_by_copies[count];
    }
    if (copies > 0 && copies <= needed) {
        findings_add(out, "all writes are refused: --min-replicas-to-write is %u, replicas: %u",
                     needed, copies - 1);
    } else if (slots > 0) {
        finding_step(findings_add(out, "%u slots refuse writes: --min-replicas-to-write is %u",
                                  slots, needed),
                     "Bring their replicas back, or lower that option");
    }
}

static void refuses_for_memory(const struct summary *summary, size_t index, struct findings *out)
{
    if (SUMMARY_RATE(summary, index, oom_replies) > 0) {
        struct finding *finding =
            findings_add_node(out, summary, index, "answers requests with OOM");
        if (summary->is_stalled) {
            finding_step(finding, STALLED_FULL_STEP);
        }
    }
}

/* ---- copies ---- */

static void lacks_copies(const struct summary *summary, struct findings *out)
{
    const unsigned copies = view_least_copies(summary->view);
    if (summary->slots_short == 0) {
        return;
    }
    struct finding *finding =
        findings_add(out, "%u %s fewer than %u copies", summary->slots_short,
                     summary->slots_short == 1 ? "slot has" : "slots have", copies);
    if (summary->view->node_count < copies) {
        finding_step(finding, "Add a node");
    }
}

/* See announced_keep_placement. */
static void is_in_other_zone(const struct summary *summary, size_t index, struct findings *out)
{
    const struct view_node *node = &summary->view->nodes[index];
    const char *zone = summary_zone(summary, index);
    if (node->status != NODE_UP || strcmp(zone, node->zone) == 0) {
        return;
    }
    struct finding *finding = findings_add_node(
        out, summary, index,
        "has %s%s, but the ring still places it in %s%s. So one zone may have all copies of a slot",
        zone[0] == '\0' ? "no --zone" : "--zone ", zone,
        node->zone[0] == '\0' ? "no zone" : "the zone ", node->zone);
    const struct node_label address = naming_address(node);
    for (int adds = 0; adds < 2; adds++) {
        buf_append_text(&finding->command, adds ? " && " : "");
        advice_begin_command(&finding->command, node);
        buf_append_text(&finding->command, adds ? " add " : " drain ");
        text_append_shell_word(&finding->command, address.text);
        buf_append_text(&finding->command, " --watch");
    }
}

/* ---- disks ---- */

static void has_bad_disk(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (info->disk_error[0] == '\0' && info_is_above(info->disk_busy_ms, DISK_BUSY_MS_MAX)) {
        findings_add_node(out, summary, index, "has waited %.1f s for its disk",
                          (double)info->disk_busy_ms / 1000);
    } else if (info->disk_error[0] == '\0' && info_is_above(info->damaged_files, 0)) {
        findings_add_node(out, summary, index, "found damaged files: see its log");
    }
}

static void state_directory_is_slow(const struct summary *summary, size_t index,
                                    struct findings *out)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (info->state_error[0] == '\0' && info_or_zero(info->state_write_ms) >= STATE_WRITE_SLOW_MS) {
        findings_add_node(
            out, summary, index,
            "takes %.1f s for a write to its state directory, and a failover may wait "
            "for two",
            (double)info->state_write_ms / 1000);
    }
}

static void has_failed_flash(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (info_is_above(info->flash_failed, 0) && !info_has_given_flash_up(info)) {
        findings_add_node(out, summary, index, "has lost values on flash, and no longer uses it");
    }
}

static void has_given_flash_up(const struct summary *summary, size_t index, struct findings *out)
{
    if (info_has_given_flash_up(&summary->nodes[index].info)) {
        findings_add_node(out, summary, index, "runs without its flash, which has failed twice");
    }
}

static void cannot_write_flash(const struct summary *summary, size_t index, struct findings *out)
{
    if (info_is_above(summary->nodes[index].info.flash_write_failed, 0)) {
        findings_add_node(out, summary, index, "cannot write to flash, so it evicts keys instead");
    }
}

static void is_loading(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_info *info = &summary->nodes[index].info;
    if (info->loaded_percent != INFO_UNKNOWN && info->waiting_slots == 0 &&
        info->stuck_slots == 0) {
        findings_add_node(out, summary, index, "is loading its files: %u %%",
                          (unsigned)info->loaded_percent);
    }
}

/* Some nodes learn of a save late, so the one with the newest save counts. */
static void has_old_files(const struct summary *summary, struct findings *out)
{
    for (size_t i = 0; i < summary->view->node_count && summary->slots_unserved == 0; i++) {
        const struct node_info *info = &summary->nodes[i].info;
        if (info_is_above(info->overdue_ms, OVERDUE_MS_MAX) &&
            info->persist_age_ms == summary->persist_age_ms) {
            findings_add(out, "what is on disk is older than the mode allows");
            return;
        }
    }
}

/* ---- load, clocks and versions ---- */

static void is_overloaded(const struct summary *summary, size_t index, struct findings *out)
{
    const double waited_us = SUMMARY_RATE(summary, index, waited_us);
    const double commands =
        SUMMARY_RATE(summary, index, commands) + SUMMARY_RATE(summary, index, peer_commands);
    if (waited_us > WAITING_MIN * 1e6 && waited_us > WAIT_US_MAX * commands) {
        findings_add_node(out, summary, index, "is overloaded: commands wait long");
    }
}

/* Keys expire by it. The clocks were read at any time while all were asked. */
static void has_another_time(const struct summary *summary, size_t index, struct findings *out)
{
    const uint64_t clock = summary->nodes[index].info.clock_us;
    const double off_ms = ((double)clock - (double)summary->clock_us) / 1000;
    if (clock != INFO_UNKNOWN && fabs(off_ms) > CLOCK_OFF_MS + (double)summary->asked_ms) {
        findings_add_node(out, summary, index, "has a clock %.1f s %s", fabs(off_ms) / 1000,
                          off_ms > 0 ? "ahead" : "behind");
    }
}

static void has_mixed_versions(const struct summary *summary, struct findings *out)
{
    const char *first = "";
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const char *version = summary->nodes[i].info.version;
        if (version[0] != '\0' && first[0] != '\0' && strcmp(version, first) != 0) {
            findings_add(out, "mixed versions: %s and %s", first, version);
            return;
        }
        first = first[0] == '\0' ? version : first;
    }
}

/* ---- balance ---- */

/* Only a node that is up has a due. A change under way is there to fix the balance, or upsets it
 * for a while. */
static bool has_due(const struct summary *summary, size_t index)
{
    return summary->view->nodes[index].status == NODE_UP && !summary->view->changing;
}

/* The other nodes lead the slots of one that is set aside, as they should. */
static void leads_much(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_summary *node = &summary->nodes[index];
    const double over = (double)node->primaries - node->due;
    /* One slot more or less is nothing, however small the node. */
    if (has_due(summary, index) && over > IMBALANCE_MAX * node->due && over > 1 &&
        !summary->any_is_set_aside) {
        findings_add_node(out, summary, index, "leads %u slots, but its share is %.0f",
                          node->primaries, node->due);
    }
}

static void holds_much(const struct summary *summary, size_t index, struct findings *out)
{
    const struct node_summary *node = &summary->nodes[index];
    const double bytes = (double)node->info.memory_bytes;
    const double over = bytes - node->due_bytes;
    if (has_due(summary, index) && node->info.answers && over > IMBALANCE_MAX * node->due_bytes &&
        over > BYTES_OVER_MIN) {
        findings_add_node(out, summary, index, "holds %.0f MiB of data, but its share is %.0f MiB",
                          bytes / MIB, node->due_bytes / MIB);
    }
}

#define NODE_FULL_STEP "Raise --memory, add a node, delete keys, or allow eviction"
#define TENANT_FULL_STEP "Raise its --limit with `torc-ring tenant set`, or delete some of its keys"

const struct rule fault_rules[] = {
    {"trouble", SEVERITY_WARNING, .of_node = is_in_trouble,
     .of_the_rest = "are slow, unreachable or unstable"},
    {"down", SEVERITY_WARNING, .of_node = is_down,
     .step = "Start it again with its state directory. If it is gone for good, see \"A machine "
             "never returns\" in docs/runbook.md",
     .of_the_rest = "are down"},
    {"silent", SEVERITY_WARNING, .of_node = is_silent,
     .step = "Check its process, its machine and the network", .of_the_rest = "do not answer"},
    {"runs-twice", SEVERITY_WARNING, .of_cluster = has_twins,
     .step = "Stop the process that serves nothing, and empty its state directory"},
    {"no-lease", SEVERITY_CRITICAL, .of_node = has_no_lease,
     .step = "It reaches no majority of the voters. Check its bus port and its network",
     .of_the_rest = "have no lease"},
    {"disk-fails", SEVERITY_CRITICAL, .of_node = disk_fails,
     .step = "Free disk space, or replace the disk. The node tries again by itself",
     .of_the_rest = "cannot write to their disks"},
    {"cannot-vote", SEVERITY_CRITICAL, .of_cluster = lacks_writing_voters,
     .step = "Free disk space in those directories, or repair the disks. The cluster then goes on "
             "by itself"},
    {"state-directory-fails", SEVERITY_WARNING, .of_node = state_directory_fails,
     .step = "Free disk space there, or repair the disk, before another node fails or stops. The "
             "node tries again by itself",
     .of_the_rest = "cannot write to their state directories"},
    {"full", SEVERITY_CRITICAL, .of_node = is_full, .step = NODE_FULL_STEP,
     .of_the_rest = "are full"},
    {"flash-failed", SEVERITY_CRITICAL, .of_node = has_failed_flash,
     .step = "It steps down once other nodes have all its slots: bring them back, or add copies. "
             "Then replace its disk",
     .of_the_rest = "have lost values on flash"},
    {"tenant-full", SEVERITY_CRITICAL, .of_cluster = has_full_tenants, .step = TENANT_FULL_STEP},
    {"too-few-replicas", SEVERITY_CRITICAL, .of_cluster = lacks_replicas,
     .step = "Lower that option, or add nodes or copies"},
    {"out-of-memory", SEVERITY_WARNING, .of_node = refuses_for_memory,
     .step = "The error says what did not fit. Raise --memory or the tenant's limit, add a node, "
             "or allow eviction",
     .of_the_rest = "answer requests with OOM"},
    {"holds-up-slots", SEVERITY_WARNING, .of_node = holds_up_slots,
     .step = "The change goes on by itself when that node is back, replaced or forgotten",
     .of_the_rest = "hold up slots"},
    {"no-memory-for-copies", SEVERITY_WARNING, .of_cluster = shortage_explain,
     .step = "It may not evict enough keys. Add a node, raise --memory or delete keys"},
    {"bad-disk", SEVERITY_WARNING, .of_node = has_bad_disk,
     .step = "Check its disk, and what else uses that disk",
     .of_the_rest = "have trouble with their disks"},
    {"state-directory-slow", SEVERITY_WARNING, .of_node = state_directory_is_slow,
     .step = "Check that disk, what else uses it, and the limits of its volume",
     .of_the_rest = "have slow state directories"},
    {"flash-write-failed", SEVERITY_WARNING, .of_node = cannot_write_flash,
     .step = "Its log has the error. Free disk space or replace the disk, and restart the node",
     .of_the_rest = "cannot write to flash"},
    {"flash-given-up", SEVERITY_WARNING, .of_node = has_given_flash_up,
     .step = "Replace its disk, and restart the node", .of_the_rest = "run without their flash"},
    {"loading", SEVERITY_WARNING, .of_node = is_loading, .step = "It comes up by itself",
     .of_the_rest = "are loading their files"},
    {"too-few-copies", SEVERITY_WARNING, .of_cluster = lacks_copies,
     .step = "Stop no other node until they have all their copies"},
    {"rebuild-soon", SEVERITY_WARNING, .of_cluster = rebuild_explain_early,
     .step = "The node gets its slots back when it returns"},
    {"rebuild-late", SEVERITY_WARNING, .of_cluster = rebuild_explain_late,
     .step = ABSENT_NODE_STEP},
    {"rebuild-blocked", SEVERITY_WARNING, .of_cluster = rebuild_explain_blocked,
     .step = ABSENT_NODE_STEP},
    {"old-files", SEVERITY_WARNING, .of_cluster = has_old_files,
     .step = "A power cut would lose the writes since then. Check the disks of all nodes"},
    {"other-zone", SEVERITY_WARNING, .of_node = is_in_other_zone,
     .step = "Drain it and add it again, one node at a time",
     .of_the_rest = "are not in the zone of their --zone"},
    {"overloaded", SEVERITY_WARNING, .of_node = is_overloaded,
     .step = "Look for the busiest node, hot keys and slow commands, or add a node",
     .of_the_rest = "are overloaded"},
    {"clock", SEVERITY_WARNING, .of_node = has_another_time,
     .step = "Keys expire by that clock. Check NTP on its machine",
     .of_the_rest = "have a clock that is wrong"},
    {"mixed-versions", SEVERITY_WARNING, .of_cluster = has_mixed_versions,
     .step = "Upgrade the nodes that run the older release: new features wait for them"},
    {"leads-much", SEVERITY_WARNING, .of_node = leads_much,
     .step = "If that lasts while all nodes are up, see `torc-ring plan rebalance --by slots`",
     .of_the_rest = "lead more slots than their share"},
    {"holds-much", SEVERITY_WARNING, .of_node = holds_much,
     .step = "Look for big keys and key groups, or see `torc-ring plan rebalance --by bytes`",
     .of_the_rest = "hold more bytes than their share"},
    {"nearly-full", SEVERITY_CAUTION, .of_node = is_full, .step = NODE_FULL_STEP,
     .of_the_rest = "are nearly full"},
    {"tenant-nearly-full", SEVERITY_CAUTION, .of_cluster = has_full_tenants,
     .step = TENANT_FULL_STEP},
    {.kind = NULL}};
