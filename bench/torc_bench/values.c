#include "bench/torc_bench/values.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/whole_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int values_index(struct values *values)
{
    struct reader reader;
    reader_init(&reader, buf_bytes(&values->file));
    size_t total = 0;
    while (!reader.failed && reader_left(&reader) > 0) {
        const struct bytes value = read_bytes32(&reader, REQUEST_BULK_SIZE_MAX);
        buf_append(&values->list, &value, sizeof(value));
        total += value.size;
        values->count++;
    }
    if (reader.failed || values->count == 0) {
        return TORC_EINVAL;
    }
    values->average_size = total / values->count;
    return values->list.failed ? TORC_ENOMEM : TORC_OK;
}

int values_load(struct values *values, const char *path, char error[VALUES_ERROR_SIZE])
{
    *values = (struct values){0};
    int result = whole_file_read(path, SIZE_MAX, &values->file);
    const char *reason = strerror(errno);
    if (result == TORC_OK) {
        result = values_index(values);
        reason = "each value must follow its size, in 4 bytes, little-endian";
    }
    if (result != TORC_OK) {
        (void)snprintf(error, VALUES_ERROR_SIZE, "--values: cannot use '%s': %s", path,
                       result == TORC_ENOMEM ? torc_strerror(result) : reason);
        values_deinit(values);
    }
    return result;
}

void values_deinit(struct values *values)
{
    buf_deinit(&values->file);
    buf_deinit(&values->list);
    *values = (struct values){0};
}
