#include "node/store/compression/expansions.h"

struct expansions *expansions_of_thread(void)
{
    static _Thread_local struct expansions expansions;
    return &expansions;
}
