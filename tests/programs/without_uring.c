/*
 * without-uring setup|enter PROGRAM [ARGUMENT...]: runs a program to which the kernel refuses
 * io_uring_setup, as in many containers, or only io_uring_enter.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc < 3) {
        (void)fputs("usage: without-uring setup|enter PROGRAM [ARGUMENT...]\n", stderr);
        return 2;
    }
    const unsigned refused =
        strcmp(argv[1], "setup") == 0 ? SYS_io_uring_setup : SYS_io_uring_enter;
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, refused, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof(steps) / sizeof(steps[0]), steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0) {
        execv(argv[2], argv + 2);
    }
    perror("without-uring");
    return 2;
}
