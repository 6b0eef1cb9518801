/* The lines `tenant` and `group` of a config file. A word that is quoted for a shell reads back as
 * itself. */
#include "base/text.h"
#include "node/config/group_line.h"
#include "node/config/tenant_line.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_back(const char *text)
{
    struct buf quoted = {0};
    text_append_shell_word(&quoted, text);
    struct config_words words = {.rest = buf_bytes(&quoted)};
    struct bytes word;
    if (config_words_next(&words, &word)) {
        assert(bytes_equal(word, bytes_of(text)));
    } else {
        assert(buf_size(&quoted) > CONFIG_WORDS_SIZE_MAX);
    }
    buf_deinit(&quoted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {(const char *)data, size};
    struct tenant_line tenant;
    char tenant_why[TENANTS_WHY_SIZE];
    (void)tenant_line_read(&tenant, text, tenant_why);
    struct group_line group;
    char group_why[GROUPS_WHY_SIZE];
    (void)group_line_read(&group, text, group_why);
    if (size > 0) {
        char *string = strndup(text.data, size);
        assert(string != NULL);
        read_back(string);
        free(string);
    }
    return 0;
}
