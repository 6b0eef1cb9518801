#include "node/index/query/query_options.h"

#include "base/error.h"
#include "node/index/query/arguments.h"
#include "node/index/schema/analyzer.h"

#define DIALECT_MAX 4
/* The names are compared with each other. */
#define PARAMETER_NAME_SIZE_MAX 256

bool query_options_find_parameter(const struct query_options *options, struct bytes name,
                                  struct bytes *value)
{
    for (size_t i = 0; i < options->parameter_count; i++) {
        if (bytes_equal(options->parameters[2 * i], name)) {
            *value = options->parameters[2 * i + 1];
            return true;
        }
    }
    return false;
}

static int take_parameters(struct query_options *options, struct arguments *arguments)
{
    uint32_t count = 0;
    if (arguments_take_list(arguments, 2 * QUERY_PARAMETERS_MAX, &options->parameters, &count) !=
        0) {
        return TORC_EINVAL;
    }
    if (count % 2 != 0) {
        return arguments_refuse(arguments, "Parameters must be pairs of a name and a value");
    }
    for (size_t position = arguments->next - count; position < arguments->next; position += 2) {
        const struct bytes name = arguments->argv[position];
        struct bytes value;
        if (name.size > PARAMETER_NAME_SIZE_MAX) {
            return arguments_fail(arguments->error, "The name is too long", position, name);
        }
        if (query_options_find_parameter(options, name, &value)) {
            return arguments_fail(arguments->error, "Duplicate parameter", position, name);
        }
        options->parameter_count++;
    }
    return 0;
}

static int take_language(struct query_options *options, struct arguments *arguments)
{
    const struct bytes *name;
    if (arguments_take(arguments, 1, &name) != 0) {
        return TORC_EINVAL;
    }
    options->language = language_find(*name);
    return options->language != NULL
               ? 0
               : arguments_fail(arguments->error, "No such language", arguments->next - 1, *name);
}

static int take_option(struct query_options *options, struct arguments *arguments)
{
    int status = 0;
    int64_t number = 0;
    if (arguments_accept(arguments, "params")) {
        status = take_parameters(options, arguments);
    } else if (arguments_accept(arguments, "dialect")) {
        status = arguments_take_number(arguments, 1, DIALECT_MAX, &number);
        options->dialect = (uint32_t)number;
    } else if (arguments_accept(arguments, "timeout")) {
        status = arguments_take_number(arguments, 0, UINT32_MAX, &number);
        options->has_timeout = true;
        options->timeout_ms = (uint64_t)number;
    } else if (arguments_accept(arguments, "verbatim")) {
        options->verbatim = true;
    } else if (arguments_accept(arguments, "nostopwords")) {
        options->keeps_stop_words = true;
    } else if (arguments_accept(arguments, "language")) {
        status = take_language(options, arguments);
    } else if (arguments_accept(arguments, "scorer")) {
        const struct bytes *name = &options->scorer;
        status = arguments_take(arguments, 1, &name);
        options->scorer = *name;
    } else {
        status = TORC_ENOTFOUND;
    }
    return status;
}

int query_options_take(struct query_options *options, const struct bytes *argv, size_t argc,
                       size_t *position, struct buf *error)
{
    struct arguments arguments = {argv, argc, *position, *position, error};
    const int status = take_option(options, &arguments);
    *position = arguments.next;
    return status;
}

int query_options_check_scorer(const struct query_options *options, struct buf *error)
{
    if (options->scorer.size == 0 || bytes_equal_nocase(options->scorer, "bm25std")) {
        return 0;
    }
    buf_append_text(error, "ERR SCORER `");
    arguments_quote(error, options->scorer);
    buf_append_text(error, "` is not supported: use BM25STD");
    return TORC_EINVAL;
}
