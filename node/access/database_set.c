#include "node/access/database_set.h"

#include "node/access/words.h"

#include <inttypes.h>
#include <stdlib.h>

#define LIST_PREFIX "db="

static bool is_list(struct bytes rule)
{
    const size_t size = strlen(LIST_PREFIX);
    return rule.size >= size && bytes_equal_nocase((struct bytes){rule.data, size}, LIST_PREFIX);
}

bool database_set_is_rule(struct bytes rule)
{
    return is_list(rule) || bytes_equal_nocase(rule, "alldbs") ||
           bytes_equal_nocase(rule, "resetdbs");
}

/* As in Valkey, a number may have a sign and leading zeros, and its database need not exist. */
static const char *read_number(struct bytes text, int64_t *out)
{
    const bool negative = text.size > 0 && text.data[0] == '-';
    text = bytes_after(text, negative || (text.size > 0 && text.data[0] == '+') ? 1 : 0);
    *out = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return RULE_SYNTAX_ERROR;
        }
        *out = *out > INT32_MAX ? *out : *out * 10 + (text.data[i] - '0');
    }
    if (*out > INT32_MAX || (negative && *out != 0)) {
        return "The provided database ID is out of range";
    }
    return text.size == 0 ? RULE_SYNTAX_ERROR : NULL;
}

static int compare_numbers(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a;
    const int64_t right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

static const char *read_list(struct database_set *set, struct bytes list)
{
    set->numbers = malloc((list.size / 2 + 1) * sizeof(*set->numbers));
    if (set->numbers == NULL) {
        return "Out of memory";
    }
    size_t count = 0;
    for (size_t begin = 0, end = 0; end <= list.size; end++) {
        if (end == list.size || list.data[end] == ',') {
            const char *fault =
                read_number((struct bytes){list.data + begin, end - begin}, &set->numbers[count++]);
            if (fault != NULL) {
                return fault;
            }
            begin = end + 1;
        }
    }
    qsort(set->numbers, count, sizeof(*set->numbers), compare_numbers);
    for (size_t i = 0; i < count; i++) {
        if (set->count == 0 || set->numbers[i] != set->numbers[set->count - 1]) {
            set->numbers[set->count++] = set->numbers[i];
        }
    }
    return NULL;
}

const char *database_set_apply(struct database_set *set, struct bytes rule)
{
    database_set_deinit(set);
    set->limited = !bytes_equal_nocase(rule, "alldbs");
    return is_list(rule) ? read_list(set, bytes_after(rule, strlen(LIST_PREFIX))) : NULL;
}

void database_set_deinit(struct database_set *set)
{
    free(set->numbers);
    *set = (struct database_set){0};
}

bool database_set_has(const struct database_set *set, int64_t number)
{
    return !set->limited || (set->count > 0 && bsearch(&number, set->numbers, set->count,
                                                       sizeof(number), compare_numbers) != NULL);
}

void database_set_describe(const struct database_set *set, struct buf *out)
{
    for (size_t i = 0; i < set->count; i++) {
        buf_append_format(out, "%s%" PRId64, i == 0 ? " " LIST_PREFIX : ",", set->numbers[i]);
    }
}
