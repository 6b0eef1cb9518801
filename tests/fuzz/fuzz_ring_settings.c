/*
 * Any bytes, as a message about the settings, as a set of them and as a change: decoded or refused,
 * never worse. What decodes encodes to the same bytes.
 */
#include "base/error.h"
#include "ring/settings/settings.h"
#include "ring/settings/settings_message.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_edits(struct bytes input, const struct settings *before)
{
    struct setting_edit *edits = NULL;
    size_t count = 0;
    if (setting_edits_decode(input, &edits, &count) != TORC_OK) {
        return;
    }
    struct buf again = {0};
    struct settings *after = NULL;
    setting_edits_encode(edits, count, &again);
    assert(bytes_equal(input, buf_bytes(&again)));
    int result = settings_change(before, before->number, 1, edits, count, &after);
    assert(result == TORC_OK || result == TORC_EINVAL || result == TORC_ETOOBIG);
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        struct bytes value;
        assert(settings_find(after, edits[i].name, &value) == !edits[i].remove);
    }
    settings_release(after);
    buf_deinit(&again);
    free(edits);
}

static void check_message(struct bytes input)
{
    struct settings_wire wire;
    struct settings *none = settings_create();
    int error = settings_wire_decode(&wire, input);
    if (error == TORC_OK) {
        struct buf again = {0};
        settings_wire_encode(&wire, &again);
        assert(bytes_equal(input, buf_bytes(&again)));
        buf_deinit(&again);
        check_edits(wire.edits, wire.content != NULL ? wire.content : none);
        settings_wire_deinit(&wire);
    } else {
        assert(error == TORC_ECORRUPT || error == TORC_EVERSION);
    }
    check_edits(input, none);
    settings_release(none);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = {(const char *)data, size};
    struct settings *settings = NULL;
    int error = settings_decode(&settings, input);
    assert(error == TORC_OK || error == TORC_ECORRUPT || error == TORC_EVERSION);
    assert(error != TORC_OK || bytes_equal(settings->encoded, input));
    settings_release(settings);
    check_message(input);
    return 0;
}
