/* Strict serializability. The lists give the order of the appends, and a read lies between the
 * append that it saw and the next one. Each transaction must find a moment between its request and
 * its reply that agrees with all of that (Adya 1999). */
#include "tests/sim/real/groups.h"
#include "tests/sim/real/lists.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct reply lists[LISTS]; /* as they are at the end */

static struct place {
    size_t in_list[LISTS]; /* from 1 on; 0 = it is not there */
    struct edge *later;    /* those that must come after it */
    unsigned earlier_count;
    uint64_t earliest;
    unsigned earliest_after; /* the transaction that makes it so late */
} * places;

struct edge {
    struct edge *next;
    unsigned number;
};

/* Who has made the list so long; 0 = nobody. */
static unsigned writer_of(unsigned list, size_t length)
{
    return length == 0 || length > lists[list].count
               ? 0
               : (unsigned)lists[list].items[length - 1].number;
}

const struct transaction *lists_next_writer(unsigned list, size_t number)
{
    const unsigned next = writer_of(list, places[number].in_list[list] + 1);
    return next == 0 ? NULL : lists_transaction(next);
}

static unsigned append_count(const struct transaction *transaction)
{
    unsigned count = 0;
    for (size_t i = 0; i < transaction->step_count; i++) {
        count += transaction->steps[i].appends;
    }
    return count;
}

bool lists_may_have_run(const struct transaction *transaction)
{
    const enum outcome outcome = transaction->span.outcome;
    return outcome != OUTCOME_REFUSED && (outcome == OUTCOME_PARTIAL || transaction->appended > 0 ||
                                          append_count(transaction) == 0);
}

/* ---- each transaction by itself ---- */

static void read_back(struct client *client)
{
    client_queue(client, "MULTI");
    for (unsigned list = 0; list < LISTS; list++) {
        client_queue(client, "LRANGE %s 0 -1", list_key(list));
    }
    client_queue(client, "EXEC");
    const struct reply *all = must(client, client_read_exec(client, LISTS));
    for (unsigned list = 0; list < LISTS; list++) {
        lists[list] = all->items[list];
        for (size_t length = 1; length <= lists[list].count; length++) {
            const unsigned number = writer_of(list, length);
            if (places[number].in_list[list] != 0) {
                fail("transactions", "%u has appended to %s twice", number, list_key(list));
            }
            places[number].in_list[list] = length;
            lists_transaction(number)->appended++;
        }
    }
}

static void check_all_or_nothing(const struct transaction *transaction)
{
    const enum outcome outcome = transaction->span.outcome;
    const bool whole = transaction->appended == append_count(transaction);
    if (outcome == OUTCOME_DONE      ? !whole
        : outcome == OUTCOME_REFUSED ? transaction->appended > 0
                                     : outcome == OUTCOME_UNKNOWN && transaction->appended > 0 &&
                                           !whole && !scenario.allocations_fail) {
        fail("transactions", "%u of the %u appends of %u are there, and it was %s",
             transaction->appended, append_count(transaction), transaction->number,
             outcome == OUTCOME_DONE      ? "done"
             : outcome == OUTCOME_REFUSED ? "refused"
                                          : "not answered");
    }
}

static void check_replies(const struct transaction *transaction)
{
    const bool is_script = transaction->form != FORM_COMMAND && transaction->form != FORM_MULTI;
    int64_t sum = 0;
    for (size_t i = 0; i < transaction->step_count && !transaction->raises; i++) {
        const struct step *step = &transaction->steps[i];
        const size_t length = places[transaction->number].in_list[step->list];
        if (step->appends && step->seen != UNSEEN && (size_t)step->seen != length) {
            fail("transactions", "%u was told that %s has the length %lld, and is at %zu",
                 transaction->number, list_key(step->list), (long long)step->seen, length);
        }
        const char *stored = step->appends ? lists[step->list].items[length - 1].text : NULL;
        if (stored != NULL && is_script && strtoll(strchr(stored, ':') + 1, NULL, 10) != sum) {
            fail("transactions", "script %u has stored %s, but replied what makes %lld",
                 transaction->number, stored, (long long)sum);
        }
        sum += step->seen;
    }
}

/* Without a fault, EXEC may reply nil only if a watched list has changed or moved. */
static void check_abort(const struct transaction *transaction)
{
    for (size_t i = 0; i < transaction->step_count; i++) {
        const struct step *step = &transaction->steps[i];
        if (step->is_watch && groups_may_have_moved(list_key(step->list), transaction->watched_at,
                                                    transaction->span.ended)) {
            return;
        }
        for (size_t length = 1; step->is_watch && length <= lists[step->list].count; length++) {
            const struct span *write = &lists_transaction(writer_of(step->list, length))->span;
            if (write->ended >= transaction->watched_at &&
                write->began <= transaction->span.ended) {
                return;
            }
        }
    }
    fail("transactions", "EXEC of %u replies nil, and no watched key has changed",
         transaction->number);
}

/* ---- their order ---- */

static void order(unsigned first, unsigned second)
{
    if (first != 0 && second != 0 && first != second) {
        struct edge *edge = world_allocate(sizeof(*edge));
        *edge = (struct edge){places[first].later, second};
        places[first].later = edge;
        places[second].earlier_count++;
    }
}

static void order_steps(const struct transaction *transaction)
{
    order(transaction->follows, transaction->number);
    for (size_t i = 0; i < transaction->step_count; i++) {
        const struct step *step = &transaction->steps[i];
        if (step->appends) {
            const size_t length = places[transaction->number].in_list[step->list];
            order(length == 0 ? 0 : writer_of(step->list, length - 1), transaction->number);
        } else if (step->seen != UNSEEN) {
            const size_t length = places[step->seen].in_list[step->list];
            if (step->seen != 0 && length == 0) {
                fail("transactions", "%u has read an append of %lld to %s that is gone",
                     transaction->number, (long long)step->seen, list_key(step->list));
            }
            order((unsigned)step->seen, transaction->number);
            order(transaction->number, writer_of(step->list, length + 1));
        }
    }
}

/* One that must come before it, and has found no moment either. */
static size_t stuck_before(size_t number, size_t count)
{
    for (size_t other = 1; other <= count; other++) {
        for (const struct edge *edge = places[other].later; edge != NULL; edge = edge->next) {
            if (edge->number == number && places[other].earlier_count > 0) {
                return other;
            }
        }
    }
    abort();
}

static _Noreturn void fail_circle(size_t count)
{
    size_t first = 1;
    while (places[first].earlier_count == 0) {
        first++;
    }
    for (size_t i = 0; i < count; i++) {
        first = stuck_before(first, count); /* after so many steps it is in the circle */
    }
    char circle[128] = "";
    size_t at = first;
    do {
        at = stuck_before(at, count);
        APPEND(circle, " after %zu", at);
    } while (at != first);
    fail("transactions", "what they have seen puts %zu%s", first, circle);
}

/* Gives each the earliest moment that it can have, those with nothing before them first. */
static void find_moments(size_t count)
{
    unsigned *ready = world_allocate((count + 1) * sizeof(*ready));
    size_t ready_count = 0;
    for (unsigned number = 1; number <= count; number++) {
        places[number].earliest = lists_transaction(number)->span.began;
        if (places[number].earlier_count == 0) {
            ready[ready_count++] = number;
        }
    }
    for (size_t i = 0; i < ready_count; i++) {
        const struct place *place = &places[ready[i]];
        if (place->earliest > lists_transaction(ready[i])->span.ended) {
            fail("transactions", "%u comes after %u, but was answered before that could begin",
                 ready[i], place->earliest_after);
        }
        for (const struct edge *edge = place->later; edge != NULL; edge = edge->next) {
            struct place *later = &places[edge->number];
            if (later->earliest < place->earliest) {
                later->earliest = place->earliest;
                later->earliest_after = ready[i];
            }
            if (--later->earlier_count == 0) {
                ready[ready_count++] = edge->number;
            }
        }
    }
    if (ready_count < count) {
        fail_circle(count);
    }
}

void lists_check(struct client *client)
{
    const size_t count = lists_transaction_count();
    places = world_allocate((count + 1) * sizeof(*places));
    read_back(client);
    for (size_t number = 1; number <= count; number++) {
        const struct transaction *transaction = lists_transaction(number);
        const enum outcome outcome = transaction->span.outcome;
        check_all_or_nothing(transaction);
        if (outcome == OUTCOME_DONE) {
            check_replies(transaction);
        }
        if (outcome == OUTCOME_DONE || transaction->appended > 0) {
            order_steps(transaction);
        }
        if (outcome == OUTCOME_REFUSED && transaction->watched_at != 0 && scenario.is_calm) {
            check_abort(transaction);
        }
    }
    find_moments(count);
}
