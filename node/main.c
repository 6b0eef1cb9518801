/* torc-node. */
#include "node/core/node.h"
#include "node/process.h"

/* jemalloc reads this when it starts. Unused pages go back to the system after one second (the
 * default is ten), so that the resident size is close to what is in use. A background thread
 * returns them, because madvise on a large area takes longer than a command may wait. Figures:
 * docs/benchmarks.md. */
extern const char *malloc_conf;
const char *malloc_conf = "background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0";

int main(int argc, char **argv)
{
    static struct node node;
    return process_run(&node, argc, argv);
}
