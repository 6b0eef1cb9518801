#include "node/os/cgroup.h"

#include <check.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[] = "/tmp/torc-cgroup-XXXXXX";

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

static void begin(void)
{
    ck_assert_ptr_nonnull(mkdtemp(root));
}

static void end(void)
{
    nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* Writes a file below the root, and makes its folders. */
static void put(const char *name, const char *text)
{
    char path[512];
    snprintf(path, sizeof(path), "%s%s", root, name);
    for (char *at = strchr(path + strlen(root) + 1, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    ck_assert_msg(file != NULL, "%s", path);
    fputs(text, file);
    fclose(file);
}

#define V2_MOUNT "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 master:2 - cgroup2 cgroup2 rw\n"
#define OTHER_MOUNT "24 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"

static void expect(uint64_t memory, const char *memory_file, uint64_t cpu, const char *cpu_file)
{
    struct cgroup_limits limits;
    cgroup_limits_read(root, &limits);
    ck_assert_uint_eq(limits.memory_bytes, memory);
    ck_assert_str_eq(limits.memory_file, memory_file);
    ck_assert_uint_eq(limits.cpu_thousandths, cpu);
    ck_assert_str_eq(limits.cpu_file, cpu_file);
}

START_TEST(a_machine_without_groups_sets_no_limit)
{
    expect(0, "", 0, "");
    put("/proc/self/cgroup", "0::/\n");
    expect(0, "", 0, "");
    put("/proc/self/mountinfo", OTHER_MOUNT V2_MOUNT);
    expect(0, "", 0, "");
}
END_TEST

START_TEST(a_container_with_v2_sees_its_own_group_as_the_root)
{
    put("/proc/self/cgroup", "0::/\n");
    put("/proc/self/mountinfo", OTHER_MOUNT V2_MOUNT);
    put("/sys/fs/cgroup/memory.max", "1073741824\n");
    put("/sys/fs/cgroup/cpu.max", "150000 100000\n");
    expect(1073741824, "/sys/fs/cgroup/memory.max", 1500, "/sys/fs/cgroup/cpu.max");
    put("/sys/fs/cgroup/memory.high", "1000000000\n");
    put("/sys/fs/cgroup/cpu.max", "max 100000\n");
    expect(1000000000, "/sys/fs/cgroup/memory.high", 0, "");
    put("/sys/fs/cgroup/memory.max", "max\n");
    put("/sys/fs/cgroup/memory.high", "max\n");
    expect(0, "", 0, "");
}
END_TEST

START_TEST(the_lowest_limit_of_nested_groups_counts)
{
    put("/proc/self/cgroup", "0::/system.slice/torc.service/part\n");
    put("/proc/self/mountinfo", V2_MOUNT);
    put("/sys/fs/cgroup/system.slice/torc.service/part/memory.max", "900\n");
    put("/sys/fs/cgroup/system.slice/torc.service/part/cpu.max", "max 100000\n");
    put("/sys/fs/cgroup/system.slice/torc.service/memory.max", "max\n");
    put("/sys/fs/cgroup/system.slice/memory.max", "800\n");
    put("/sys/fs/cgroup/system.slice/cpu.max", "20000 10000\n");
    put("/sys/fs/cgroup/system.slice/other/memory.max", "1\n");
    expect(800, "/sys/fs/cgroup/system.slice/memory.max", 2000,
           "/sys/fs/cgroup/system.slice/cpu.max");
    put("/sys/fs/cgroup/system.slice/torc.service/part/memory.max", "700\n");
    put("/sys/fs/cgroup/system.slice/torc.service/part/cpu.max", "1 1000000\n");
    expect(700, "/sys/fs/cgroup/system.slice/torc.service/part/memory.max", 1,
           "/sys/fs/cgroup/system.slice/torc.service/part/cpu.max");
}
END_TEST

/* A container that was started without a namespace for groups: only its own group is mounted, and
 * its path is that outside. */
START_TEST(v1_in_a_container)
{
    put("/proc/self/cgroup", "12:cpu,cpuacct:/docker/ab\n5:memory:/docker/ab\n1:name=systemd:/x\n");
    put("/proc/self/mountinfo",
        "40 30 0:30 /docker/ab /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n"
        "41 30 0:31 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
    put("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "50000\n");
    put("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    expect(536870912, "/sys/fs/cgroup/memory/memory.limit_in_bytes", 500,
           "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
    expect(0, "", 0, "");
}
END_TEST

/* As on ECS, where the task has the limit, and its container has none. */
START_TEST(v1_tells_the_memory_limit_of_a_hidden_parent)
{
    put("/proc/self/cgroup", "5:memory:/ecs/task/ab\n");
    put("/proc/self/mountinfo",
        "41 30 0:31 /ecs/task/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/fs/cgroup/memory/memory.stat",
        "cache 4096\nhierarchical_memory_limit 536870912\nhierarchical_memsw_limit 1073741824\n");
    expect(536870912, "/sys/fs/cgroup/memory/memory.stat", 0, "");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
    expect(536870912, "/sys/fs/cgroup/memory/memory.stat", 0, "");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
    expect(536870912, "/sys/fs/cgroup/memory/memory.limit_in_bytes", 0, "");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 9223372036854771712\n");
    expect(0, "", 0, "");
}
END_TEST

START_TEST(both_versions_at_once)
{
    put("/proc/self/cgroup", "4:memory:/a b/c\n1:cpu:/\n0::/v2\n");
    put("/proc/self/mountinfo",
        "32 31 0:29 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
        "35 31 0:32 / /sys/my\\040groups/memory rw - cgroup cgroup rw,memory\n"
        "41 31 0:38 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n");
    put("/sys/my groups/memory/a b/c/memory.limit_in_bytes", "4000\n");
    put("/sys/my groups/memory/a b/memory.limit_in_bytes", "3000\n");
    put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    put("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    put("/sys/fs/cgroup/unified/v2/cpu.max", "300000 100000\n");
    expect(3000, "/sys/my groups/memory/a b/memory.limit_in_bytes", 3000,
           "/sys/fs/cgroup/unified/v2/cpu.max");
}
END_TEST

START_TEST(a_group_outside_of_the_mounted_one)
{
    put("/proc/self/cgroup", "0::/../other\n");
    put("/proc/self/mountinfo", V2_MOUNT);
    put("/sys/fs/cgroup/memory.max", "5000\n");
    put("/sys/fs/other/memory.max", "1\n");
    expect(5000, "/sys/fs/cgroup/memory.max", 0, "");
}
END_TEST

START_TEST(files_that_say_nothing_set_no_limit)
{
    put("/proc/self/cgroup", "0\n\n0::/\n");
    put("/proc/self/mountinfo", "\n30\n30 24 0:26 /\n" V2_MOUNT);
    put("/sys/fs/cgroup/memory.max", "");
    put("/sys/fs/cgroup/cpu.max", "100000\n");
    expect(0, "", 0, "");
    put("/sys/fs/cgroup/cpu.max", "100000 0\n");
    expect(0, "", 0, "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cgroup");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, begin, end);
    tcase_add_test(tests, a_machine_without_groups_sets_no_limit);
    tcase_add_test(tests, a_container_with_v2_sees_its_own_group_as_the_root);
    tcase_add_test(tests, the_lowest_limit_of_nested_groups_counts);
    tcase_add_test(tests, v1_in_a_container);
    tcase_add_test(tests, v1_tells_the_memory_limit_of_a_hidden_parent);
    tcase_add_test(tests, both_versions_at_once);
    tcase_add_test(tests, a_group_outside_of_the_mounted_one);
    tcase_add_test(tests, files_that_say_nothing_set_no_limit);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
