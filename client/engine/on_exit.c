#include "client/engine/on_exit.h"

#include <stddef.h>
#include <unwind.h>

static _Unwind_Reason_Code stop_at_once(struct _Unwind_Context *frame, void *context)
{
    (void)frame;
    (void)context;
    return _URC_END_OF_STACK;
}

/* With -static-libgcc, a process has two copies of the unwinder. One may begin to unwind, while
 * the other one calls the functions of ON_EXIT. A copy fills its table of registers only when it
 * walks a stack itself, and aborts if that table is empty. So let the library's copy walk once. */
__attribute__((constructor)) static void initialize_unwinder(void)
{
    (void)_Unwind_Backtrace(stop_at_once, NULL);
}
