#include "node/rescue/check_data.h"

#include "base/error.h"
#include "node/persistence/files/slot_text.h"
#include "node/rescue/command_line.h"
#include "node/rescue/stopped_node.h"
#include "ring/view/naming.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SAYS "torc-node: " CHECK_DATA_OPTION ": "

struct check {
    struct stopped_node node;
    bool is_damaged, is_foreign, is_later, is_forbidden, has_lost_state;
    struct slot_set held, lost;
    struct disk_target targets[SLOT_COUNT];
    uint64_t keys, writes;
};

/* ---- the state directory ---- */

static void report_state(struct check *check)
{
    const struct stopped_node *node = &check->node;
    const bool has_files = node->owner.number != 0;
    const struct file_trouble found = stopped_node_trouble(node->state_error, node->state_cause);
    const char *trouble =
        node->state_error == TORC_OK ? "belongs to another node than the data files" : found.text;
    if (node->state_error == TORC_OK &&
        (!has_files || node_id_equal(&node->state.id, &node->owner.node_id))) {
        printf("%s/" STATE_FILE_NAME " is sound\n", node->state_dir);
    } else if (node->state_error == TORC_EVERSION) {
        printf("%s/" STATE_FILE_NAME " %s\n", node->state_dir, trouble);
        check->is_later = check->is_damaged = true;
    } else if (node->state_error != TORC_ENOTFOUND || has_files) {
        printf("%s/" STATE_FILE_NAME " %s\n", node->state_dir, trouble);
        check->has_lost_state = check->is_damaged = true;
    }
}

static void report_state_dir(struct check *check)
{
    const struct stopped_node *node = &check->node;
    check->is_forbidden = file_is_forbidden(node->state_error, node->state_cause) ||
                          file_is_forbidden(node->settings_error, node->settings_cause) ||
                          file_is_forbidden(node->manifest_error, node->manifest_cause);
    report_state(check);
    if (node->settings_error == TORC_OK) {
        printf("%s/" SETTINGS_FILE_NAME " is sound\n", node->state_dir);
    } else if (node->settings_error != TORC_ENOTFOUND) {
        printf("%s/" SETTINGS_FILE_NAME " %s%s\n", node->state_dir,
               stopped_node_trouble(node->settings_error, node->settings_cause).text,
               node->settings_error == TORC_ECORRUPT ? ". " SETTINGS_LOST_REMEDY "." : "");
        check->is_later = check->is_later || node->settings_error == TORC_EVERSION;
        check->is_damaged = true;
    }
    if (node->manifest_error == TORC_ENOTFOUND && stopped_node_has_files(node)) {
        printf("%s/manifest is missing. The node takes the files as after a crash.\n",
               node->state_dir);
        check->is_damaged = true;
    } else if (node->manifest_error != TORC_OK && node->manifest_error != TORC_ENOTFOUND) {
        printf("%s/manifest %s. %s.\n", node->state_dir,
               file_trouble(node->manifest_error, node->manifest_cause).text,
               manifest_remedy(node->manifest_error));
        check->is_damaged = true;
    }
}

/* ---- each file ---- */

static void report_file(struct check *check, uint32_t segment)
{
    struct buf line = {0};
    const int error = stopped_node_describe_file(&check->node, segment, &line);
    printf("%.*s\n", (int)buf_size(&line), buf_head(&line));
    buf_deinit(&line);
    check->is_foreign = check->is_foreign || error == TORC_EEXIST;
    check->is_later = check->is_later || error == TORC_EVERSION;
    check->is_forbidden = check->is_forbidden || file_is_forbidden(error, check->node.files.cause);
    check->is_damaged = check->is_damaged || error != TORC_OK;
}

/* ---- what they hold ---- */

static void count_op(void *context, const struct op *op)
{
    struct check *check = context;
    check->keys +=
        op_key_count(op) + (op->kind == OP_REFILL_PIECE && (op->flags & OP_FLAG_FIRST) != 0);
    check->writes += op->kind == OP_EFFECT;
}

static int find_contents(struct check *check)
{
    const struct disk_index *index = check->node.index;
    const struct disk_target all = disk_index_all(index);
    const struct disk_target before = disk_index_before_damage(index);
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        const bool is_held = disk_index_needs(index, slot, all) != 0;
        const bool was_held =
            disk_index_needs(index, slot, before) != 0 ||
            (index->claim_count > 0 &&
             slot_set_has(&index->claims[index->claim_count - 1].claim.slots, slot));
        slot_set_put(&check->held, slot, is_held);
        slot_set_put(&check->lost, slot, was_held && !is_held);
        check->targets[slot] = is_held ? all : (struct disk_target){0};
    }
    return disk_index_visit(index, &check->node.files.source, check->targets, count_op, check);
}

static void print_slots(const char *label, const struct slot_set *slots)
{
    struct buf text = {0};
    slot_text_write(slots, &text);
    printf("%-9s %.*s\n", label, (int)buf_size(&text), buf_head(&text));
    buf_deinit(&text);
}

static void report_moment(const struct check *check)
{
    const struct disk_index *index = check->node.index;
    const char *state =
        check->node.state_dir[0] == '\0'
            ? "not known: give --state-dir. Without it a missing last file is not noticed"
        : check->node.manifest_error != TORC_OK       ? "not known without the manifest"
        : check->node.manifest.whole == WHOLE_BY_STOP ? "the node stopped in order"
        : check->node.manifest.whole != 0 && manifest_cut(&check->node.manifest) == 0
            ? "the node synced every write that it acknowledged"
            : "the node did not stop in order, so the last writes may be missing";
    if (index->claim_count > 0) {
        char text[TIME_TEXT_SIZE];
        time_text_format(index->claims[index->claim_count - 1].claim.wall_ms, text);
        printf("last cut  %s\n", text);
    }
    printf("end       %s\n", state);
}

static void report_contents(const struct check *check)
{
    if (check->node.owner.number != 0) {
        printf("\nnode      %s\ncluster   %s\n", naming_id(&check->node.owner.node_id).text,
               naming_id(&check->node.owner.cluster_id).text);
    }
    print_slots("holds", &check->held);
    printf("contents  %" PRIu64 " keys in the last checkpoint, and %" PRIu64 " writes after it\n",
           check->keys, check->writes);
    report_moment(check);
    if (check->is_damaged && slot_set_count(&check->lost) > 0) {
        print_slots("damaged", &check->lost);
    }
}

static void report_remedy(const struct check *check)
{
    if (check->is_forbidden) {
        puts("\nThis user may not read all files. Give them to the user that runs the node, and "
             "check them as that user.");
    } else if (check->is_foreign) {
        puts("\nThe node will not start. Move the files of the other node away.");
    } else if (check->is_later) {
        puts("\nThe node will not start. Install the version that has written these files.");
    } else if (check->has_lost_state) {
        printf("\nThe node will not start. " STATE_LOST_REMEDY ".\n", check->node.state_dir);
    } else if (buf_size(&check->node.index->damages) > 0) {
        puts("\nPut the files back if you can. Otherwise start the node: slots that it does not "
             "hold\n"
             "come from other nodes. Those that no node has wait for TORC.RECOVER ACCEPT-LOSS.");
    }
}

static enum check_outcome run(struct check *check)
{
    struct stopped_node *node = &check->node;
    if (!stopped_node_open(node, SAYS) || !stopped_node_scan(node, SAYS)) {
        return CHECK_IMPOSSIBLE;
    }
    if (node->state_dir[0] != '\0') {
        report_state_dir(check);
    }
    if (!stopped_node_has_files(node)) {
        fflush(stdout);
        fprintf(stderr, SAYS "%s has no data files\n", node->data_dir);
        report_remedy(check);
        return check->is_damaged ? CHECK_DAMAGED : CHECK_IMPOSSIBLE;
    }
    for (uint32_t segment = node->manifest.first; segment <= node->manifest.last; segment++) {
        report_file(check, segment);
    }
    const int result = find_contents(check);
    if (result != TORC_OK) {
        stopped_node_say_unreadable(node, SAYS, result);
        return CHECK_IMPOSSIBLE;
    }
    if (!check->is_foreign && !check->is_later && !check->is_forbidden) {
        report_contents(check);
    }
    report_remedy(check);
    return check->is_damaged ? CHECK_DAMAGED : CHECK_SOUND;
}

enum check_outcome check_data_main(char **arguments)
{
    struct check *check = calloc(1, sizeof(*check));
    enum check_outcome outcome = CHECK_IMPOSSIBLE;
    if (check == NULL) {
        fputs(SAYS "out of memory\n", stderr);
        return outcome;
    }
    const char *folder = command_line_take(&arguments, CHECK_DATA_OPTION);
    if (stopped_node_init(&check->node, folder, command_line_take(&arguments, "--state-dir")) &&
        arguments[0] == NULL) {
        outcome = run(check);
    } else {
        fputs("usage: torc-node " CHECK_DATA_OPTION " DIR [--state-dir DIR]\n", stderr);
    }
    stopped_node_deinit(&check->node);
    free(check);
    return outcome;
}
