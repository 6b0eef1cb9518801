#include "node/index/aggregate/clauses.h"

#include "base/error.h"
#include "node/index/query/arguments.h"
#include "node/resp/number.h"

static const struct shape {
    const char *keyword;
    enum clause_kind kind;
    unsigned fixed;  /* arguments after the keyword */
    bool is_counted; /* then comes a count, and so many arguments */
    bool may_be_named;
} shapes[] = {
    {"load", CLAUSE_LOAD, 0, true, false},      {"groupby", CLAUSE_GROUPBY, 0, true, false},
    {"reduce", CLAUSE_REDUCE, 1, true, true},   {"apply", CLAUSE_APPLY, 1, false, true},
    {"filter", CLAUSE_FILTER, 1, false, false}, {"sortby", CLAUSE_SORTBY, 0, true, false},
    {"max", CLAUSE_MAX, 1, false, false},       {"limit", CLAUSE_LIMIT, 2, false, false},
};

static const char *misplacement(const struct clauses *clauses, enum clause_kind kind)
{
    const enum clause_kind last =
        clauses->count == 0 ? CLAUSE_LOAD : clauses->at[clauses->count - 1].kind;
    if (kind == CLAUSE_REDUCE && last != CLAUSE_GROUPBY && last != CLAUSE_REDUCE) {
        return "REDUCE must follow GROUPBY";
    }
    if (kind == CLAUSE_MAX && last != CLAUSE_SORTBY) {
        return "MAX must follow SORTBY";
    }
    return clauses->count == AGGREGATE_CLAUSES_MAX ? "Too many clauses" : NULL;
}

/* After the keyword. */
static int take_clause(struct clauses *clauses, const struct shape *shape,
                       struct arguments *arguments)
{
    const char *misplaced = misplacement(clauses, shape->kind);
    if (misplaced != NULL) {
        return arguments_refuse(arguments, misplaced);
    }
    struct clause *clause = &clauses->at[clauses->count++];
    *clause = (struct clause){shape->kind, arguments->option, .first = arguments->next};
    const struct bytes *words = NULL;
    int status = arguments_take(arguments, shape->fixed, &words);
    if (shape->kind == CLAUSE_LOAD && arguments_accept(arguments, "*")) {
        clause->kind = CLAUSE_LOAD_ALL;
    } else if (status == 0 && shape->is_counted) {
        uint32_t count = 0;
        words = NULL;
        status = arguments_take_list(arguments, CLAUSE_ARGUMENTS_MAX, &words, &count);
        clause->first = arguments->next - count;
    }
    clause->end = arguments->next;
    if (status == 0 && shape->may_be_named && arguments_accept(arguments, "as")) {
        clause->alias = arguments->next;
        status = arguments_take(arguments, 1, &words);
    }
    return status;
}

/* The reply has all rows, so the size of a page and the life of a cursor do not matter. */
static int take_cursor_options(struct arguments *arguments)
{
    while (arguments_accept(arguments, "count") || arguments_accept(arguments, "maxidle")) {
        arguments->option = arguments->next - 1;
        const struct bytes *word;
        double number; /* redis-py sends MAXIDLE with a decimal point */
        if (arguments_take(arguments, 1, &word) != 0) {
            return TORC_EINVAL;
        }
        if (!parse_double(*word, &number) || number < 0) {
            return arguments_refuse(arguments, "The option needs a number that is not negative");
        }
    }
    return 0;
}

static int take_next(struct clauses *clauses, struct arguments *arguments)
{
    for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
        if (arguments_accept(arguments, shapes[i].keyword)) {
            return take_clause(clauses, &shapes[i], arguments);
        }
    }
    if (arguments_accept(arguments, "withcursor")) {
        clauses->with_cursor = true;
        return take_cursor_options(arguments);
    }
    if (arguments_accept(arguments, "addscores")) {
        clauses->adds_scores = true;
        return 0;
    }
    if (arguments_accept(arguments, "withcount") || arguments_accept(arguments, "withoutcount")) {
        return 0; /* the count is always exact */
    }
    const int status = query_options_take(&clauses->options, arguments->argv, arguments->argc,
                                          &arguments->next, arguments->error);
    return status == TORC_ENOTFOUND ? arguments_refuse(arguments, "Unknown or unsupported argument")
                                    : status;
}

int clauses_parse(struct clauses *clauses, const struct bytes *argv, size_t argc, struct buf *error)
{
    *clauses = (struct clauses){0};
    struct arguments arguments = {.argv = argv, .argc = argc, .next = 3, .error = error};
    int status = 0;
    while (arguments.next < argc && status == 0) {
        arguments.option = arguments.next;
        status = take_next(clauses, &arguments);
    }
    /* redis-py names the scorer TFIDF in every aggregation. Without ADDSCORES it has no effect. */
    return status == 0 && clauses->adds_scores
               ? query_options_check_scorer(&clauses->options, error)
               : status;
}
