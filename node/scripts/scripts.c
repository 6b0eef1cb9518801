#include "node/scripts/scripts.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/core/scripts/script_state.h"
#include "node/scripts/confined_call.h"
#include "node/scripts/script_cache.h"
#include "node/scripts/script_flags.h"
#include "node/scripts/script_name.h"

#include <stdlib.h>

int scripts_create(struct node *node)
{
    struct script_state *scripts = calloc(1, sizeof(*scripts));
    if (scripts == NULL) {
        return TORC_ENOMEM;
    }
    _Static_assert(sizeof(scripts->runs) >= HELPERS_MAX * sizeof(*scripts->runs), "one a helper");
    scripts->is_confined = script_is_confined;
    scripts->read_only_form = script_read_only_form;
    scripts->command_flags = script_command_flags;
    scripts->retain = script_name_retain;
    scripts->release = script_cache_release;
    scripts->may_send_text = script_name_may_send_text;
    scripts->write_with_text = script_name_write_with_text;
    scripts->cache = script_cache_create();
    node->scripts = scripts;
    return scripts->cache == NULL ? TORC_ENOMEM : TORC_OK;
}

void scripts_destroy(struct node *node)
{
    struct script_state *scripts = node->scripts;
    if (scripts == NULL) {
        return;
    }
    script_cache_destroy(scripts->cache);
    for (unsigned i = 0; i < node->helper_count; i++) {
        script_run_deinit(&scripts->runs[i]);
    }
    free(scripts);
    node->scripts = NULL;
}
