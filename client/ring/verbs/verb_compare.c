#include "client/ring/verbs/transfer.h"
#include "client/ring/verbs/verb.h"

enum exit_code verb_compare(struct session *session)
{
    struct transfer transfer;
    enum exit_code code = transfer_init(&transfer, session);
    bool equal = false;
    if (code == EXIT_WELL && transfer_compare(&transfer, &equal) != TORC_OK) {
        code = transfer_fail(&transfer, EXIT_UNFINISHED);
    } else if (code == EXIT_WELL && !equal) {
        code = EXIT_PROBLEM;
    }
    transfer_deinit(&transfer);
    return code;
}
