/*
 * A parser for Lua 5.1 (reference manual, section 8) that tracks a few kinds of values through
 * expressions and local variables. KEYS and redis.call may be used only in ways that the parser
 * understands. Any other use is a *doubt*, which ends the parsing: the script is then not confined.
 */
#include "node/scripts/confinement.h"

#include "node/commands/command.h"
#include "node/resp/number.h"
#include "node/scripts/lua_tokens.h"

#include <stdint.h>
#include <string.h>

#define DEPTH_MAX 100  /* nesting of blocks and expressions */
#define LOCALS_MAX 200 /* in scope at one time */
#define WORDS_MAX 4    /* first arguments of a command: its name, subcommand and number of keys */
#define KEY_INDEX_END 64

enum kind {
    KIND_PLAIN,    /* of no interest */
    KIND_LITERAL,  /* a string or a number, whose text is known */
    KIND_MANY,     /* any number of plain values: the results of a call, or ... */
    KIND_KEY,      /* a declared key, or nil */
    KIND_ALL_KEYS, /* unpack(KEYS) */
    KIND_UNPACK,   /* Lua's functions of these names */
    KIND_IPAIRS,   /* or pairs */
    KIND_REGISTER, /* redis.register_function */

    /* Untracked code could reach other keys through the kinds below, so they must not escape. */
    KIND_KEYS,     /* the table of the declared keys */
    KIND_ITERATOR, /* ipairs(KEYS), which returns that table */
    KIND_API,      /* the table `redis` */
    KIND_CALL,     /* redis.call and redis.pcall */
    KIND_ENTRY,    /* a library function that treats its first argument as the keys */
};

struct value {
    enum kind kind;
    struct bytes text; /* of a literal */
};

struct local {
    struct bytes name;
    enum kind kind;
};

struct analysis {
    const struct command_table *commands;
    bool is_library;
    bool in_doubt;
    struct token token; /* the next token; TOKEN_END once there is a doubt */
    struct bytes rest;  /* the text after `token` */
    unsigned depth;
    struct local locals[LOCALS_MAX];
    size_t local_count;
    size_t first_own_local; /* earlier locals belong to enclosing functions */
};

static const struct value plain = {.kind = KIND_PLAIN};

/* ---- tokens ---- */

static void doubt(struct analysis *analysis)
{
    analysis->in_doubt = true;
    analysis->token = (struct token){.kind = TOKEN_END};
}

static struct token advance(struct analysis *analysis)
{
    const struct token token = analysis->token;
    if (!analysis->in_doubt) {
        analysis->token = lua_token_next(&analysis->rest);
    }
    return token;
}

static bool is_among(struct bytes word, const char *const *words)
{
    for (; *words != NULL; words++) {
        if (word.data[0] == (*words)[0] && bytes_equal(word, bytes_of(*words))) {
            return true;
        }
    }
    return false;
}
#define IS_AMONG(word, ...) is_among(word, (const char *const[]){__VA_ARGS__, NULL})
#define SEES(analysis, ...)                                                                        \
    ((analysis)->token.kind == TOKEN_SYMBOL && IS_AMONG((analysis)->token.text, __VA_ARGS__))

static bool accept(struct analysis *analysis, const char *symbol)
{
    const bool found = SEES(analysis, symbol);
    if (found) {
        advance(analysis);
    }
    return found;
}

static void expect(struct analysis *analysis, const char *symbol)
{
    if (!accept(analysis, symbol)) {
        doubt(analysis);
    }
}

static struct bytes expect_name(struct analysis *analysis)
{
    if (analysis->token.kind != TOKEN_NAME) {
        doubt(analysis);
        return bytes_of("?");
    }
    return advance(analysis).text;
}

/* ---- values and variables ---- */

/* Call it when a value flows to a place where it is not tracked. */
static void escape(struct analysis *analysis, struct value value)
{
    if (value.kind >= KIND_KEYS) {
        doubt(analysis);
    }
}

/* The first of the values that an expression gives. */
static struct value first_of(struct analysis *analysis, struct value value)
{
    if (value.kind == KIND_ITERATOR) {
        doubt(analysis);
    }
    return value.kind == KIND_MANY       ? plain
           : value.kind == KIND_ALL_KEYS ? (struct value){.kind = KIND_KEY}
                                         : value;
}

static void declare(struct analysis *analysis, struct bytes name, enum kind kind)
{
    if (analysis->local_count == LOCALS_MAX) {
        doubt(analysis);
        return;
    }
    analysis->locals[analysis->local_count++] = (struct local){name, kind};
}

static enum kind kind_of_global(struct analysis *analysis, struct bytes name)
{
    if (IS_AMONG(name, "_G", "load", "loadstring", "getfenv", "setfenv") ||
        (analysis->is_library && IS_AMONG(name, "KEYS"))) {
        doubt(analysis);
    }
    return IS_AMONG(name, "KEYS")              ? KIND_KEYS
           : IS_AMONG(name, "redis", "server") ? KIND_API
           : IS_AMONG(name, "unpack")          ? KIND_UNPACK
           : IS_AMONG(name, "ipairs", "pairs") ? KIND_IPAIRS
                                               : KIND_PLAIN;
}

static struct value variable(struct analysis *analysis, struct bytes name)
{
    for (size_t i = analysis->local_count; i-- > 0;) {
        const struct local *local = &analysis->locals[i];
        if (bytes_equal(local->name, name)) {
            /* A library can keep a closure for a later call, which declares other keys. */
            if (analysis->is_library && i < analysis->first_own_local &&
                (local->kind == KIND_KEY || local->kind == KIND_KEYS)) {
                doubt(analysis);
            }
            return (struct value){.kind = local->kind};
        }
    }
    return (struct value){.kind = kind_of_global(analysis, name)};
}

/* A variable never changes its kind, so only plain variables may be assigned to. An element of KEYS
 * is not plain either. */
static void assign_to(struct analysis *analysis, struct value target)
{
    if (target.kind != KIND_PLAIN) {
        doubt(analysis);
    }
}

static struct value field_of(struct analysis *analysis, struct value table, struct bytes name)
{
    if (table.kind != KIND_API) {
        escape(analysis, table);
        return plain;
    }
    if (IS_AMONG(name, "call", "pcall")) {
        return (struct value){.kind = KIND_CALL};
    }
    if (IS_AMONG(name, "register_function")) {
        return (struct value){.kind = KIND_REGISTER};
    }
    const bool is_constant = name.data[0] >= 'A' && name.data[0] <= 'Z';
    if (!is_constant && !IS_AMONG(name, "error_reply", "status_reply", "sha1hex", "log", "setresp",
                                  "set_repl", "replicate_commands", "acl_check_cmd")) {
        doubt(analysis);
    }
    return plain;
}

/* ---- commands ---- */

/* What is known of the arguments of a call. */
struct arguments {
    size_t count;
    enum kind first, last;
    struct bytes words[WORDS_MAX]; /* empty unless it is a literal */
    uint64_t keys;                 /* a bit for each argument that is a declared key */
};

static bool is_key(const struct arguments *arguments, size_t index)
{
    if (index >= arguments->count) {
        return arguments->last == KIND_ALL_KEYS;
    }
    return index < KEY_INDEX_END && (arguments->keys >> index & 1) != 0;
}

static bool command_is_confined(const struct command_table *commands,
                                const struct arguments *arguments)
{
    const struct command *command = command_find(commands, arguments->words[0]);
    /* Where the keys of a command with several forms are depends on arguments that may not be
     * literals. */
    if (command == NULL || (command->flags & COMMAND_HAS_FORMS) != 0) {
        return false;
    }
    command = command_resolve(command, arguments->words, 2);
    if (command == NULL) {
        return false;
    }
    if (command->route != ROUTE_SLOT && command->route != ROUTE_SPLIT) {
        return command->rank == RANK_READ; /* TIME */
    }
    const size_t first = (size_t)command->first_key;
    const bool is_open = arguments->last == KIND_MANY || arguments->last == KIND_ALL_KEYS;
    if ((command->flags & COMMAND_KEY_COUNT) != 0) {
        const size_t at = (command->flags & COMMAND_KEY_TARGET) != 0 ? first + 1 : first - 1;
        int64_t count;
        if (is_open || at >= WORDS_MAX || !parse_int64(arguments->words[at], &count)) {
            return false;
        }
    }
    /* The last expression may yield more values. If any of them is a key, then so is one of the
     * first WORDS_MAX. Of the arguments, command_keys_end reads only the number of keys. */
    const size_t argc = arguments->count + (is_open ? WORDS_MAX : 0);
    const size_t end = command_keys_end(command, arguments->words, argc);
    for (size_t i = first; i < end; i = command_key_next(command, i)) {
        if (!is_key(arguments, i)) {
            return false;
        }
    }
    return true;
}

/* ---- expressions ---- */

static struct value expression(struct analysis *analysis);
static void statements(struct analysis *analysis);

static void plain_expression(struct analysis *analysis)
{
    escape(analysis, expression(analysis));
}

/* `is_registration`: it is the argument of redis.register_function. */
static void table_constructor(struct analysis *analysis, bool is_registration)
{
    expect(analysis, "{");
    while (!analysis->in_doubt && !SEES(analysis, "}")) {
        struct bytes ahead = analysis->rest;
        if (accept(analysis, "[")) {
            plain_expression(analysis);
            expect(analysis, "]");
            expect(analysis, "=");
        } else if (analysis->token.kind == TOKEN_NAME) {
            const struct token next = lua_token_next(&ahead);
            if (next.kind == TOKEN_SYMBOL && IS_AMONG(next.text, "=")) {
                advance(analysis);
                advance(analysis);
            }
        }
        const struct value value = expression(analysis);
        escape(analysis, is_registration && value.kind == KIND_ENTRY ? plain : value);
        if (!accept(analysis, ",") && !accept(analysis, ";")) {
            break;
        }
    }
    expect(analysis, "}");
}

/* Parameters and block. `is_method`: a first parameter `self` is implied. */
static struct value function_body(struct analysis *analysis, bool is_method)
{
    const size_t outer_count = analysis->local_count, outer_first = analysis->first_own_local;
    struct value function = plain;
    analysis->first_own_local = outer_count;
    if (is_method) {
        declare(analysis, bytes_of("self"), KIND_PLAIN);
    }
    expect(analysis, "(");
    while (!analysis->in_doubt && !SEES(analysis, ")")) {
        if (accept(analysis, "...")) {
            declare(analysis, bytes_of("arg"), KIND_PLAIN); /* implied in Lua 5.1 */
            break;
        }
        const struct bytes name = expect_name(analysis);
        const bool has_keys = analysis->is_library && analysis->local_count == outer_count &&
                              IS_AMONG(name, "keys", "KEYS");
        function.kind = has_keys ? KIND_ENTRY : function.kind;
        declare(analysis, name, has_keys ? KIND_KEYS : KIND_PLAIN);
        (void)accept(analysis, ",");
    }
    expect(analysis, ")");
    statements(analysis);
    expect(analysis, "end");
    analysis->local_count = outer_count;
    analysis->first_own_local = outer_first;
    return function;
}

static void add_argument(struct analysis *analysis, enum kind callee, struct arguments *arguments,
                         struct value value)
{
    const size_t index = arguments->count++;
    const bool takes_keys = callee == KIND_UNPACK || callee == KIND_IPAIRS || callee == KIND_ENTRY;
    const bool is_followed = (value.kind == KIND_KEYS && index == 0 && takes_keys) ||
                             (value.kind == KIND_ENTRY && callee == KIND_REGISTER);
    if (!is_followed) {
        escape(analysis, value);
    }
    arguments->first = index == 0 ? value.kind : arguments->first;
    arguments->last = value.kind;
    if (index < WORDS_MAX && value.kind == KIND_LITERAL) {
        arguments->words[index] = value.text;
    }
    if (index < KEY_INDEX_END && (value.kind == KIND_KEY || value.kind == KIND_ALL_KEYS)) {
        arguments->keys |= UINT64_C(1) << index;
    }
}

static struct arguments call_arguments(struct analysis *analysis, enum kind callee)
{
    struct arguments arguments = {0};
    if (analysis->token.kind == TOKEN_STRING) {
        const struct value literal = {KIND_LITERAL, advance(analysis).text};
        add_argument(analysis, callee, &arguments, literal);
        return arguments;
    }
    if (SEES(analysis, "{")) {
        table_constructor(analysis, callee == KIND_REGISTER);
        add_argument(analysis, callee, &arguments, plain);
        return arguments;
    }
    expect(analysis, "(");
    if (callee == KIND_REGISTER && SEES(analysis, "{")) {
        table_constructor(analysis, true);
    } else if (!SEES(analysis, ")")) {
        do {
            add_argument(analysis, callee, &arguments, expression(analysis));
        } while (accept(analysis, ","));
    }
    expect(analysis, ")");
    return arguments;
}

static struct value call(struct analysis *analysis, struct value callee)
{
    const struct arguments arguments = call_arguments(analysis, callee.kind);
    const bool of_keys = arguments.first == KIND_KEYS;
    if (callee.kind == KIND_CALL) {
        if (!command_is_confined(analysis->commands, &arguments)) {
            doubt(analysis);
        }
        return plain; /* always one value */
    }
    escape(analysis, callee.kind == KIND_ENTRY && of_keys ? plain : callee);
    return (struct value){.kind = of_keys && callee.kind == KIND_UNPACK   ? KIND_ALL_KEYS
                                  : of_keys && callee.kind == KIND_IPAIRS ? KIND_ITERATOR
                                                                          : KIND_MANY};
}

/* A variable or an expression in parentheses, and the indexes and calls that follow it. */
static struct value suffixed_expression(struct analysis *analysis)
{
    struct value value;
    if (accept(analysis, "(")) {
        value = first_of(analysis, expression(analysis));
        expect(analysis, ")");
    } else {
        value = variable(analysis, expect_name(analysis));
    }
    for (;;) {
        if (accept(analysis, ".")) {
            value = field_of(analysis, value, expect_name(analysis));
        } else if (accept(analysis, "[")) {
            const bool of_keys = value.kind == KIND_KEYS;
            escape(analysis, of_keys ? plain : value);
            plain_expression(analysis);
            expect(analysis, "]");
            value = (struct value){.kind = of_keys ? KIND_KEY : KIND_PLAIN};
        } else if (accept(analysis, ":")) {
            escape(analysis, value);
            (void)expect_name(analysis);
            value = call(analysis, plain);
        } else if (SEES(analysis, "(", "{") || analysis->token.kind == TOKEN_STRING) {
            value = call(analysis, value);
        } else {
            return value;
        }
    }
}

static struct value simple_expression(struct analysis *analysis)
{
    if (analysis->token.kind == TOKEN_STRING || analysis->token.kind == TOKEN_NUMBER) {
        return (struct value){KIND_LITERAL, advance(analysis).text};
    }
    if (accept(analysis, "...")) {
        return (struct value){.kind = KIND_MANY};
    }
    if (accept(analysis, "function")) {
        return function_body(analysis, false);
    }
    if (SEES(analysis, "nil", "true", "false")) {
        advance(analysis);
        return plain;
    }
    if (SEES(analysis, "{")) {
        table_constructor(analysis, false);
        return plain;
    }
    return suffixed_expression(analysis);
}

static bool sees_binary_operator(const struct analysis *analysis)
{
    return SEES(analysis, "..", "+", "-", "*", "/", "%", "^", "==", "~=", "<", "<=", ">",
                ">=", "and", "or");
}

/* Every operator gives a plain value, so precedence does not matter. */
static struct value operand(struct analysis *analysis)
{
    bool has_operator = false, takes_length = false;
    while (SEES(analysis, "not", "-", "#")) {
        has_operator = true;
        takes_length = advance(analysis).text.data[0] == '#';
    }
    const struct value value = simple_expression(analysis);
    if (!has_operator) {
        return value;
    }
    /* But ^ binds more tightly than #, and would pass the table to a metamethod. */
    const bool counts_keys = takes_length && value.kind == KIND_KEYS && !SEES(analysis, "^");
    escape(analysis, counts_keys ? plain : value);
    return plain;
}

static struct value expression(struct analysis *analysis)
{
    if (++analysis->depth > DEPTH_MAX) {
        doubt(analysis);
    }
    struct value value = analysis->in_doubt ? plain : operand(analysis);
    while (sees_binary_operator(analysis)) {
        escape(analysis, value);
        advance(analysis);
        escape(analysis, operand(analysis));
        value = plain;
    }
    analysis->depth--;
    return value;
}

static void plain_expressions(struct analysis *analysis)
{
    do {
        plain_expression(analysis);
    } while (accept(analysis, ","));
}

/* ---- statements ---- */

#define NAMES_MAX 32 /* that one statement declares */

/* Reads names, which are not in scope until the expressions behind them have been read. */
static size_t name_list(struct analysis *analysis, struct local names[NAMES_MAX])
{
    size_t count = 0;
    do {
        names[count++] = (struct local){expect_name(analysis), KIND_PLAIN};
    } while (count < NAMES_MAX && accept(analysis, ","));
    return count;
}

static void declare_all(struct analysis *analysis, const struct local *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        declare(analysis, names[i].name, names[i].kind);
    }
}

static void block(struct analysis *analysis)
{
    const size_t outer_count = analysis->local_count;
    statements(analysis);
    analysis->local_count = outer_count;
}

static void local_function(struct analysis *analysis)
{
    const struct bytes name = expect_name(analysis);
    /* The function can call itself, so its kind must be known before its body is read. */
    struct bytes ahead = analysis->rest;
    const struct token parameter = lua_token_next(&ahead);
    const bool is_entry = analysis->is_library && parameter.kind == TOKEN_NAME &&
                          IS_AMONG(parameter.text, "keys", "KEYS");
    declare(analysis, name, is_entry ? KIND_ENTRY : KIND_PLAIN);
    (void)function_body(analysis, false);
}

static void local_variables(struct analysis *analysis)
{
    struct local names[NAMES_MAX];
    const size_t count = name_list(analysis, names);
    for (size_t i = 0; accept(analysis, i == 0 ? "=" : ","); i++) {
        const struct value value = expression(analysis);
        const enum kind kind = first_of(analysis, value).kind;
        const size_t end = value.kind == KIND_ALL_KEYS && !SEES(analysis, ",") ? count : i + 1;
        for (size_t j = i; j < end && j < count; j++) {
            names[j].kind = kind == KIND_LITERAL ? KIND_PLAIN : kind;
        }
    }
    declare_all(analysis, names, count);
}

static void for_statement(struct analysis *analysis)
{
    const size_t outer_count = analysis->local_count;
    struct local names[NAMES_MAX];
    const size_t count = name_list(analysis, names);
    const bool is_generic = accept(analysis, "in");
    if (!is_generic) {
        expect(analysis, "=");
    }
    const struct value first = expression(analysis);
    if (is_generic && first.kind == KIND_ITERATOR && SEES(analysis, "do")) {
        names[1].kind = KIND_KEY;
    } else {
        escape(analysis, first);
    }
    if (accept(analysis, ",")) {
        plain_expressions(analysis);
    }
    expect(analysis, "do");
    declare_all(analysis, names, count);
    statements(analysis);
    expect(analysis, "end");
    analysis->local_count = outer_count;
}

static void if_statement(struct analysis *analysis)
{
    do {
        plain_expression(analysis);
        expect(analysis, "then");
        block(analysis);
    } while (accept(analysis, "elseif"));
    if (accept(analysis, "else")) {
        block(analysis);
    }
    expect(analysis, "end");
}

static void repeat_statement(struct analysis *analysis)
{
    const size_t outer_count = analysis->local_count;
    statements(analysis);
    expect(analysis, "until");
    plain_expression(analysis); /* the condition sees the block's variables */
    analysis->local_count = outer_count;
}

/* function a.b:c() ... end */
static void function_statement(struct analysis *analysis)
{
    assign_to(analysis, variable(analysis, expect_name(analysis)));
    bool is_method = false;
    while (!is_method && SEES(analysis, ".", ":")) {
        is_method = advance(analysis).text.data[0] == ':';
        (void)expect_name(analysis);
    }
    escape(analysis, function_body(analysis, is_method));
}

static void call_or_assignment(struct analysis *analysis)
{
    const struct value first = suffixed_expression(analysis);
    if (!SEES(analysis, "=", ",")) {
        return;
    }
    assign_to(analysis, first);
    while (accept(analysis, ",")) {
        assign_to(analysis, suffixed_expression(analysis));
    }
    expect(analysis, "=");
    plain_expressions(analysis);
}

static bool sees_end_of_block(const struct analysis *analysis)
{
    return analysis->token.kind == TOKEN_END || SEES(analysis, "end", "else", "elseif", "until");
}

static void statement(struct analysis *analysis)
{
    if (accept(analysis, "local")) {
        accept(analysis, "function") ? local_function(analysis) : local_variables(analysis);
    } else if (accept(analysis, "if")) {
        if_statement(analysis);
    } else if (accept(analysis, "for")) {
        for_statement(analysis);
    } else if (accept(analysis, "repeat")) {
        repeat_statement(analysis);
    } else if (accept(analysis, "function")) {
        function_statement(analysis);
    } else if (SEES(analysis, "while", "do")) {
        if (accept(analysis, "while")) {
            plain_expression(analysis);
        }
        expect(analysis, "do");
        block(analysis);
        expect(analysis, "end");
    } else if (accept(analysis, "return")) {
        if (!sees_end_of_block(analysis) && !SEES(analysis, ";")) {
            plain_expressions(analysis);
        }
    } else if (!accept(analysis, "break")) {
        call_or_assignment(analysis);
    }
}

static void statements(struct analysis *analysis)
{
    if (++analysis->depth > DEPTH_MAX) {
        doubt(analysis);
    }
    while (!sees_end_of_block(analysis)) {
        statement(analysis);
        (void)accept(analysis, ";");
    }
    analysis->depth--;
}

static bool is_confined(const struct command_table *commands, struct bytes text, bool is_library)
{
    if (text.size > CONFINED_TEXT_SIZE_MAX) {
        return false;
    }
    if (text.size >= 2 && memcmp(text.data, "#!", 2) == 0) {
        const char *end = memchr(text.data, '\n', text.size);
        if (end == NULL) {
            return false;
        }
        text = (struct bytes){end, text.size - (size_t)(end - text.data)};
    }
    struct analysis analysis = {.commands = commands, .is_library = is_library, .rest = text};
    advance(&analysis);
    statements(&analysis);
    return !analysis.in_doubt && analysis.token.kind == TOKEN_END;
}

bool confinement_of_script(const struct command_table *commands, struct bytes text)
{
    return is_confined(commands, text, false);
}

bool confinement_of_library(const struct command_table *commands, struct bytes text)
{
    return is_confined(commands, text, true);
}
