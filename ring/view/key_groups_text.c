/* The steps and failures of key_groups.h, in words. */
#include "ring/view/key_groups.h"

const char *key_groups_step_name(enum key_groups_step step)
{
    static const char *const names[] = {"steady", "measure", "drain", "copy", "switch", "clean"};
    return names[step];
}

const char *key_groups_failure_text(enum key_groups_failure failure)
{
    static const char *const texts[] = {
        [GROUPS_NO_FAILURE] = "another change has come between",
        [GROUPS_NO_OWNER] = "a slot had no owner that was up",
        [GROUPS_NO_MEMORY] = "a node had no memory for the keys",
        [GROUPS_NO_DRAIN] = "requests that were under way did not end in time",
        [GROUPS_NO_COPY] = "the keys of a slot could not be copied",
        [GROUPS_NO_ROOM] = "the keys would not fit the memory of a node that would get them",
        [GROUPS_NO_DISK] = "the keys cannot be saved, because disks fail or are too slow",
        [GROUPS_NO_REPLICAS] = "slots have fewer replicas than min-replicas-to-write",
        [GROUPS_PAUSED] = "CLIENT PAUSE holds the writes of a node"};
    return texts[failure];
}
