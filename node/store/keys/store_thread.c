#include "node/store/keys/store_thread.h"

struct store_thread *store_thread(void)
{
    static _Thread_local struct store_thread thread;
    return &thread;
}
