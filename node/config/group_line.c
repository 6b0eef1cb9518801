#include "node/config/group_line.h"

#include "base/error.h"
#include "ring/feature_level.h"

#include <stdio.h>

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

/* Empty at the end of the text, and at a comment. */
static struct bytes next_word(struct bytes *text)
{
    size_t from = 0;
    while (from < text->size && is_blank(text->data[from])) {
        from++;
    }
    size_t end = from;
    while (end < text->size && !is_blank(text->data[end]) && text->data[from] != '#') {
        end++;
    }
    const struct bytes word = {text->data + from, end - from};
    *text = (struct bytes){text->data + end, text->size - end};
    return word;
}

bool group_line_read(struct group_line *out, struct bytes text, char why[GROUPS_WHY_SIZE])
{
    struct group_proposal *proposal = &out->proposal;
    *proposal = (struct group_proposal){.name = next_word(&text), .prefixes = out->read.words};
    out->typed = (struct typed_prefixes){.words = out->prefixes, .in_config = true};
    bool is_plain = true;
    for (struct bytes word = next_word(&text); word.size > 0 && is_plain; word = next_word(&text)) {
        if (bytes_equal(word, BYTES_LITERAL("--keep"))) {
            proposal->keep = true;
        } else if (bytes_equal(word, BYTES_LITERAL("--rest"))) {
            proposal->rest = true;
        } else if (bytes_equal(word, BYTES_LITERAL(ESCAPED_OPTION))) {
            out->typed.escaped = true;
        } else if (*word.data == '-' || *word.data == '"' || *word.data == '\'' ||
                   proposal->prefix_count == GROUP_PREFIXES_MAX) {
            is_plain = false;
        } else {
            out->prefixes[proposal->prefix_count++] = word;
        }
    }
    if (!is_plain || group_proposal_removes(proposal)) {
        snprintf(why, GROUPS_WHY_SIZE,
                 "write group NAME PREFIX ... [--keep], without quotes, with up to %d prefixes; or "
                 "group NAME --rest [--keep]",
                 GROUP_PREFIXES_MAX);
        return false;
    }
    out->typed.count = proposal->prefix_count;
    typed_prefixes_read(&out->read, &out->typed);
    const struct key_groups *groups = NULL;
    const int result = key_groups_begin(NULL, proposal, FEATURE_LEVEL, &groups, why);
    key_groups_release(groups);
    return result != TORC_EINVAL;
}
