#include "base/linked_list.h"

#include "base/prng.h"

#include <check.h>
#include <stdlib.h>

#define ELEMENTS 12
#define STEPS 20000

struct element {
    struct element *next, *previous;
    struct element *other_next, *other_previous; /* of a second list */
};

/* What the list should hold, in order. */
struct model {
    struct element *items[ELEMENTS];
    size_t count;
};

static void model_insert(struct model *model, size_t place, struct element *element)
{
    for (size_t i = model->count++; i > place; i--) {
        model->items[i] = model->items[i - 1];
    }
    model->items[place] = element;
}

static size_t model_find(const struct model *model, const struct element *element)
{
    size_t place = 0;
    while (place < model->count && model->items[place] != element) {
        place++;
    }
    return place;
}

static void expect(const struct element *first, const struct model *model)
{
    size_t count = 0;
    for (const struct element *at = first; at != NULL; at = at->next) {
        ck_assert_uint_lt(count, model->count);
        ck_assert_ptr_eq(at, model->items[count]);
        ck_assert_ptr_eq(at->previous, model->items[(count + model->count - 1) % model->count]);
        count++;
    }
    ck_assert_uint_eq(count, model->count);
    ck_assert_ptr_eq(LIST_LAST(first, previous),
                     model->count == 0 ? NULL : model->items[model->count - 1]);
}

START_TEST(it_is_as_an_array)
{
    struct element elements[ELEMENTS] = {0};
    struct element *first = NULL;
    struct model model = {.count = 0};
    struct prng prng;
    prng_init(&prng, 7);
    for (unsigned step = 0; step < STEPS; step++) {
        struct element *element = &elements[prng_below(&prng, ELEMENTS)];
        size_t place = model_find(&model, element);
        if (place < model.count) {
            LIST_REMOVE(first, element, next, previous);
            ck_assert(element->next == NULL && element->previous == NULL);
            for (model.count--; place < model.count; place++) {
                model.items[place] = model.items[place + 1];
            }
        } else if (prng_below(&prng, 3) == 0) {
            LIST_APPEND(first, element, next, previous);
            model_insert(&model, model.count, element);
        } else if (prng_below(&prng, 2) == 0) {
            LIST_PREPEND(first, element, next, previous);
            model_insert(&model, 0, element);
        } else {
            size_t behind = prng_below(&prng, model.count + 1);
            struct element *before = behind == 0 ? NULL : model.items[behind - 1];
            LIST_INSERT(first, before, element, next, previous);
            model_insert(&model, behind, element);
        }
        expect(first, &model);
    }
}
END_TEST

START_TEST(an_element_can_be_in_two_lists)
{
    struct element elements[2] = {0};
    struct element *one = NULL;
    struct element *other = NULL;
    LIST_APPEND(one, &elements[0], next, previous);
    LIST_APPEND(one, &elements[1], next, previous);
    LIST_APPEND(other, &elements[1], other_next, other_previous);
    LIST_REMOVE(one, &elements[1], next, previous);
    ck_assert_ptr_eq(one, &elements[0]);
    ck_assert_ptr_null(one->next);
    ck_assert_ptr_eq(other, &elements[1]);
    ck_assert_ptr_eq(LIST_LAST(other, other_previous), &elements[1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("list");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, it_is_as_an_array);
    tcase_add_test(tests, an_element_can_be_in_two_lists);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
