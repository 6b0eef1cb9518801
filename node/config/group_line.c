#include "node/config/group_line.h"

#include "base/error.h"

#include <stdio.h>

bool group_line_read(struct group_line *out, struct bytes text, char why[GROUPS_WHY_SIZE])
{
    struct group_proposal *proposal = &out->proposal;
    *proposal = (struct group_proposal){.name = BYTES_LITERAL(""), .prefixes = out->read.words};
    out->typed = (struct typed_prefixes){.words = out->prefixes};
    out->line = (struct config_words){.rest = text};
    (void)config_words_next(&out->line, &proposal->name);
    struct bytes word;
    bool is_plain = true;
    while (is_plain && config_words_next(&out->line, &word)) {
        if (bytes_equal(word, BYTES_LITERAL("--keep"))) {
            proposal->keep = true;
        } else if (bytes_equal(word, BYTES_LITERAL("--rest"))) {
            proposal->rest = true;
        } else if (bytes_equal(word, BYTES_LITERAL(ESCAPED_OPTION))) {
            out->typed.escaped = true;
        } else if (word.size == 0 || *word.data == '-' ||
                   proposal->prefix_count == GROUP_PREFIXES_MAX) {
            is_plain = false;
        } else {
            out->prefixes[proposal->prefix_count++] = word;
        }
    }
    if (out->line.fault != NULL) {
        snprintf(why, GROUPS_WHY_SIZE, "%s", out->line.fault);
        return false;
    }
    if (!is_plain || group_proposal_removes(proposal)) {
        snprintf(why, GROUPS_WHY_SIZE,
                 "write group NAME PREFIX ... [--keep], with up to %d prefixes; or "
                 "group NAME --rest [--keep]",
                 GROUP_PREFIXES_MAX);
        return false;
    }
    out->typed.count = proposal->prefix_count;
    typed_prefixes_read(&out->read, &out->typed);
    const struct key_groups *groups = NULL;
    const int result = key_groups_begin(NULL, proposal, &groups, why);
    key_groups_release(groups);
    return result != TORC_EINVAL;
}
