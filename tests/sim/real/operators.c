/* What else reaches a node in production: the commands of operators and tools, large values, and
 * clients that do not read. They must end, and must not disturb what the other checkers see. */
#include "tests/sim/real/causes.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define OTHER_DATABASE 7
#define LARGE_WRITES_MAX 6 /* in a run: they take most of its time */

static bool concerns_every_node(const char *command)
{
    return strcmp(command, "FLUSHDB") == 0 || strcmp(command, "CLIENT LIST") == 0 ||
           strcmp(command, "PUBSUB NUMSUB news") == 0;
}

/* Such a command waits for the view that takes a stopped node out, and on slow disks that may take
 * too long: see "Slow state directories" in node/control/README.md. */
static bool has_waited_for_stopped_node(const struct reply *reply)
{
    return reply != NULL && reply->type == REPLY_FAILURE && machines_have_slow_syncs() &&
           (strncmp(reply->text, "UNCERTAIN", strlen("UNCERTAIN")) == 0 ||
            strncmp(reply->text, "TRYAGAIN", strlen("TRYAGAIN")) == 0) &&
           causes_explain(SYMPTOM_SILENT_NODE, reply->asking.host, reply->asking.began);
}

static void call(struct client *client, const char *command)
{
    const struct reply *reply = client_call(client, "%s", command);
    if (!concerns_every_node(command) || !has_waited_for_stopped_node(reply)) {
        (void)outcome_of(client, reply);
    }
}

static void operate(struct client *client)
{
    static const char *const commands[] = {"CLUSTER SLOT-STATS SLOTSRANGE 0 63",
                                           "CLUSTER COUNTKEYSINSLOT 3",
                                           "CLUSTER GETKEYSINSLOT 3 10",
                                           "CLUSTER NODES",
                                           "DBSIZE",
                                           "KEYS list:*",
                                           "SCAN 0 COUNT 20",
                                           "RANDOMKEY",
                                           "INFO keyspace stats clients",
                                           "CLIENT LIST",
                                           "CLIENT PAUSE 5 WRITE",
                                           "CONFIG SET slowlog-max-len 100",
                                           "SCRIPT FLUSH",
                                           "SCRIPT LOAD `return 1`",
                                           "PUBSUB NUMSUB news",
                                           "MGET padding:0 queue:0 set:0",
                                           "WAIT 1 10"};
    scenario.has_pauses = true;
    call(client, commands[draw_index(COUNT_OF(commands))]);
}

static void use_other_database(struct client *client)
{
    if (outcome_of(client, client_call(client, "SELECT %d", OTHER_DATABASE)) == OUTCOME_DONE) {
        (void)outcome_of(client, client_call(client, "MSET list:{a}0 1 queue:0 1 set:0 1"));
        call(client, chance(0.5) ? "FLUSHDB" : "DEL list:{a}0");
    }
    client_close(client);
}

static void step(struct client *client)
{
    (chance(0.9) ? operate : use_other_database)(client);
}

static void start_operators(struct client *client)
{
    (void)client;
    scenario_add_client("operator", step);
}

const struct workload operators_workload = {"operators", 0.3, start_operators, NULL};

/* ---- large values ---- */

static void read_late(struct client *client, unsigned key)
{
    for (unsigned i = 0; i < 3; i++) {
        client_queue(client, "GET padding:%u", key);
    }
    client_send(client);
    fiber_sleep(draw(0, 50 * MS));
    for (unsigned i = 0; i < 3; i++) {
        (void)outcome_of(client, client_read(client));
    }
}

static void write_large(struct client *client)
{
    static unsigned count;
    while (scenario.is_setting_up && scenario.memory_is_limited) {
        fiber_sleep(10 * MS); /* or the other workloads' first keys may be refused */
    }
    const unsigned key = draw_index(4);
    if (++count > LARGE_WRITES_MAX) {
        (void)outcome_of(client, client_call(client, "DEL padding:%u", key));
    } else if (chance(0.2)) {
        read_late(client, key);
    } else {
        (void)outcome_of(client, client_call(client, "SET padding:%u #%u EX 1000", key,
                                             (unsigned)draw(600000, 1200000)));
    }
}

static void start_large(struct client *client)
{
    (void)client;
    if (scenario.has_large_values) {
        /* For the replies that it leaves unread. */
        scenario_add_client("uploader", write_large)->may_be_closed = scenario.memory_is_limited;
        scenario_add_client("operator", operate);
    }
}

const struct workload large_workload = {"large values", 1, start_large, NULL};
