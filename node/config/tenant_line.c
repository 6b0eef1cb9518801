#include "node/config/tenant_line.h"

#include <stdio.h>

bool tenant_line_read(struct tenant_line *out, struct bytes text, char why[TENANTS_WHY_SIZE])
{
    struct config_words *line = &out->line;
    struct typed_prefixes *typed = &out->typed;
    *line = (struct config_words){.rest = text};
    *typed = (struct typed_prefixes){.words = out->words, .of_tenant = true};
    struct bytes name = BYTES_LITERAL("");
    struct bytes word;
    (void)config_words_next(line, &name);
    while (config_words_next_option(line, &word)) {
        if (bytes_equal(word, BYTES_LITERAL(ESCAPED_OPTION)) && !line->has_joined_value) {
            typed->escaped = true;
            continue;
        }
        if (typed->count + 2 > TENANT_WORDS_MAX) {
            snprintf(why, TENANTS_WHY_SIZE, "a tenant has up to %d prefixes", TENANT_PREFIXES_MAX);
            return false;
        }
        out->words[typed->count++] = word;
        if (!config_words_next(line, &word)) {
            break;
        }
        out->words[typed->count++] = word;
    }
    if (line->fault != NULL) {
        snprintf(why, TENANTS_WHY_SIZE, "%s", line->fault);
        return false;
    }
    typed_prefixes_read(&out->read, typed);
    return tenant_read(&out->tenant, name, out->read.words, typed->count, why);
}
