/*
 * Intrusive doubly linked lists: adding allocates nothing, and removing needs no search. An element
 * has two pointers to its own type, with any names, so that it can be in several lists. A list is a
 * pointer to its first element, or NULL if it is empty.
 *
 *      struct client { struct client *next, *previous; ... } *clients;
 *
 *      LIST_APPEND(clients, client, next, previous);
 *      for (struct client *at = clients; at != NULL; at = at->next) { ... }
 *
 * `next` of the last element is NULL. `previous` of the first element is the last element, which
 * makes appending O(1). The owner of the list guards it. The macros evaluate their arguments more
 * than once.
 */
#ifndef TORC_BASE_LINKED_LIST_H
#define TORC_BASE_LINKED_LIST_H

#include <stddef.h>

/* The last element; NULL: there is none. */
#define LIST_LAST(first, previous) ((first) == NULL ? NULL : (first)->previous)

/* Puts the element, which is in no such list, behind `before`, which is in this one; NULL: in front
 * of all others. */
#define LIST_INSERT(first, before, element, next, previous)                                        \
    do {                                                                                           \
        if ((before) != NULL) {                                                                    \
            (element)->previous = (before);                                                        \
            (element)->next = (before)->next;                                                      \
            (before)->next = (element);                                                            \
        } else {                                                                                   \
            (element)->previous = (first) == NULL ? (element) : (first)->previous;                 \
            (element)->next = (first);                                                             \
            (first) = (element);                                                                   \
        }                                                                                          \
        if ((element)->next != NULL) {                                                             \
            (element)->next->previous = (element);                                                 \
        } else {                                                                                   \
            (first)->previous = (element);                                                         \
        }                                                                                          \
    } while (0)

#define LIST_PREPEND(first, element, next, previous)                                               \
    do {                                                                                           \
        (element)->previous = (first) == NULL ? (element) : (first)->previous;                     \
        (element)->next = (first);                                                                 \
        if ((first) != NULL) {                                                                     \
            (first)->previous = (element);                                                         \
        }                                                                                          \
        (first) = (element);                                                                       \
    } while (0)

#define LIST_APPEND(first, element, next, previous)                                                \
    do {                                                                                           \
        (element)->next = NULL;                                                                    \
        if ((first) == NULL) {                                                                     \
            (first) = (element);                                                                   \
        } else {                                                                                   \
            (element)->previous = (first)->previous;                                               \
            (first)->previous->next = (element);                                                   \
        }                                                                                          \
        (first)->previous = (element);                                                             \
    } while (0)

/* Takes out an element that is in this list. */
#define LIST_REMOVE(first, element, next, previous)                                                \
    do {                                                                                           \
        if ((element) == (first)) {                                                                \
            (first) = (element)->next;                                                             \
        } else {                                                                                   \
            (element)->previous->next = (element)->next;                                           \
        }                                                                                          \
        if ((element)->next != NULL) {                                                             \
            (element)->next->previous = (element)->previous;                                       \
        } else if ((first) != NULL) {                                                              \
            (first)->previous = (element)->previous;                                               \
        }                                                                                          \
        (element)->next = NULL;                                                                    \
        (element)->previous = NULL;                                                                \
    } while (0)

#endif
