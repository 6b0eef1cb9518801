#include "client/import/backup.h"

#include "client/import/load.h"

#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

static const char *without_folder(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

bool backup_names_part(const char *path)
{
    const char *name = without_folder(path);
    return strstr(name, ".incr.aof") != NULL || strstr(name, ".base.aof") != NULL ||
           strstr(name, ".base.rdb") != NULL;
}

/* True if a server has appended commands in that folder since the input was written. */
static bool has_later_commands(const char *folder, const struct input *input)
{
    char pattern[2 * PATH_MAX];
    glob_t found = {0};
    bool has = false;
    (void)snprintf(pattern, sizeof(pattern), "%s/*.incr.aof", folder);
    const size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    for (size_t i = 0; i < count && !has; i++) {
        struct stat status;
        has = stat(found.gl_pathv[i], &status) == 0 && status.st_size > 0 &&
              status.st_mtim.tv_sec > input->modified.tv_sec;
    }
    globfree(&found);
    return has;
}

/* What a file of Torc says that it lacks. */
static void write_gaps(const struct input *input, const struct load_facts *facts, struct buf *out)
{
    if (facts->missing_slots > 0) {
        buf_append_format(out,
                          "warning: %s lacks the keys of %" PRIu64 " of the %d slots; to get them, "
                          "import the files of other nodes with --replace, and then your last "
                          "backup without it\n",
                          input->name, facts->missing_slots, SLOT_COUNT);
    }
    if (facts->older_slots > 0) {
        buf_append_format(out,
                          "warning: in %s, %" PRIu64 " slots are older than the rest: they lack "
                          "later writes, and may have keys that were deleted\n",
                          input->name, facts->older_slots);
    }
    if (facts->missing_settings > 0) {
        buf_append_format(out,
                          "warning: %s lacks any functions, indexes and aliases, because its "
                          "export found no sound settings.state\n",
                          input->name);
    }
    if (facts->missing_groups > 0) {
        buf_append_format(
            out, "warning: %s lacks any key groups, because its export found no sound node.state\n",
            input->name);
    }
    if (facts->lost_flags > 0) {
        buf_append_format(out,
                          "warning: %" PRIu64
                          " memcached items are plain strings in the file, since "
                          "a node of Torc 0.3 did not save their flags\n",
                          facts->lost_flags);
    }
}

void backup_write_warnings(const struct input *input, const struct load_facts *facts,
                           struct buf *out)
{
    const int folder_size = (int)(without_folder(input->name) - input->name);
    char beside[PATH_MAX];
    (void)snprintf(beside, sizeof(beside), "%.*sappendonlydir", folder_size, input->name);
    if (!input->listed && (facts->is_aof_base || backup_names_part(input->name))) {
        buf_append_format(out,
                          "warning: %s is only one part of an append-only backup; to get all keys, "
                          "import the folder that has the *.manifest\n",
                          input->name);
    } else if (!input->listed && has_later_commands(beside, input)) {
        buf_append_format(out, "warning: %s has later writes than %s; import that folder instead\n",
                          beside, input->name);
    }
    write_gaps(input, facts, out);
    if (facts->is_shard) {
        buf_append_format(out,
                          "warning: %s is of a cluster, and has the keys of one primary; import "
                          "the files of any other primaries too, without --flush\n",
                          input->name);
    }
}
