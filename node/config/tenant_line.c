#include "node/config/tenant_line.h"

#include "node/config/config_options.h"

#include <stdio.h>

bool tenant_line_read(struct tenant_line *out, struct bytes text, char why[TENANTS_WHY_SIZE])
{
    const struct bytes name = config_next_word(&text);
    struct typed_prefixes *typed = &out->typed;
    *typed = (struct typed_prefixes){.words = out->words, .of_tenant = true, .in_config = true};
    for (struct bytes word = config_next_word(&text); word.size > 0 && *word.data != '#';
         word = config_next_word(&text)) {
        if (typed->count % 2 == 0 && bytes_equal(word, BYTES_LITERAL(ESCAPED_OPTION))) {
            typed->escaped = true;
            continue;
        }
        if (typed->count == TENANT_WORDS_MAX || *word.data == '"' || *word.data == '\'') {
            snprintf(why, TENANTS_WHY_SIZE, "write it without quotes, with up to %d prefixes",
                     TENANT_PREFIXES_MAX);
            return false;
        }
        out->words[typed->count++] = word;
    }
    typed_prefixes_read(&out->read, typed);
    return tenant_read(&out->tenant, name, out->read.words, typed->count, why);
}
