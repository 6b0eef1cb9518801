#include "tests/sim/real/lists.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define PIPELINE_MAX 4
#define LONG_LOOP 200000 /* turns of a script's loop, after which a helper has it */

/* ARGV: its number, turns of a loop, then a letter and a key for each step. An append stores the
 * sum of what the script has seen, so a wrong guess of a reply would stay in the list. */
#define SCRIPT                                                                                     \
    "`local seen, sum = {}, 0 "                                                                    \
    "for i = 1, ARGV[2] do end "                                                                   \
    "for i = 3, #ARGV, 2 do "                                                                      \
    "  local step, key, value = ARGV[i], ARGV[i + 1] "                                             \
    "  if step == 'r' then "                                                                       \
    "    value = tonumber(string.match(redis.call('lindex', key, -1) or '0', '%%d+')) "            \
    "  elseif step == 'a' then value = redis.call('rpush', key, ARGV[1] .. ':' .. sum) "           \
    "  elseif step == 'b' then redis.call('rpush', key, ARGV[1] .. ':' .. sum) value = -1 "        \
    "  elseif step == 'p' then redis.call('publish', key, ARGV[1]) "                               \
    "  elseif step == 'm' then redis.call('set', key, 1) "                                         \
    "  else error('on purpose') end "                                                              \
    "  if value then seen[#seen + 1] = value sum = sum + value end "                               \
    "end return seen`"

static struct transaction transactions[TRANSACTIONS_MAX];
static size_t transaction_count;
static unsigned lists_in_use;
static double publishing, watching, lengthening;

/* What was sent for a transaction, by its number. */
static struct sent {
    size_t commands; /* between MULTI and EXEC */
    bool is_spoilt;  /* one of them is wrong on purpose */
} sent[TRANSACTIONS_MAX];

const char *list_key(unsigned list)
{
    static const char *const keys[LISTS] = {"list:{a}0", "list:{b}1", "list:{c}2", "list:{a}3",
                                            "list:{d}4", "list:{e}5", "list:{b}6", "list:{f}7"};
    return keys[list];
}

size_t lists_transaction_count(void)
{
    return transaction_count;
}

struct transaction *lists_transaction(size_t number)
{
    assert(number > 0 && number <= transaction_count);
    return &transactions[number];
}

/* ---- choosing ---- */

static struct transaction *new_transaction(void)
{
    assert(transaction_count + 1 < TRANSACTIONS_MAX);
    struct transaction *transaction = &transactions[++transaction_count];
    transaction->number = (unsigned)transaction_count;
    transaction->span = (struct span){.outcome = OUTCOME_REFUSED}; /* until it is sent */
    return transaction;
}

static void add_step(struct transaction *transaction, unsigned list, bool appends)
{
    transaction->steps[transaction->step_count++] =
        (struct step){.list = list, .appends = appends, .seen = UNSEEN};
}

static void choose_form(struct transaction *transaction)
{
    const size_t commands = transaction->step_count + transaction->publishes + transaction->marks;
    transaction->form = commands == 1 && chance(0.5) ? FORM_COMMAND
                        : chance(0.35)               ? FORM_MULTI
                                                     : (enum form)draw(FORM_MULTI, FORM_COUNT - 1);
}

struct transaction *lists_choose_reads(const unsigned *lists, size_t count)
{
    struct transaction *transaction = new_transaction();
    for (size_t i = 0; i < count; i++) {
        add_step(transaction, lists[i], false);
    }
    choose_form(transaction);
    return transaction;
}

static struct transaction *choose(void)
{
    struct transaction *transaction = new_transaction();
    transaction->publishes = chance(publishing);
    const double appending = chance(0.2) ? 0 : 0.65;
    unsigned unused = (1u << lists_in_use) - 1;
    for (uint64_t left = draw(transaction->publishes ? 0 : 1, 3); left > 0 && unused != 0;) {
        const unsigned list = draw_index(lists_in_use);
        if ((unused & 1u << list) != 0) {
            unused &= ~(1u << list);
            add_step(transaction, list, chance(appending));
            transaction->marks |= transaction->steps[transaction->step_count - 1].appends;
            left--;
        }
    }
    transaction->marks = transaction->marks && scenario.has_events && chance(0.5);
    transaction->ignores_pushes = chance(0.4);
    choose_form(transaction);
    transaction->raises = transaction->form == FORM_SCRIPT && chance(0.1);
    return transaction;
}

/* ---- sending ---- */

/* The tag of its first list, so that a mark adds no slot. */
static char tag_of(const struct transaction *transaction)
{
    return strchr(list_key(transaction->steps[0].list), '{')[1];
}

static size_t queue_commands(struct client *client, const struct transaction *transaction)
{
    for (size_t i = 0; i < transaction->step_count; i++) {
        const char *key = list_key(transaction->steps[i].list);
        if (transaction->steps[i].appends) {
            client_queue(client, "RPUSH %s %u:0", key, transaction->number);
        } else {
            client_queue(client, chance(0.8) ? "LINDEX %s -1" : "LRANGE %s 0 -1", key);
        }
    }
    if (transaction->marks) {
        client_queue(client, "SET mark:%u{%c} 1", transaction->number, tag_of(transaction));
    }
    if (transaction->publishes) {
        client_queue(client, "PUBLISH news %u", transaction->number);
    }
    return transaction->step_count + (size_t)transaction->marks + (size_t)transaction->publishes;
}

static void queue_script(struct client *client, const struct transaction *transaction)
{
    const size_t declared = transaction->form != FORM_UNDECLARED ? transaction->step_count
                            : transaction->step_count > 0        ? draw(0, 1)
                                                                 : 0;
    /* As in Redis, a script that gets OOM keeps the messages that it has sent before. */
    const bool publishes_first = !scenario.memory_is_limited && chance(0.5);
    char keys[128] = "";
    char steps[256] = "";
    APPEND(steps, transaction->publishes && publishes_first ? " p news" : " ");
    for (size_t i = 0; i < transaction->step_count; i++) {
        const struct step *step = &transaction->steps[i];
        APPEND(keys, " %s", i < declared ? list_key(step->list) : "");
        APPEND(steps, " %c %s",
               !step->appends                ? 'r'
               : transaction->ignores_pushes ? 'b'
                                             : 'a',
               list_key(step->list));
    }
    if (transaction->marks) {
        APPEND(steps, " m mark:%u{%c}", transaction->number, tag_of(transaction));
    }
    client_queue(client, "EVAL " SCRIPT " %zu %s %u %d %s %s %s", declared, keys,
                 transaction->number, chance(0.02) ? LONG_LOOP : 0, steps,
                 transaction->publishes && !publishes_first ? "p news" : "",
                 transaction->raises ? "raise now" : "");
}

/* Commands that change no list, but make the transaction long, or refused. Returns how many. */
static size_t queue_extra(struct client *client, struct transaction *transaction)
{
    const unsigned slot = draw_index(4);
    if (chance(0.02)) {
        sent[transaction->number].is_spoilt = true;
        client_queue(client, chance(0.5) ? "NO-SUCH-COMMAND" : "GET");
    } else if (scenario.has_large_values && chance(0.02)) {
        client_queue(client, "SET padding:%u #%u", slot, chance(0.5) ? 600000 : 4000000);
    } else if (lengthening > 0 && chance(lengthening)) {
        /* The expiry uses the time, so the transaction may have to be executed again. */
        client_queue(client, "SET padding:%u #10000%s", slot, chance(0.5) ? " EX 1000" : "");
    } else if (chance(0.05)) {
        client_queue(client, "DEL padding:%u", slot); /* an edit in place would be short */
        client_queue(client, "SETRANGE padding:%u 10000 x", slot);
        return 2;
    } else {
        return 0;
    }
    return 1;
}

void lists_send(struct client *client, struct transaction *transaction)
{
    const enum form form = transaction->form;
    size_t *commands = &sent[transaction->number].commands;
    transaction->span = span_begin();
    transaction->connection = client->connection;
    if (form == FORM_COMMAND) {
        queue_commands(client, transaction);
    } else if (form == FORM_SCRIPT || form == FORM_UNDECLARED) {
        queue_script(client, transaction);
    } else {
        client_queue(client, "MULTI");
        if (form == FORM_MULTI) {
            *commands = queue_commands(client, transaction);
        } else {
            queue_script(client, transaction);
            *commands = 1;
        }
        *commands += client->on_push == NULL ? queue_extra(client, transaction) : 0;
        client_queue(client, "EXEC");
    }
}

/* ---- receiving ---- */

static void note_seen(struct transaction *transaction, const struct reply *items, size_t count)
{
    if (count < transaction->step_count) {
        fail("protocol", "transaction %u gets too few replies", transaction->number);
    }
    for (size_t i = 0; i < transaction->step_count; i++) {
        transaction->steps[i].seen =
            items[i].count > 0 ? items[i].items[items[i].count - 1].number : items[i].number;
    }
}

bool lists_receive(struct client *client, struct transaction *transaction)
{
    static const struct reply nothing = {.text = ""};
    const enum form form = transaction->form;
    const bool in_multi = form == FORM_MULTI || form == FORM_SCRIPT_IN_MULTI;
    const struct sent *what = &sent[transaction->number];
    const struct reply *reply =
        in_multi ? client_read_exec(client, what->commands) : client_read(client);
    if (transaction->raises && reply != NULL && strstr(reply->text, "on purpose") != NULL) {
        return span_end(&transaction->span, client, &nothing);
    }
    if (!span_end(&transaction->span, client, reply)) {
        if (scenario.is_calm && !scenario.memory_is_limited && !what->is_spoilt) {
            fail("errors", "transaction %u is refused: %s", transaction->number, reply->text);
        }
        transaction->watched_at = 0;
        return false;
    }
    if (in_multi && reply->type == REPLY_NIL) {
        if (transaction->watched_at == 0) {
            fail("transactions", "EXEC of %u replies nil, without WATCH", transaction->number);
        }
        transaction->span.outcome = OUTCOME_REFUSED;
        return false;
    }
    reply = form == FORM_SCRIPT_IN_MULTI && reply->count > 0 ? reply->items : reply;
    note_seen(transaction, form == FORM_COMMAND ? reply : reply->items,
              form == FORM_COMMAND ? 1 : reply->count);
    return true;
}

/* ---- clients ---- */

static void check_and_set(struct client *client)
{
    const unsigned first = draw_index(lists_in_use);
    const unsigned lists[] = {first, (first + 1) % lists_in_use};
    const size_t count = draw(1, 2);
    const uint64_t watched_at = world_now();
    const struct reply *watched =
        client_call(client, "WATCH %s %s", list_key(first), count > 1 ? list_key(lists[1]) : "");
    struct transaction *reads[COUNT_OF(lists)];
    (void)outcome_of(client, watched); /* in Redis it does not fail, so clients need not look */
    bool is_ready = client->fd != 0;
    for (size_t i = 0; i < count && is_ready; i++) {
        reads[i] = lists_choose_reads(&lists[i], 1);
        reads[i]->form = FORM_COMMAND;
        lists_send(client, reads[i]);
        is_ready = lists_receive(client, reads[i]);
    }
    if (!is_ready) {
        client_close(client);
        return;
    }
    struct transaction *transaction = choose();
    transaction->form = chance(0.8) ? FORM_MULTI : FORM_SCRIPT_IN_MULTI;
    transaction->raises = false;
    transaction->watched_at = watched_at;
    lists_send(client, transaction);
    (void)lists_receive(client, transaction);
    for (size_t i = 0; i < count; i++) {
        struct step *step = &transaction->steps[transaction->step_count++];
        *step = reads[i]->steps[0];
        step->is_watch = true;
    }
}

static void step(struct client *client)
{
    if (chance(watching)) {
        check_and_set(client);
        return;
    }
    struct transaction *pipeline[PIPELINE_MAX];
    const size_t count = chance(0.8) ? 1 : draw(2, PIPELINE_MAX);
    for (size_t i = 0; i < count; i++) {
        pipeline[i] = choose();
        lists_send(client, pipeline[i]);
    }
    for (size_t i = 0; i < count; i++) {
        (void)lists_receive(client, pipeline[i]);
    }
}

void lists_add_writers(unsigned writer_count, unsigned list_count)
{
    lists_in_use = list_count;
    lengthening = 0;
    publishing = chance(0.5) ? 0.2 : 0.8;
    watching = chance(0.5) ? 0.1 : 0.5;
    for (unsigned i = 0; i < writer_count; i++) {
        scenario_add_client("writer", step);
    }
}

static struct transaction *choose_hot(void)
{
    static const unsigned others[] = {1, 2, 4, 5, 6, 7}; /* not in the slot of list 0 */
    struct transaction *transaction = new_transaction();
    const double appending = chance(0.1) ? 0 : 0.9;
    const unsigned lists[] = {chance(0.8) ? 0 : 3, others[draw_index(COUNT_OF(others))]};
    const unsigned first = draw_index(2);
    add_step(transaction, lists[first], chance(appending));
    add_step(transaction, lists[1 - first], chance(appending));
    transaction->form = FORM_MULTI;
    return transaction;
}

/* Each is a fence, so it comes after those of its connection that were done. */
static void step_on_hot_list(struct client *client)
{
    struct transaction *pipeline[PIPELINE_MAX];
    const size_t count = draw(1, PIPELINE_MAX);
    for (size_t i = 0; i < count; i++) {
        pipeline[i] = choose_hot();
        lists_send(client, pipeline[i]);
    }
    unsigned last_done = 0;
    for (size_t i = 0; i < count; i++) {
        pipeline[i]->follows = last_done;
        last_done = lists_receive(client, pipeline[i]) ? pipeline[i]->number : last_done;
    }
}

void lists_add_hot_writers(unsigned writer_count)
{
    for (unsigned i = 0; i < writer_count; i++) {
        scenario_add_client("hot writer", step_on_hot_list);
    }
}

void lists_make_transactions_long(double share)
{
    lengthening = share;
}

static void start(struct client *client)
{
    (void)client;
    const unsigned writer_count = (unsigned)draw(1, 4);
    lists_add_writers(writer_count, (unsigned)draw(2, LISTS));
}

const struct workload lists_workload = {"lists", 1, start, lists_check};
