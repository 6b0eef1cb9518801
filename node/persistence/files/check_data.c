#include "node/persistence/files/check_data.h"

#include "base/error.h"
#include "node/persistence/files/folder.h"
#include "node/persistence/files/slot_text.h"
#include "replication/disk/disk_index.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define SAYS "torc-node: " CHECK_DATA_OPTION ": "

struct check {
    char folder[CONFIG_PATH_SIZE_MAX + 1];
    char state_dir[CONFIG_PATH_SIZE_MAX + 1]; /* "" = not known */
    struct manifest manifest;
    bool has_manifest;
    struct folder_source files;
    struct disk_index *index;
    struct segment_header owner; /* of the first file that can be read; zeroed = none */
    bool is_damaged, is_foreign, is_later;
    struct slot_set held, lost;
    struct disk_target targets[SLOT_COUNT];
    uint64_t keys, writes;
};

/* ---- which files ---- */

/* Takes "NAME VALUE" or "NAME=VALUE" off the arguments. */
static bool take_path(char ***arguments, const char *name, char path[CONFIG_PATH_SIZE_MAX + 1])
{
    const char *word = (*arguments)[0];
    const size_t size = strlen(name);
    if (word == NULL || strncmp(word, name, size) != 0 ||
        (word[size] != '\0' && word[size] != '=')) {
        return false;
    }
    const bool is_joined = word[size] == '=';
    const char *value = is_joined ? word + size + 1 : (*arguments)[1];
    if (value == NULL || value[0] == '\0' ||
        strlen(value) > CONFIG_PATH_SIZE_MAX - sizeof("/data")) {
        return false;
    }
    memcpy(path, value, strlen(value) + 1);
    *arguments += is_joined ? 1 : 2;
    return true;
}

/* By default the files are in `data` of the state directory. Either of the two may be named. */
static void find_folders(struct check *check)
{
    struct manifest ignored;
    size_t size = strlen(check->folder);
    while (size > 1 && check->folder[size - 1] == '/') {
        check->folder[--size] = '\0';
    }
    const char *slash = strrchr(check->folder, '/');
    uint32_t first = 1;
    uint32_t last = 0;
    if (check->state_dir[0] != '\0') {
        return;
    }
    if (manifest_read(check->folder, &ignored) != TORC_ENOTFOUND) {
        memcpy(check->state_dir, check->folder, size + 1);
        if (folder_list(check->folder, &first, &last) == TORC_OK && first > last) {
            memcpy(check->folder + size, "/data", sizeof("/data"));
        }
    } else if (strcmp(slash == NULL ? check->folder : slash + 1, "data") == 0) {
        snprintf(check->state_dir, sizeof(check->state_dir), "%.*s.", (int)(size - strlen("data")),
                 check->folder);
    }
}

/* Finds the files as a node does at its start. False after saying why there is nothing to check. */
static bool find_segments(struct check *check)
{
    struct manifest *manifest = &check->manifest;
    uint32_t first;
    uint32_t last;
    if (folder_list(check->folder, &first, &last) != TORC_OK) {
        fprintf(stderr, SAYS "cannot read %s: %s\n", check->folder, strerror(errno));
        return false;
    }
    const int listed =
        check->state_dir[0] == '\0' ? TORC_ENOTFOUND : manifest_read(check->state_dir, manifest);
    check->has_manifest = listed == TORC_OK;
    if (listed != TORC_OK && listed != TORC_ENOTFOUND) {
        printf("%s/manifest %s. Remove it: the node then takes the files as after a crash.\n",
               check->state_dir, segment_error_text(listed));
        check->is_damaged = true;
    }
    if (!check->has_manifest) {
        *manifest = (struct manifest){.first = first, .last = last};
    } else if (last > manifest->last && segment_size(check->folder, last) > SEGMENT_BATCHES_AT) {
        *manifest = (struct manifest){.first = manifest->first, .last = last};
    }
    if (manifest->first > manifest->last) {
        fprintf(stderr, SAYS "%s has no data files\n", check->folder);
        return false;
    }
    if (manifest->last - manifest->first > FOLDER_SEGMENTS_MAX) {
        fprintf(stderr, SAYS "the files in %s do not belong together\n", check->folder);
        return false;
    }
    return true;
}

/* ---- each file ---- */

static const struct disk_damage *find_damage(const struct check *check, uint32_t segment)
{
    size_t count;
    const struct disk_damage *damages = disk_index_damages(check->index, &count);
    for (size_t i = 0; i < count; i++) {
        if (disk_place_segment(damages[i].place) == segment) {
            return &damages[i];
        }
    }
    return NULL;
}

static void report_file(struct check *check, uint32_t segment)
{
    char path[SEGMENT_PATH_SIZE];
    char id[NODE_ID_TEXT_SIZE];
    struct segment_reader reader = {0};
    const bool opens = segment_reader_open(&reader, &check->files.source, segment) == TORC_OK;
    const struct disk_damage *damage = find_damage(check, segment);
    segment_reader_deinit(&reader);
    segment_path(check->folder, segment, path);
    check->owner = opens && check->owner.number == 0 ? reader.header : check->owner;
    if (opens && !node_id_equal(&reader.header.node_id, &check->owner.node_id)) {
        node_id_format(&reader.header.node_id, id);
        printf("%s belongs to another node, %s\n", path, id);
        check->is_foreign = true;
    } else if (damage == NULL) {
        printf("%s is sound: %" PRIu64 " bytes\n", path, reader.size);
    } else {
        printf("%s %s", path, segment_error_text(damage->error));
        printf(damage->error == TORC_ECORRUPT ? ", from byte %" PRIu64 " on\n" : "\n",
               disk_place_offset(damage->place));
        check->is_later = check->is_later || damage->error == TORC_EVERSION;
        check->is_damaged = true;
    }
}

/* ---- what they hold ---- */

static void count_op(void *context, const struct op *op)
{
    struct check *check = context;
    check->keys += op->kind == OP_REFILL_KEY ||
                   (op->kind == OP_REFILL_PIECE && (op->flags & OP_FLAG_FIRST) != 0);
    check->writes += op->kind == OP_EFFECT;
}

static int find_contents(struct check *check)
{
    const struct disk_index *index = check->index;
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
    return disk_index_visit(index, &check->files.source, check->targets, count_op, check);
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
    const struct disk_index *index = check->index;
    const char *state =
        !check->has_manifest
            ? "not known: give --state-dir. Without it a missing last file is not noticed"
        : check->manifest.whole == WHOLE_BY_STOP ? "the node stopped in order"
        : check->manifest.whole != 0 && manifest_cut(&check->manifest) == 0
            ? "the node synced every write that it acknowledged"
            : "the node did not stop in order, so the last writes may be missing";
    if (index->claim_count > 0) {
        const time_t seconds = (time_t)(index->claims[index->claim_count - 1].claim.wall_ms / 1000);
        struct tm parts;
        char text[32] = "?";
        if (gmtime_r(&seconds, &parts) != NULL) {
            strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &parts);
        }
        printf("last cut  %s UTC\n", text);
    }
    printf("end       %s\n", state);
}

static void report_contents(const struct check *check)
{
    char node[NODE_ID_TEXT_SIZE];
    char cluster[NODE_ID_TEXT_SIZE];
    node_id_format(&check->owner.node_id, node);
    node_id_format(&check->owner.cluster_id, cluster);
    if (check->owner.number != 0) {
        printf("\nnode      %s\ncluster   %s\n", node, cluster);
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
    if (check->is_foreign) {
        puts("\nThe node will not start. Move the files of the other node away.");
    } else if (check->is_later) {
        puts("\nThe node will not start. Install the version that has written these files.");
    } else if (buf_size(&check->index->damages) > 0) {
        puts("\nPut the files back if you can. Otherwise start the node: slots that it does not "
             "hold\n"
             "come from other nodes. Those that no node has wait for TORC.RECOVER ACCEPT-LOSS.");
    }
}

static enum check_outcome run(struct check *check)
{
    const struct manifest *manifest = &check->manifest;
    find_folders(check);
    if (!find_segments(check)) {
        return CHECK_IMPOSSIBLE;
    }
    int result = disk_index_create(&check->files.source, manifest->first, manifest->last,
                                   manifest->synced, &check->index);
    for (uint32_t segment = manifest->first; result == TORC_OK && segment <= manifest->last;
         segment++) {
        report_file(check, segment);
    }
    result = result == TORC_OK ? find_contents(check) : result;
    if (result != TORC_OK) {
        fprintf(stderr, SAYS "cannot read %s: %s. Is its node running?\n", check->folder,
                torc_strerror(result));
        return CHECK_IMPOSSIBLE;
    }
    if (!check->is_foreign && !check->is_later) {
        report_contents(check);
    }
    report_remedy(check);
    return check->is_damaged || check->is_foreign ? CHECK_DAMAGED : CHECK_SOUND;
}

enum check_outcome check_data_main(char **arguments)
{
    struct check *check = calloc(1, sizeof(*check));
    enum check_outcome outcome = CHECK_IMPOSSIBLE;
    if (check == NULL) {
        fputs(SAYS "out of memory\n", stderr);
        return outcome;
    }
    folder_source_init(&check->files, check->folder);
    if (take_path(&arguments, CHECK_DATA_OPTION, check->folder) &&
        (arguments[0] == NULL ||
         (take_path(&arguments, "--state-dir", check->state_dir) && arguments[0] == NULL))) {
        outcome = run(check);
    } else {
        fputs("usage: torc-node " CHECK_DATA_OPTION " DIR [--state-dir DIR]\n", stderr);
    }
    folder_source_deinit(&check->files);
    disk_index_destroy(check->index);
    free(check);
    return outcome;
}
