#include "client/ring/verbs/prefix_warning.h"

#include "base/text.h"
#include "client/secure/url.h"

#include <stdio.h>

void prefix_warning_print(const struct ring_options *options, const struct typed_prefixes *typed)
{
    const bool has_login = url_without_login(options->seeds) != options->seeds;
    struct buf command = {0};
    struct buf warning = {0};
    buf_append_text(&command, "torc-ring");
    if (!options->seeds_from_environment) {
        buf_append_text(&command, " -s ");
        text_append_shell_word(&command, has_login ? "URL" : options->seeds);
    }
    buf_append_text(&command, typed->of_tenant ? " tenant set " : " group add ");
    text_append_shell_word(&command, typed->of_tenant ? options->tenant.name : options->group.name);
    buf_append_text(&command, options->group.keep ? " --keep" : "");
    buf_append_text(&command, options->group.rest ? " --rest" : "");
    buf_append(&command, "", 1);
    if (!command.failed && typed_prefixes_warn(&warning, typed, buf_head(&command)) &&
        !warning.failed) {
        (void)fprintf(stderr, "torc-ring: warning: %.*s\n", (int)buf_size(&warning),
                      buf_head(&warning));
    }
    buf_deinit(&warning);
    buf_deinit(&command);
}
