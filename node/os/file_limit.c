#include "node/os/file_limit.h"

#include <sys/resource.h>

#define FILES_BESIDE_CLIENTS 256u /* listening sockets, the bus, the state file, libraries */
#define PEERS_EXPECTED 64u        /* a larger cluster also finds room: not all clients are there */
/* Of a thread and a peer: requests and changes, each in both directions. */
#define FILES_PER_LINK 4u

/* Only a privileged process may exceed the hard limit. */
static uint64_t raise_to(uint64_t wanted)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted) {
        return wanted;
    }
    struct rlimit raised = {wanted, limit.rlim_max > wanted ? limit.rlim_max : wanted};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0) {
        return wanted;
    }
    raised = (struct rlimit){limit.rlim_max, limit.rlim_max};
    return setrlimit(RLIMIT_NOFILE, &raised) == 0 ? limit.rlim_max : limit.rlim_cur;
}

bool file_limit_raise(uint32_t clients, unsigned threads, struct file_limit *out)
{
    uint64_t least = (uint64_t)clients + FILES_BESIDE_CLIENTS;
    uint64_t wanted = least + (uint64_t)threads * FILES_PER_LINK * PEERS_EXPECTED;
    uint64_t limit = raise_to(wanted);
    uint64_t room = limit > FILES_BESIDE_CLIENTS ? limit - FILES_BESIDE_CLIENTS : 1;
    *out = (struct file_limit){.asked = clients,
                               .clients = room < clients ? (uint32_t)room : clients,
                               .limit = limit,
                               .wanted = wanted};
    return limit >= wanted;
}

bool file_limit_leaves(int newest_fd, unsigned count)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) != 0 || (rlim_t)newest_fd + 1 + count < limit.rlim_cur;
}

void file_limit_explain(const struct file_limit *limit, struct buf *out)
{
    buf_append_format(out,
                      "the limit on open files (%llu) leaves room for %u clients, not %u and links "
                      "to %u nodes: raise it with 'ulimit -n %llu' or LimitNOFILE=",
                      (unsigned long long)limit->limit, limit->clients, limit->asked,
                      PEERS_EXPECTED, (unsigned long long)limit->wanted);
}
