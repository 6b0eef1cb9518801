/*
 * The limits that the kernel's control groups put on this process, as containers and systemd set
 * them: memory and processor time. Reads cgroup v1, v2, and machines that use both. What is missing
 * or unreadable sets no limit. The format of the files: proc_pid_mountinfo(5), cgroups(7), and
 * Documentation/admin-guide/cgroup-v2.rst of Linux.
 */
#ifndef TORC_NODE_OS_CGROUP_H
#define TORC_NODE_OS_CGROUP_H

#include <stdint.h>

#define CGROUP_PATH_SIZE 512

struct cgroup_limits {
    uint64_t memory_bytes;              /* 0 = no limit */
    uint64_t cpu_thousandths;           /* of one core: 1500 = one and a half; 0 = no limit */
    char memory_file[CGROUP_PATH_SIZE]; /* the file with the lowest limit; "" without one */
    char cpu_file[CGROUP_PATH_SIZE];
};

/* The lowest limits of the process's group and all groups around it that are visible. Only v1 also
 * tells the memory limit of hidden groups. `root` is a folder that holds proc/ and the mounted
 * groups; "" for the machine itself. */
void cgroup_limits_read(const char *root, struct cgroup_limits *out);

#endif
