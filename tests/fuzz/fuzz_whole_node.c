/*
 * The input is what some clients send to a cluster of two real nodes: see tests/sim/real/inputs.h.
 * sim_real plays and checks it in another process, because it replaces the clocks, files and
 * threads that libFuzzer needs too. This program makes the inputs, and passes the coverage on.
 *
 * Its commands follow COMMAND DOCS, so a new row of the command table is fuzzed at once. The values
 * of their arguments come from node_words.txt.
 */
#include "base/buf.h"
#include "base/prng.h"
#include "node/resp/element.h"
#include "tests/sim/real/inputs.h"

#include <assert.h>
#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define COMMANDS_MAX 1024
#define RULES_MAX 1024
#define COUNTERS_MAX (1u << 19)
#define DEPTH_MAX 24 /* of rules within rules */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max) __attribute__((weak));

/* A part of the reply to COMMAND DOCS, which is nested too deeply for older versions of hiredis. */
struct element {
    char *text;
    size_t count;
    struct element *items;
};

struct command {
    const char *name, *group;
    const struct element *arguments; /* NULL = none */
};

/* libFuzzer reads this section after each input. */
__attribute__((section("__libfuzzer_extra_counters"), used)) static uint8_t counters[COUNTERS_MAX];

static struct {
    int simulator; /* a socket */
    struct element docs;
    size_t command_count, edge_count;
    struct command commands[COMMANDS_MAX];
    uint8_t reached[COUNTERS_MAX];
} fuzzer;

struct generator {
    struct prng prng;
    struct buf out;
    const struct command *command; /* being written; between commands, any of the present group */
    unsigned repeats;              /* of all that repeats in a command, so that its counts fit */
    unsigned depth;
};

/* ---- the start ---- */

static struct element parse(struct bytes reply)
{
    struct bytes body;
    const size_t number = (size_t)element_number(reply, &body);
    if (reply.data[0] == '$') {
        return (struct element){.text = strndup(body.data, number)};
    }
    if (reply.data[0] == '+') {
        return (struct element){.text = strndup(reply.data + 1, strcspn(reply.data + 1, "\r"))};
    }
    struct element list = {.count = reply.data[0] == '%' ? 2 * number : number};
    list.items = calloc(list.count, sizeof(*list.items));
    for (size_t i = 0; i < list.count; i++) {
        const size_t size = element_size(body);
        list.items[i] = parse((struct bytes){body.data, size});
        body = (struct bytes){body.data + size, body.size - size};
    }
    return list;
}

/* Of a map. NULL if it has no such field. */
static const struct element *field(const struct element *map, const char *name)
{
    for (size_t i = 0; i < map->count; i += 2) {
        if (strcmp(map->items[i].text, name) == 0) {
            return &map->items[i + 1];
        }
    }
    return NULL;
}

static void add_commands(const struct element *map)
{
    for (size_t i = 0; i < map->count; i += 2) {
        const struct element *docs = &map->items[i + 1];
        if (field(docs, "subcommands") != NULL) {
            add_commands(field(docs, "subcommands"));
            continue;
        }
        char *bar = strchr(map->items[i].text, '|');
        if (bar != NULL) {
            *bar = ' ';
        }
        assert(fuzzer.command_count < COMMANDS_MAX);
        fuzzer.commands[fuzzer.command_count++] = (struct command){
            map->items[i].text, field(docs, "group")->text, field(docs, "arguments")};
    }
}

static void read_words(void)
{
    static char text[64 * 1024];
    FILE *file = fopen(NODE_WORDS_PATH, "r");
    assert(file != NULL);
    const size_t size = fread(text, 1, sizeof(text), file);
    assert(size < sizeof(text));
    fclose(file);
    hcreate(RULES_MAX);
    for (char *at = text; (at = strstr(at, "\n  ")) != NULL;) {
        *at = ' '; /* an indented line continues the rule */
    }
    for (char *rest = text; rest != NULL;) {
        char *line = strsep(&rest, "\n");
        char *names = line[0] == '#' ? NULL : strsep(&line, "=");
        while (names != NULL && names[0] != '\0') {
            const ENTRY *rule = hsearch((ENTRY){strsep(&names, " "), line}, ENTER);
            assert(rule != NULL && rule->data == line); /* or the name has two rules */
        }
    }
}

static void receive_exactly(char *data, size_t size)
{
    while (size > 0) {
        const ssize_t got = read(fuzzer.simulator, data, size);
        if (got > 0) {
            data += got;
            size -= (size_t)got;
        } else if (got == 0 || errno != EINTR) { /* libFuzzer's timer interrupts it */
            fprintf(stderr, "The simulator has ended. Repeat it: %s --trace --input FILE\n",
                    SIMULATOR_PATH);
            abort();
        }
    }
}

static size_t receive(void *data, size_t size_max)
{
    uint32_t size = 0;
    receive_exactly((char *)&size, sizeof(size));
    assert(size <= size_max);
    receive_exactly(data, size);
    return size;
}

static void print_coverage(void)
{
    size_t count = 0;
    for (size_t i = 0; i < fuzzer.edge_count; i++) {
        count += fuzzer.reached[i];
    }
    if (count > 0) {
        printf("the node's edges: %zu of %zu\n", count, fuzzer.edge_count);
    }
}

static void start_once(void)
{
    if (fuzzer.docs.count > 0) {
        return;
    }
    int ends[2];
    const int result = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
    assert(result == 0);
    if (fork() == 0) {
        dup2(ends[1], STDIN_FILENO);
        execl(SIMULATOR_PATH, SIMULATOR_PATH, "--input", "-", (char *)NULL);
        perror(SIMULATOR_PATH);
        _exit(EXIT_FAILURE);
    }
    close(ends[1]);
    fuzzer.simulator = ends[0];

    static char docs[1024 * 1024];
    fuzzer.docs = parse((struct bytes){docs, receive(docs, sizeof(docs))});
    add_commands(&fuzzer.docs);
    read_words();
    atexit(print_coverage);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    start_once();
    const uint32_t sent = (uint32_t)(size < PLAYED_SIZE_MAX ? size : PLAYED_SIZE_MAX);
    /* The socket is empty and has room for both. If the simulator has ended, receive says so. */
    (void)send(fuzzer.simulator, &sent, sizeof(sent), MSG_NOSIGNAL);
    (void)send(fuzzer.simulator, data, sent, MSG_NOSIGNAL);
    fuzzer.edge_count = receive(counters, sizeof(counters));
    /* libFuzzer gets only the new edges. An input takes tens of thousands, and to weigh them all
     * would cost more than to play it. */
    for (size_t i = 0; i < fuzzer.edge_count; i++) {
        counters[i] = counters[i] != 0 && !fuzzer.reached[i];
        fuzzer.reached[i] |= counters[i];
    }
    return 0;
}

/* ---- words ---- */

static size_t below(struct generator *generator, size_t count)
{
    return (size_t)prng_below(&generator->prng, count);
}

static bool once_in(struct generator *generator, size_t count)
{
    return below(generator, count) == 0;
}

/* The choices of the rule `scope:name`, or of `name` if the scope is "". NULL if there is none. */
static const char *find_rule(const char *scope, struct bytes name)
{
    char wanted[128];
    snprintf(wanted, sizeof(wanted), "%s%s%.*s", scope, scope[0] == '\0' ? "" : ":", (int)name.size,
             name.data);
    const ENTRY *rule = hsearch((ENTRY){.key = wanted}, FIND);
    return rule == NULL ? NULL : rule->data;
}

static const char *find_choices(const struct generator *generator, struct bytes name)
{
    const char *choices = find_rule(generator->command->name, name);
    choices = choices != NULL ? choices : find_rule(generator->command->group, name);
    return choices != NULL ? choices : find_rule("", name);
}

static struct bytes choose(struct generator *generator, const char *choices)
{
    struct bytes chosen = {0};
    for (size_t count = 1; choices != NULL; count++) {
        choices += strspn(choices, " ");
        const char *end = strstr(choices, " ; ");
        if (once_in(generator, count)) {
            chosen =
                (struct bytes){choices, end == NULL ? strlen(choices) : (size_t)(end - choices)};
        }
        choices = end == NULL ? NULL : end + 2;
    }
    return chosen;
}

static void write_command(struct generator *generator);

static void write_choice(struct generator *generator, const char *choices)
{
    struct buf *out = &generator->out;
    const struct bytes text = choose(generator, choices);
    generator->depth++;
    for (const char *at = text.data; at < text.data + text.size; at++) {
        const struct bytes name = {at + 1, strspn(at + 1, "abcdefghijklmnopqrstuvwxyz-")};
        if (*at != '<' || name.size == 0 || name.data[name.size] != '>') {
            buf_append(out, at, 1);
            continue;
        }
        at += name.size + 1;
        if (bytes_equal(name, bytes_of("repeats"))) {
            buf_append_format(out, "%u", generator->repeats);
        } else if (bytes_equal(name, bytes_of("random"))) {
            buf_append_format(out, "%zu", below(generator, 1000));
        } else if (bytes_equal(name, bytes_of("newline"))) {
            buf_append_text(out, "\n");
        } else if (generator->depth < DEPTH_MAX && bytes_equal(name, bytes_of("command"))) {
            write_command(generator);
        } else if (generator->depth < DEPTH_MAX) {
            const char *inner = find_choices(generator, name);
            assert(inner != NULL);
            write_choice(generator, inner);
        }
    }
    generator->depth--;
}

/* ---- commands ---- */

static bool has_flag(const struct element *argument, const char *flag)
{
    const struct element *flags = field(argument, "flags");
    for (size_t i = 0; flags != NULL && i < flags->count; i++) {
        if (strcmp(flags->items[i].text, flag) == 0) {
            return true;
        }
    }
    return false;
}

static void write_value(struct generator *generator, const char *name, const char *type)
{
    const char *choices = find_choices(generator, bytes_of(name));
    if (once_in(generator, 40)) {
        choices = find_rule("", bytes_of("odd"));
    } else if (choices == NULL || strcmp(type, "key") == 0) {
        choices = find_choices(generator, bytes_of(type));
    } else if (generator->repeats > 100 && find_rule("many", bytes_of(name)) != NULL) {
        choices = find_rule("many", bytes_of(name));
    }
    assert(choices != NULL);
    buf_append_text(&generator->out, " ");
    write_choice(generator, choices);
}

static void write_argument(struct generator *generator, const struct element *argument)
{
    const char *type = field(argument, "type")->text;
    const struct element *token = field(argument, "token");
    const struct element *parts = field(argument, "arguments");
    if (once_in(generator, has_flag(argument, "optional") ? 2 : 200)) {
        return;
    }
    const unsigned count = has_flag(argument, "multiple") ? generator->repeats : 1;
    for (unsigned i = 0; i < count && buf_size(&generator->out) < PLAYED_SIZE_MAX; i++) {
        if (token != NULL && (i == 0 || has_flag(argument, "multiple_token"))) {
            buf_append_format(&generator->out, " %s", token->text[0] == '\0' ? "``" : token->text);
        }
        if (strcmp(type, "oneof") == 0) {
            write_argument(generator, &parts->items[below(generator, parts->count)]);
        } else if (strcmp(type, "block") == 0) {
            for (size_t j = 0; j < parts->count; j++) {
                write_argument(generator, &parts->items[j]);
            }
        } else if (strcmp(type, "pure-token") != 0) {
            write_value(generator, field(argument, "name")->text, type);
        }
    }
}

/* Mostly one of the present group, so that commands meet on keys of their type. */
static void write_command(struct generator *generator)
{
    const struct command *outer = generator->command;
    const unsigned outer_repeats = generator->repeats;
    const char *group = once_in(generator, 8) ? "generic" : outer->group;
    do {
        generator->command = &fuzzer.commands[below(generator, fuzzer.command_count)];
    } while (strcmp(generator->command->group, group) != 0 && !once_in(generator, 1000));
    /* Above 128 members, a value changes its encoding. */
    generator->repeats = once_in(generator, 40) ? 150 : 1 + (unsigned)below(generator, 3);
    const struct element *arguments = generator->command->arguments;
    const char *by_hand = find_rule(generator->command->name, bytes_of("arguments"));
    buf_append_text(&generator->out, generator->command->name);
    if (by_hand != NULL && !once_in(generator, 8)) {
        buf_append_text(&generator->out, " ");
        write_choice(generator, by_hand);
    } else {
        for (size_t i = 0; arguments != NULL && i < arguments->count; i++) {
            write_argument(generator, &arguments->items[i]);
        }
    }
    generator->command = outer;
    generator->repeats = outer_repeats;
}

/* ---- mutations ---- */

/* Nothing is written if the present group has no such rule. */
static void write_lines(struct generator *generator, const char *rule, size_t count)
{
    const char *choices = find_choices(generator, bytes_of(rule));
    for (size_t i = 0; choices != NULL && i < count; i++) {
        write_choice(generator, choices);
        buf_append_text(&generator->out, "\n");
    }
}

static void write_steps(struct generator *generator)
{
    /* Groups with keys get a second chance, since the others have hundreds of commands. */
    generator->command = &fuzzer.commands[below(generator, fuzzer.command_count)];
    if (find_choices(generator, bytes_of("fill")) == NULL) {
        generator->command = &fuzzer.commands[below(generator, fuzzer.command_count)];
    }
    write_lines(generator, "fill", !once_in(generator, 4));
    write_lines(generator, once_in(generator, 12) ? "memcached" : "step", 1 + below(generator, 24));
    write_lines(generator, "finish", !once_in(generator, 4));
}

/* The first place at or after `at` that follows one of the separators, or the end. */
static size_t skip_past(struct bytes input, size_t at, const char *separators)
{
    while (at > 0 && at < input.size && strchr(separators, input.data[at - 1]) == NULL) {
        at++;
    }
    return at < input.size ? at : input.size;
}

/* Replaces a part of the input: lines by none or by new ones, or a word by another. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    start_once();
    struct generator generator = {.command = &fuzzer.commands[0], .repeats = 1};
    prng_init(&generator.prng, seed);
    size_max = size_max < PLAYED_SIZE_MAX ? size_max : PLAYED_SIZE_MAX;
    const struct bytes input = {(const char *)data, size < size_max ? size : size_max};
    const size_t kind = below(&generator, 10);
    const size_t from = skip_past(input, below(&generator, input.size + 1), kind < 2 ? " " : "\n");
    size_t to = from;
    buf_append(&generator.out, data, from);
    if (kind < 2) {
        while (to < input.size && data[to] != ' ' && data[to] != '\n') {
            to++;
        }
        uint8_t word[64];
        if (kind == 0 && LLVMFuzzerMutate != NULL && to > from && to - from <= sizeof(word)) {
            memcpy(word, data + from, to - from);
            buf_append(&generator.out, word, LLVMFuzzerMutate(word, to - from, sizeof(word)));
        } else {
            write_choice(&generator, find_rule("", bytes_of("odd")));
        }
    } else {
        /* The longer an input is, the more goes, so that inputs stay at a few hundred steps. */
        if (kind == 2 || below(&generator, size_max / 2 + 1) < input.size) {
            to = skip_past(input, from + below(&generator, input.size / 2 + 1), "\n");
        }
        if (kind > 2) {
            write_steps(&generator);
        }
    }
    buf_append(&generator.out, data + to, input.size - to);
    size = buf_size(&generator.out) < size_max ? buf_size(&generator.out) : size_max;
    if (size > 0) {
        memcpy(data, buf_head(&generator.out), size);
    }
    buf_deinit(&generator.out);
    return size;
}
