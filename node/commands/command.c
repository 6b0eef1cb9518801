#include "node/commands/command.h"

#include "node/commands/key_options.h"
#include "node/commands/row_defaults.h"
#include "node/commands/stream_read_options.h"

#include "base/attributes.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdlib.h>

#define INDEX_BITS 10
#define INDEX_SIZE (1u << INDEX_BITS)
#define FOLDED_SIZE_MAX 16 /* of a name that two words hold completely */

/*
 * A name in lower case as two words. One has all of a short name, so that there is little to do for
 * GET and SET. Else they are its beginning and its end, which may overlap. With the size that is
 * the whole name, so equal words are equal names. Only a longer name needs a comparison as well.
 */
struct folded_name {
    uint64_t head;
    uint64_t tail;
    size_t size; /* 0 = none */
};

struct index_entry {
    struct folded_name name;
    const struct command *command;
};

struct command_table {
    struct command *rows; /* the commands, then the subcommands of each; NULL names between them */
    size_t row_count;
    size_t count;                           /* of commands */
    struct index_entry entries[INDEX_SIZE]; /* open addressing, linear probing */
};

static uint64_t load64(const char *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

static uint32_t load32(const char *at)
{
    uint32_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

/* Eight bytes to lower case at once: adding to the low seven bits of each carries into the eighth
 * where it is 'A' or more, and where it is more than 'Z'. */
static uint64_t lower_word(uint64_t word)
{
    const uint64_t each = UINT64_C(0x0101010101010101);
    uint64_t low = word & (each * 0x7f);
    uint64_t from_a = low + each * (0x80 - 'A');
    uint64_t after_z = low + each * (0x7f - 'Z');
    uint64_t upper = (from_a ^ after_z) & ~word & (each * 0x80);
    return word | upper >> 2;
}

/* The name must not be empty. */
static inline __attribute__((always_inline)) struct folded_name fold_name(struct bytes name)
{
    struct folded_name folded = {.size = name.size};
    if (name.size > 8) {
        folded.head = load64(name.data);
        folded.tail = lower_word(load64(name.data + name.size - 8));
    } else if (name.size >= 4) {
        folded.head = (uint64_t)load32(name.data) << 32 | load32(name.data + name.size - 4);
    } else {
        const unsigned char *at = (const unsigned char *)name.data;
        folded.head = (uint64_t)at[0] << 16 | (uint64_t)at[name.size / 2] << 8 | at[name.size - 1];
    }
    folded.head = lower_word(folded.head);
    return folded;
}

static size_t index_start(const struct folded_name *name)
{
    uint64_t word = name->head ^ (name->tail << 29 | name->tail >> 35) ^ name->size;
    return (size_t)(word * UINT64_C(0x9e3779b97f4a7c15) >> (64 - INDEX_BITS)); /* Fibonacci */
}

static inline __attribute__((always_inline)) const struct command *
index_find(const struct command_table *table, struct bytes name)
{
    const struct folded_name folded = fold_name(name);
    for (size_t i = index_start(&folded);; i = (i + 1) % INDEX_SIZE) {
        const struct index_entry *entry = &table->entries[i];
        if (entry->name.size == folded.size && entry->name.head == folded.head &&
            entry->name.tail == folded.tail) {
            return entry->command;
        }
        if (entry->name.size == 0) {
            return NULL;
        }
    }
}

static void index_add(struct command_table *table, const struct command *command)
{
    struct bytes text = bytes_of(command->name);
    assert(text.size > 0);
    assert(index_find(table, text) == NULL);
    struct folded_name name = fold_name(text);
    size_t i = index_start(&name);
    while (table->entries[i].name.size != 0) {
        i = (i + 1) % INDEX_SIZE;
    }
    table->entries[i] = (struct index_entry){.name = name, .command = command};
}

/* Length of a list that ends with a NULL name; 0 for none. */
static size_t list_length(const struct command *list)
{
    size_t length = 0;
    while (list != NULL && list[length].name != NULL) {
        length++;
    }
    return length;
}

/* Appends a list with its end. Returns where it begins. */
static struct command *copy_rows(struct command_table *table, const struct command *list,
                                 const struct command *container)
{
    size_t first = table->row_count;
    table->row_count += list_length(list) + 1;
    for (size_t i = first; i < table->row_count; i++) {
        table->rows[i] = list[i - first];
        table->rows[i].number = (uint16_t)i;
        row_fill_defaults(&table->rows[i], container);
    }
    return table->rows + first;
}

#define FORM_FIRST 2u /* the least index of a key behind STREAMS */
#define FORM_PLACES 16u
#define FORM_COUNT (2 * FORM_PLACES)

/* Each place has two forms, the second of which blocks. */
static struct command *make_forms(struct command_table *table, const struct command *command)
{
    struct command *forms = table->rows + table->row_count;
    for (size_t i = 0; i < FORM_COUNT; i++) {
        forms[i] = *command;
        forms[i].first_key = (int8_t)(FORM_FIRST + i / 2);
        forms[i].last_key = -1;
        forms[i].key_step = 1;
        forms[i].route = ROUTE_SLOT;
        forms[i].flags |= i % 2 == 0 ? 0 : COMMAND_BLOCKING;
    }
    table->row_count += FORM_COUNT + 1;
    return forms;
}

static const struct command *find_form(const struct command *command, const struct bytes *argv,
                                       size_t argc)
{
    const struct stream_read_places places = stream_read_places(argv, argc);
    const size_t place = places.first_key - FORM_FIRST; /* huge if there is none */
    return place < FORM_PLACES ? &command->subcommands[2 * place + (places.timeout == 0 ? 0 : 1)]
                               : command;
}

/* These forms lie after all rows, so that they use up no numbers. */
static void make_option_forms(struct command_table *table)
{
    struct command *forms = table->rows + table->row_count;
    for (struct command *command = table->rows; command->name != NULL; command++) {
        if ((command->flags & COMMAND_KEY_OPTIONS) != 0) {
            const size_t count = key_options_form_count(command);
            for (size_t i = 0; i < count; i++) {
                forms[i] = key_options_form(command, i);
            }
            command->subcommands = forms;
            forms += count + 1;
        }
    }
}

/* A node's part of a command has the number of the command: SCAN is TORC.SCAN at each node. */
static void number_parts(struct command_table *table)
{
    const size_t prefix = strlen("torc.");
    for (size_t i = 0; i < table->count; i++) {
        struct command *part = &table->rows[i];
        const struct command *whole = (part->flags & COMMAND_NODE_PART) != 0
                                          ? command_find(table, bytes_of(part->name + prefix))
                                          : NULL;
        part->number = whole == NULL ? part->number : whole->number;
    }
}

struct command_table *command_table_create(const struct command *const *families)
{
    struct command_table *table = calloc(1, sizeof(*table));
    size_t count = 0;
    size_t rows = 1;
    size_t option_forms = 0;
    for (size_t i = 0; families[i] != NULL; i++) {
        for (const struct command *row = families[i]; row->name != NULL; row++) {
            bool has_forms = (row->flags & COMMAND_KEY_STREAMS) != 0;
            count++;
            option_forms +=
                (row->flags & COMMAND_KEY_OPTIONS) != 0 ? key_options_form_count(row) + 1 : 0;
            rows += 1 + (has_forms                  ? FORM_COUNT + 1
                         : row->subcommands != NULL ? list_length(row->subcommands) + 1
                                                    : 0);
        }
    }
    assert(rows <= COMMANDS_MAX);
    struct command *copy = table == NULL ? NULL : calloc(rows + option_forms, sizeof(*copy));
    if (copy == NULL) {
        free(table);
        return NULL;
    }
    table->rows = copy;
    for (size_t i = 0; families[i] != NULL; i++) {
        copy_rows(table, families[i], NULL);
        table->row_count--; /* the families form one list, with one end */
    }
    table->row_count++;
    for (; table->count < count; table->count++) {
        struct command *command = &table->rows[table->count];
        assert(table->count < INDEX_SIZE / 2);
        if (command->subcommands != NULL) {
            command->subcommands = copy_rows(table, command->subcommands, command);
        } else if ((command->flags & COMMAND_KEY_STREAMS) != 0) {
            command->subcommands = make_forms(table, command);
        }
        index_add(table, command);
    }
    number_parts(table);
    make_option_forms(table);
    for (size_t i = 0; i < rows + option_forms; i++) {
        copy[i].rank = copy[i].name == NULL ? RANK_FENCE : (uint8_t)row_rank(&copy[i]);
    }
    return table;
}

void command_table_destroy(struct command_table *table)
{
    if (table != NULL) {
        free(table->rows);
        free(table);
    }
}

const struct command *command_of_number(const struct command_table *table, size_t number)
{
    return number < table->row_count && table->rows[number].name != NULL ? &table->rows[number]
                                                                         : NULL;
}

size_t command_table_count(const struct command_table *table)
{
    return table->count;
}

const struct command *command_table_at(const struct command_table *table, size_t index)
{
    assert(index < table->count);
    return &table->rows[index];
}

static __attribute__((noinline)) const struct command *
find_long_name(const struct command_table *table, struct bytes name)
{
    const struct command *command = name.size == 0 ? NULL : index_find(table, name);
    return command != NULL && bytes_equal_nocase(name, command->name) ? command : NULL;
}

const struct command *command_find(const struct command_table *table, struct bytes name)
{
    if (TORC_UNLIKELY(name.size == 0 || name.size > FOLDED_SIZE_MAX)) {
        return find_long_name(table, name);
    }
    return index_find(table, name);
}

const struct command *command_resolve(const struct command *command, const struct bytes *argv,
                                      size_t argc)
{
    if (TORC_LIKELY(command->subcommands == NULL)) {
        return command;
    }
    if ((command->flags & COMMAND_KEY_STREAMS) != 0) {
        return find_form(command, argv, argc);
    }
    if ((command->flags & COMMAND_KEY_OPTIONS) != 0) {
        return &command->subcommands[key_options_form_index(command, argv, argc)];
    }
    if (argc < 2) {
        return command->handler != NULL ? command : NULL;
    }
    size_t prefix = strlen(command->name) + 1; /* "client|" */
    for (const struct command *sub = command->subcommands; sub->name != NULL; sub++) {
        if (bytes_equal_nocase(argv[1], sub->name + prefix)) {
            return sub;
        }
    }
    return NULL;
}

const struct command *command_find_public(const struct command_table *table, struct bytes name)
{
    const char *bar = name.size == 0 ? NULL : memchr(name.data, '|', name.size);
    struct bytes first = name;
    if (bar != NULL) {
        first.size = (size_t)(bar - name.data);
    }
    const struct command *command = command_find(table, first);
    if (command != NULL && bar != NULL) {
        const struct bytes argv[2] = {first, {bar + 1, name.size - first.size - 1}};
        command = command_subcommand_count(command) == 0 ? NULL : command_resolve(command, argv, 2);
    }
    return command == NULL || (command->flags & COMMAND_INTERNAL) != 0 ? NULL : command;
}

/* Of a command that says itself how many keys it has: `first` is the first that is counted. */
static size_t counted_keys_end(size_t first, size_t step, const struct bytes *argv, size_t argc,
                               bool may_be_none)
{
    int64_t count;
    if (first >= argc || (may_be_none && bytes_equal(argv[first - 1], bytes_of("0")))) {
        return 0;
    }
    bool possible = parse_int64(argv[first - 1], &count) && count > 0 &&
                    (uint64_t)count <= (argc - first) / step;
    return first + (possible ? ((size_t)count - 1) * step : 0) + 1;
}

size_t command_keys_end(const struct command *command, const struct bytes *argv, size_t argc)
{
    if (command->first_key == 0) {
        return 0;
    }
    size_t first = (size_t)command->first_key;
    if ((command->flags & COMMAND_KEY_COUNT) != 0) {
        bool target = (command->flags & COMMAND_KEY_TARGET) != 0;
        return counted_keys_end(target ? first + 2 : first, (size_t)command->key_step, argv, argc,
                                (command->flags & COMMAND_MAY_LACK_KEYS) != 0);
    }
    if ((command->flags & COMMAND_KEY_STREAMS) != 0) {
        const size_t words = argc > first ? argc - first : 0; /* an odd number is refused later */
        return words == 0 ? 0 : first + (words % 2 == 0 ? words / 2 : 1);
    }
    size_t back = command->last_key < 0 ? (size_t)-command->last_key : 0;
    size_t last = back != 0 ? (argc > back ? argc - back : 0) : (size_t)command->last_key;
    if (last >= argc) {
        last = argc - 1;
    }
    if (last < first) {
        return 0;
    }
    size_t step = (size_t)command->key_step;
    return step == 1 || last == first ? last + 1 : first + (last - first) / step * step + 1;
}

size_t command_subcommand_count(const struct command *command)
{
    return (command->flags & COMMAND_HAS_FORMS) != 0 ? 0 : list_length(command->subcommands);
}
