/*
 * Arbitrary bytes as an RDB file, as commands and as a manifest. A record that is read from all of
 * the input must be the same when the input arrives in pieces, as long as the reader asks for.
 */
#include "base/error.h"
#include "rdb/aof.h"
#include "rdb/rdb_file.h"
#include "rdb/rdb_foreign.h"
#include "rdb/rdb_property.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* On the heap, so that a sanitizer sees a read behind it. */
static char *copy_of(struct bytes input, size_t size)
{
    char *copy = malloc(size + (size == 0));
    assert(copy != NULL);
    memcpy(copy, input.data, size);
    return copy;
}

static void check_record_in_pieces(struct rdb_file *file, struct bytes input,
                                   const struct rdb_record *whole)
{
    int result = TORC_EAGAIN;
    for (size_t size = 0; result == TORC_EAGAIN;) {
        struct rdb_record record;
        char *piece = copy_of(input, size);
        result = rdb_file_next(file, (struct bytes){piece, size}, &record);
        assert(record.size <= whole->size);
        if (result == TORC_EAGAIN) {
            assert(record.size > size);
            size = (size_t)record.size;
        } else {
            assert(result == TORC_OK);
            assert(record.size == whole->size);
            assert(bytes_equal(record.name, whole->name));
            assert(bytes_equal(record.value, whole->value));
        }
        free(piece);
    }
}

/* The import relies on it that an index which was read once can be read again. */
static void read_definition(const struct rdb_record *property)
{
    struct rdb_definition definition;
    if (rdb_read_definition(property->name, property->value, &definition) == TORC_OK &&
        definition.kind == RDB_DEFINITION_INDEX) {
        struct reader arguments = rdb_index_arguments(&definition);
        struct buf argv = {0};
        while (reader_left(&arguments) > 0) {
            (void)rdb_index_next_group(&arguments, &argv);
        }
        assert(!arguments.failed);
        assert(buf_size(&argv) >= 2 * sizeof(struct bytes));
        buf_deinit(&argv);
    }
}

static void read_records(struct bytes input)
{
    struct rdb_file file = {0};
    struct rdb_file again = {0};
    struct rdb_record record;
    while (rdb_file_next(&file, input, &record) == TORC_OK) {
        assert(record.size > 0);
        assert(record.size <= input.size);
        check_record_in_pieces(&again, input, &record);
        assert(again.crc == file.crc);
        char reason[RDB_FOREIGN_SIZE];
        if (record.foreign) {
            rdb_name_foreign_value(record.type, file.version, record.value, reason);
        } else if (record.kind == RDB_RECORD_PROPERTY) {
            read_definition(&record);
        } else if (record.kind == RDB_RECORD_MODULE_DATA) {
            struct buf scratch = {0};
            (void)rdb_name_module_data(record.value, reason, &record.name, &scratch);
            buf_deinit(&scratch);
        }
        input = (struct bytes){input.data + record.size, input.size - (size_t)record.size};
    }
    rdb_file_deinit(&again);
    rdb_file_deinit(&file);
}

static void read_commands(struct bytes input)
{
    struct aof_command command = {0};
    while (aof_next_command(input, &command) == TORC_OK) {
        const size_t whole = (size_t)command.size;
        assert(whole > 0);
        assert(whole <= input.size);
        for (size_t size = 0; size < whole; size = (size_t)command.size) {
            char *piece = copy_of(input, size);
            const int result = aof_next_command((struct bytes){piece, size}, &command);
            assert(result == TORC_EAGAIN);
            assert(command.size > size);
            assert(command.size <= whole);
            free(piece);
        }
        input = (struct bytes){input.data + whole, input.size - whole};
    }
    aof_command_deinit(&command);
}

static void read_manifest(struct bytes input)
{
    struct buf names = {0};
    size_t line;
    if (aof_read_manifest(input, &names, &line) == TORC_OK && buf_size(&names) > 0) {
        assert(memchr(buf_head(&names), '/', buf_size(&names)) == NULL);
        assert(buf_tail(&names)[-1] == '\0');
    }
    buf_deinit(&names);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {size > 0 ? (const char *)data : "", size};
    read_records(input);
    read_commands(input);
    read_manifest(input);
    return 0;
}
