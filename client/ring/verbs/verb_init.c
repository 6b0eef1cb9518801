#include "client/ring/verbs/verb.h"

#include "base/error.h"
#include "client/ring/render/render_setup.h"
#include "client/ring/setup/setup_write.h"

enum exit_code verb_init(const struct init_request *request)
{
    struct setup setup;
    int result = setup_init(&setup, request);
    result = result == TORC_OK ? setup_write(&setup) : result;
    enum exit_code code;
    if (result == TORC_OK) {
        struct buf text = {0};
        render_setup(&text, &setup);
        code = session_show(&text);
    } else if (result == TORC_EINVAL) {
        code = session_refuse(EXIT_USAGE, "init: %s; nothing is written", setup.failure);
    } else {
        code = session_refuse(EXIT_PROBLEM, "init: %s", setup.failure);
    }
    setup_deinit(&setup);
    return code;
}
