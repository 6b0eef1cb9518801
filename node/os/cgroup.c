#include "node/os/cgroup.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINE_SIZE 4096
#define NO_LIMIT (UINT64_C(1) << 60) /* v1 writes a number near 2^63 for "no limit" */

/* One mounted hierarchy of groups. */
struct hierarchy {
    char mount[CGROUP_PATH_SIZE]; /* where it is mounted */
    char root[CGROUP_PATH_SIZE];  /* the group that is mounted there */
};

/* The limits that a group's files state. 0 = none. */
typedef uint64_t group_limit(const char *root, const char *group, char file[CGROUP_PATH_SIZE]);

/* ---- the files of one group ---- */

/* Writes the file's path without the root into `file`. NULL if it cannot be opened. */
static FILE *open_file(const char *root, const char *group, const char *name,
                       char file[CGROUP_PATH_SIZE])
{
    char full[2 * CGROUP_PATH_SIZE];
    if (snprintf(file, CGROUP_PATH_SIZE, "%s/%s", group, name) >= CGROUP_PATH_SIZE ||
        snprintf(full, sizeof(full), "%s%s", root, file) >= (int)sizeof(full)) {
        return NULL;
    }
    return fopen(full, "re");
}

/* Reads the first line of a file. False if there is none. */
static bool read_file(const char *root, const char *group, const char *name,
                      char file[CGROUP_PATH_SIZE], char line[LINE_SIZE])
{
    FILE *lines = open_file(root, group, name, file);
    if (lines == NULL) {
        return false;
    }
    const bool found = fgets(line, LINE_SIZE, lines) != NULL;
    fclose(lines);
    return found;
}

/* "max" and other text is 0, as no group limits a process to nothing. */
static uint64_t number_in(const char *text)
{
    uint64_t number = text[0] >= '0' && text[0] <= '9' ? strtoull(text, NULL, 10) : 0;
    return number < NO_LIMIT ? number : 0;
}

/* Above memory.high the kernel slows a process down until it hardly runs. So that is a limit too.
 */
static uint64_t memory_v2(const char *root, const char *group, char file[CGROUP_PATH_SIZE])
{
    char line[LINE_SIZE];
    char other[CGROUP_PATH_SIZE];
    uint64_t most = read_file(root, group, "memory.max", file, line) ? number_in(line) : 0;
    uint64_t high = read_file(root, group, "memory.high", other, line) ? number_in(line) : 0;
    if (high != 0 && (most == 0 || high < most)) {
        memcpy(file, other, sizeof(other));
        return high;
    }
    return most;
}

/* The lowest limit of a v1 group and of all groups around it, also of those that are not mounted.
 */
static uint64_t inherited_memory_v1(const char *root, const char *group,
                                    char file[CGROUP_PATH_SIZE])
{
    static const char name[] = "hierarchical_memory_limit ";
    char line[LINE_SIZE];
    uint64_t limit = 0;
    FILE *lines = open_file(root, group, "memory.stat", file);
    if (lines == NULL) {
        return 0;
    }
    while (fgets(line, sizeof(line), lines) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            limit = number_in(line + strlen(name));
        }
    }
    fclose(lines);
    return limit;
}

static uint64_t memory_v1(const char *root, const char *group, char file[CGROUP_PATH_SIZE])
{
    char line[LINE_SIZE];
    return read_file(root, group, "memory.limit_in_bytes", file, line) ? number_in(line) : 0;
}

static uint64_t thousandths(uint64_t quota_us, uint64_t period_us)
{
    uint64_t share = period_us == 0 ? 0 : quota_us * 1000 / period_us;
    return quota_us > 0 && period_us > 0 && share == 0 ? 1 : share;
}

static uint64_t cpu_v2(const char *root, const char *group, char file[CGROUP_PATH_SIZE])
{
    char line[LINE_SIZE]; /* "QUOTA PERIOD", both in microseconds; the quota may be "max" */
    if (!read_file(root, group, "cpu.max", file, line)) {
        return 0;
    }
    const char *period = strchr(line, ' ');
    return period == NULL ? 0 : thousandths(number_in(line), number_in(period + 1));
}

static uint64_t cpu_v1(const char *root, const char *group, char file[CGROUP_PATH_SIZE])
{
    char quota[LINE_SIZE]; /* -1 = no limit */
    char period[LINE_SIZE];
    if (!read_file(root, group, "cpu.cfs_period_us", file, period) ||
        !read_file(root, group, "cpu.cfs_quota_us", file, quota)) {
        return 0;
    }
    return thousandths(number_in(quota), number_in(period));
}

/* ---- finding the groups ---- */

/* Takes the next word out of a line; "" at its end. */
static char *next_word(char **line)
{
    char *word = strsep(line, " \n");
    return word == NULL ? "" : word;
}

/* True if a list such as "cpu,cpuacct" names the controller. */
static bool lists(const char *list, const char *controller)
{
    size_t size = strlen(controller);
    for (const char *at = list; (at = strstr(at, controller)) != NULL; at += size) {
        if ((at == list || at[-1] == ',') && (at[size] == ',' || at[size] == '\0')) {
            return true;
        }
    }
    return false;
}

/* The kernel writes spaces and the like in paths as \040, in octal digits. */
static bool copy_path(char out[CGROUP_PATH_SIZE], const char *text)
{
    size_t size = 0;
    while (*text != '\0' && size + 1 < CGROUP_PATH_SIZE) {
        bool escaped = text[0] == '\\' && strspn(text + 1, "01234567") >= 3;
        out[size++] =
            escaped ? (char)((text[1] - '0') * 64 + (text[2] - '0') * 8 + text[3] - '0') : *text;
        text += escaped ? 4 : 1;
    }
    out[size] = '\0';
    return *text == '\0';
}

/* Reads a line of mountinfo. True if it mounts v2 (controller NULL), or the controller's v1. */
static bool read_mount(char *line, const char *controller, struct hierarchy *out)
{
    for (int skipped = 0; skipped < 3; skipped++) {
        (void)next_word(&line);
    }
    const char *root = next_word(&line);
    const char *mount = next_word(&line);
    while (line != NULL && strcmp(next_word(&line), "-") != 0) {
    }
    const char *type = next_word(&line);
    (void)next_word(&line);
    const char *options = next_word(&line);
    bool wanted = controller == NULL ? strcmp(type, "cgroup2") == 0
                                     : strcmp(type, "cgroup") == 0 && lists(options, controller);
    return wanted && copy_path(out->root, root) && copy_path(out->mount, mount);
}

/* The process's group in v2 (controller NULL), or in the controller's v1. False if it has none. */
static bool find_group(const char *root, const char *controller, char out[CGROUP_PATH_SIZE])
{
    char path[2 * CGROUP_PATH_SIZE];
    char line[LINE_SIZE]; /* "HIERARCHY:CONTROLLERS:GROUP"; v2 has no controllers */
    bool found = false;
    snprintf(path, sizeof(path), "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    while (file != NULL && !found && fgets(line, sizeof(line), file) != NULL) {
        char *rest = line;
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        if (controllers != NULL && rest != NULL &&
            (controller == NULL ? controllers[0] == '\0' : lists(controllers, controller))) {
            rest[strcspn(rest, "\n")] = '\0';
            found = snprintf(out, CGROUP_PATH_SIZE, "%s", rest) < CGROUP_PATH_SIZE;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    return found;
}

/* Writes where the group's files are. In a container the group may be outside of what is mounted;
 * then the mounted group is the one that counts. */
static void place_group(const struct hierarchy *hierarchy, const char *group,
                        char out[2 * CGROUP_PATH_SIZE])
{
    size_t shared = strcmp(hierarchy->root, "/") == 0 ? 0 : strlen(hierarchy->root);
    bool inside = strncmp(group, hierarchy->root, shared) == 0 && group[shared] == '/' &&
                  group[shared + 1] != '\0' && strncmp(group, "/..", 3) != 0;
    snprintf(out, 2 * CGROUP_PATH_SIZE, "%s%s", hierarchy->mount, inside ? group + shared : "");
}

/* Where the path of the group around this one ends; NULL if that is not mounted. */
static char *parent_end(const struct hierarchy *hierarchy, char *path)
{
    return strlen(path) > strlen(hierarchy->mount) ? strrchr(path, '/') : NULL;
}

static void lower(uint64_t *limit, char *limit_file, uint64_t other, const char *other_file)
{
    if (other != 0 && (*limit == 0 || other < *limit)) {
        *limit = other;
        memcpy(limit_file, other_file, CGROUP_PATH_SIZE);
    }
}

/* Lowers *limit to that of the process's group and of those around it, up to the mounted one. */
static void look(const char *root, const char *controller, group_limit *read_limit, uint64_t *limit,
                 char *limit_file)
{
    char group[CGROUP_PATH_SIZE];
    char line[LINE_SIZE];
    struct hierarchy hierarchy;
    if (!find_group(root, controller, group)) {
        return;
    }
    char path[2 * CGROUP_PATH_SIZE];
    snprintf(path, sizeof(path), "%s/proc/self/mountinfo", root);
    FILE *mounts = fopen(path, "re");
    while (mounts != NULL && fgets(line, sizeof(line), mounts) != NULL) {
        if (!read_mount(line, controller, &hierarchy)) {
            continue;
        }
        place_group(&hierarchy, group, path);
        for (char *end = path + strlen(path); end != NULL; end = parent_end(&hierarchy, path)) {
            char file[CGROUP_PATH_SIZE] = "";
            *end = '\0';
            lower(limit, limit_file, read_limit(root, path, file), file);
        }
    }
    if (mounts != NULL) {
        fclose(mounts);
    }
}

void cgroup_limits_read(const char *root, struct cgroup_limits *out)
{
    *out = (struct cgroup_limits){0};
    /* A controller belongs to one of the two versions. The other one lacks its files. */
    look(root, NULL, memory_v2, &out->memory_bytes, out->memory_file);
    look(root, "memory", memory_v1, &out->memory_bytes, out->memory_file);
    look(root, "memory", inherited_memory_v1, &out->memory_bytes, out->memory_file);
    look(root, NULL, cpu_v2, &out->cpu_thousandths, out->cpu_file);
    look(root, "cpu", cpu_v1, &out->cpu_thousandths, out->cpu_file);
}
