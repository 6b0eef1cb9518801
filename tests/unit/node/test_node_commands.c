/* The commands about connections and the node, asked of a node that is put together by
 * hand: no thread runs, no socket is open, and what would wake a worker is only noted. */
#include "tests/unit/node/support/command_fixture.h"

#include <unistd.h>

#define SYNTAX "-ERR syntax error\r\n"

/* ---- connection ---- */

START_TEST(test_simple)
{
    struct fixture *fixture = fixture_create();
    EXPECT("PING", "+PONG\r\n");
    EXPECT("PING hi", "$2\r\nhi\r\n");
    EXPECT("PING a b", "-ERR wrong number of arguments for 'ping' command\r\n");
    EXPECT("ECHO hi", "$2\r\nhi\r\n");
    EXPECT("SELECT 0", "+OK\r\n");
    EXPECT("SELECT 16", "-ERR DB index is out of range\r\n");
    EXPECT("SELECT x", "-ERR value is not an integer or out of range\r\n");
    EXPECT("ASKING", "+OK\r\n");
    EXPECT("READONLY", "+OK\r\n");
    ck_assert(fixture->sessions[0].readonly);
    EXPECT("READWRITE", "+OK\r\n");
    ck_assert(!fixture->sessions[0].readonly);
    ck_assert(!fixture->sessions[0].close_after_reply);
    EXPECT("QUIT", "+OK\r\n");
    ck_assert(fixture->sessions[0].close_after_reply);
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_select)
{
    struct fixture *fixture = fixture_create();
    const struct session *session = &fixture->sessions[0];
    EXPECT("SELECT 1", "-" CALL_NOT_JOINED "\r\n");
    atomic_store(&fixture->node.epoch, 1);
    EXPECT("SELECT 15", "+OK\r\n");
    EXPECT("SELECT 16", "-ERR DB index is out of range\r\n");
    EXPECT("SELECT -1", "-ERR DB index is out of range\r\n");
    ck_assert_uint_eq(atomic_load(&session->database), 15);
    expect_part(fixture, "CLIENT INFO", " db=15 ");
    EXPECT("RESET", "+RESET\r\n");
    ck_assert_uint_eq(atomic_load(&session->database), 0);
    ck_assert_uint_eq(atomic_load(&session->modes), 0);
    fixture->sessions[0].access = ACCESS_DIRECT;
    EXPECT("SELECT 0", "+OK\r\n");
    EXPECT("SELECT 1", "-ERR SELECT is not allowed in cluster mode\r\n");
    EXPECT("SELECT x", "-ERR value is not an integer or out of range\r\n");
    EXPECT("SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_hello)
{
    struct fixture *fixture = fixture_create();
    EXPECT("HELLO x", "-ERR Protocol version is not an integer or out of range\r\n");
    EXPECT("HELLO 4", "-NOPROTO unsupported protocol version\r\n");
    EXPECT("HELLO 1", "-NOPROTO unsupported protocol version\r\n");
    EXPECT("HELLO 3 foo", "-ERR Syntax error in HELLO option 'foo'\r\n");
    EXPECT("HELLO 3 SETNAME", "-ERR Syntax error in HELLO option 'SETNAME'\r\n");
    EXPECT("HELLO 3 AUTH default", "-ERR Syntax error in HELLO option 'AUTH'\r\n");
    EXPECT("HELLO 3 SETNAME n AUTH bob x",
           "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
    ck_assert_int_eq(fixture->sessions[0].protocol, 2); /* no failure changed anything */
    ck_assert_str_eq(fixture->sessions[0].name, "");
    expect_part(fixture, "HELLO",
                "*16\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n"
                "$5\r\nproto\r\n:2\r\n$2\r\nid\r\n:11\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n"
                "$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*3\r\n");
    expect_part(fixture, "HELLO", "$12\r\ntorc_version\r\n$6\r\n0.10.0\r\n");
    expect_part(fixture, "HELLO 3 AUTH default secret SETNAME me", "%8\r\n");
    ck_assert_int_eq(fixture->sessions[0].protocol, 3);
    ck_assert_int_eq(atomic_load(&fixture->sessions[0].protocol_shown), 3);
    ck_assert_str_eq(fixture->sessions[0].name, "me");
    fixture->sessions[0].no_touch = true;
    fixture->sessions[0].reply_mode = REPLY_OFF;
    EXPECT("RESET", "+RESET\r\n");
    ck_assert_int_eq(fixture->sessions[0].protocol, 2);
    ck_assert_str_eq(fixture->sessions[0].name, "");
    ck_assert(!fixture->sessions[0].no_touch);
    ck_assert_int_eq(fixture->sessions[0].reply_mode, REPLY_ON);
    fixture_destroy(fixture);
}
END_TEST

/* ---- CLIENT ---- */

START_TEST(test_client_own)
{
    struct fixture *fixture = fixture_create();
    EXPECT("CLIENT ID", ":11\r\n");
    EXPECT("CLIENT GETNAME", "$-1\r\n");
    EXPECT("CLIENT SETNAME me", "+OK\r\n");
    EXPECT("CLIENT GETNAME", "$2\r\nme\r\n");
    EXPECT("CLIENT SETNAME a~b",
           "-ERR Client names cannot contain spaces, newlines or special characters.\r\n");
    EXPECT("CLIENT GETNAME", "$2\r\nme\r\n");
    EXPECT("CLIENT SETINFO lib-name redis-py", "+OK\r\n");
    EXPECT("CLIENT SETINFO LIB-VER 5.0", "+OK\r\n");
    EXPECT("CLIENT SETINFO colour red", "-ERR Unrecognized option 'colour'\r\n");
    expect_part(fixture, "CLIENT SETINFO lib-ver a~b", "-ERR lib-ver cannot contain spaces");
    ck_assert_str_eq(fixture->sessions[0].library_name, "redis-py");
    ck_assert_str_eq(fixture->sessions[0].library_version, "5.0");
    EXPECT("CLIENT NO-EVICT on", "+OK\r\n");
    ck_assert(atomic_load(&fixture->sessions[0].no_evict));
    EXPECT("CLIENT NO-EVICT maybe", SYNTAX);
    EXPECT("CLIENT NO-TOUCH on", "+OK\r\n");
    ck_assert(fixture->sessions[0].no_touch);
    EXPECT("CLIENT REPLY skip", "+OK\r\n");
    ck_assert_int_eq(fixture->sessions[0].reply_mode, REPLY_SKIP_NEXT);
    EXPECT("CLIENT REPLY off", "+OK\r\n");
    EXPECT("CLIENT REPLY skip", "+OK\r\n"); /* off stays off */
    ck_assert_int_eq(fixture->sessions[0].reply_mode, REPLY_OFF);
    EXPECT("CLIENT REPLY on", "+OK\r\n");
    ck_assert_int_eq(fixture->sessions[0].reply_mode, REPLY_ON);
    EXPECT("CLIENT REPLY foo", SYNTAX);
    EXPECT("CLIENT GETREDIR", ":-1\r\n");
    EXPECT("CLIENT UNBLOCK 12", ":0\r\n");
    EXPECT("CLIENT UNBLOCK 12 ERROR", ":0\r\n");
    expect_part(fixture, "CLIENT UNBLOCK 12 foo", "-ERR CLIENT UNBLOCK reason");
    EXPECT("CLIENT TRACKINGINFO", "*6\r\n$5\r\nflags\r\n*1\r\n$3\r\noff\r\n$8\r\nredirect\r\n:-1\r"
                                  "\n$8\r\nprefixes\r\n*0\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_client_list)
{
    struct fixture *fixture = fixture_create();
    const struct command *get = command_find(fixture->node.commands, BYTES_LITERAL("get"));
    atomic_store(&fixture->sessions[1].last_command, get);
    snprintf(fixture->sessions[1].name, sizeof(fixture->sessions[1].name), "two");
    expect_part(fixture, "CLIENT LIST",
                "id=12 addr=10.0.0.2:5000 laddr=10.0.0.9:7001 fd=6 name=two age=120 idle=5 flags=N "
                "capa= db=0 ");
    expect_part(fixture, "CLIENT LIST", " cmd=get user=default redir=-1 resp=2 ");
    expect_part(fixture, "CLIENT LIST",
                "id=13 addr=10.0.0.3:5000 laddr=10.0.0.9:7001 fd=7 name= "
                "age=180 idle=5 flags=S ");
    ck_assert_ptr_null(strstr(ask(fixture, "CLIENT LIST TYPE normal"), "id=13"));
    ck_assert_ptr_null(strstr(ask(fixture, "CLIENT LIST TYPE replica"), "id=12"));
    EXPECT("CLIENT LIST TYPE pubsub", "$0\r\n\r\n");
    ck_assert_ptr_null(strstr(ask(fixture, "CLIENT LIST ID 13 11 99"), "id=12"));
    expect_part(fixture, "CLIENT LIST ID 13 11 99", "id=13");
    expect_part(fixture, "CLIENT LIST ID 13 11 99", "id=11");
    expect_part(fixture, "CLIENT INFO", "id=11 ");
    EXPECT("CLIENT LIST ID x", "-ERR Invalid client ID\r\n");
    EXPECT("CLIENT LIST ID", SYNTAX);
    EXPECT("CLIENT LIST foo", SYNTAX);
    EXPECT("CLIENT LIST TYPE foo", "-ERR Unknown client type 'foo'\r\n");
    fixture->protocol = 3;
    ck_assert_int_eq(ask(fixture, "CLIENT INFO")[0], '=');
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_transactions)
{
    struct fixture *fixture = fixture_create();
    EXPECT("EXEC", "-ERR EXEC without MULTI\r\n");
    EXPECT("DISCARD", "-ERR DISCARD without MULTI\r\n");
    EXPECT("MULTI", "+OK\r\n");
    EXPECT("MULTI", "-ERR MULTI calls can not be nested\r\n");
    expect_part(fixture, "CLIENT INFO", " flags=x ");
    expect_part(fixture, "CLIENT INFO", " multi=0 ");
    EXPECT("WATCH a", "-ERR WATCH inside MULTI is not allowed\r\n");
    EXPECT("DISCARD", "+OK\r\n");
    expect_part(fixture, "CLIENT INFO", " multi=-1 ");
    EXPECT("MULTI", "+OK\r\n");
    EXPECT("DISCARD", "+OK\r\n");
    EXPECT("MULTI", "+OK\r\n");
    EXPECT("RESET", "+RESET\r\n");
    EXPECT("EXEC", "-ERR EXEC without MULTI\r\n");
    fixture_destroy(fixture);
}
END_TEST

/* Who is to be closed, and that their workers, and no others, are made to look. */
static void expect_killed(struct fixture *fixture, bool first, bool second, bool third)
{
    ck_assert_int_eq(fixture->sessions[0].close_after_reply, first);
    ck_assert(!atomic_load(&fixture->sessions[0].kill_wanted));
    ck_assert_int_eq(atomic_exchange(&fixture->sessions[1].kill_wanted, false), second);
    ck_assert_int_eq(atomic_exchange(&fixture->sessions[2].kill_wanted, false), third);
    ck_assert_int_eq(atomic_exchange(&fixture->workers[1].look_at_clients, false), second);
    ck_assert_int_eq(atomic_exchange(&fixture->workers[0].look_at_clients, false), third);
    fixture->sessions[0].close_after_reply = false;
}

START_TEST(test_client_kill)
{
    struct fixture *fixture = fixture_create();
    EXPECT("CLIENT KILL 10.0.0.2:5000", "+OK\r\n");
    expect_killed(fixture, false, true, false);
    EXPECT("CLIENT KILL 10.0.0.1:5000", "+OK\r\n"); /* oneself, in the old form */
    expect_killed(fixture, true, false, false);
    EXPECT("CLIENT KILL 10.0.0.7:5000", "-ERR No such client\r\n");
    EXPECT("CLIENT KILL ID 12", ":1\r\n");
    EXPECT("CLIENT KILL ID 12", ":0\r\n"); /* although it is not closed yet */
    EXPECT("CLIENT LIST ID 12", "$0\r\n\r\n");
    expect_killed(fixture, false, true, false);
    EXPECT("CLIENT KILL ID 11", ":0\r\n");
    expect_killed(fixture, false, false, false);
    EXPECT("CLIENT KILL ID 11 SKIPME no", ":1\r\n");
    expect_killed(fixture, true, false, false);
    EXPECT("CLIENT KILL LADDR 10.0.0.9:7001", ":2\r\n");
    expect_killed(fixture, false, true, true);
    EXPECT("CLIENT KILL TYPE normal SKIPME no", ":2\r\n");
    expect_killed(fixture, true, true, false);
    EXPECT("CLIENT KILL TYPE normal ADDR 10.0.0.3:5000", ":0\r\n"); /* all must hold */
    expect_killed(fixture, false, false, false);
    EXPECT("CLIENT KILL MAXAGE 150", ":0\r\n"); /* other nodes must be asked for */
    expect_killed(fixture, false, false, false);
    EXPECT("CLIENT KILL MAXAGE 150 TYPE replica", ":1\r\n");
    expect_killed(fixture, false, false, true);
    EXPECT("CLIENT KILL USER default", ":1\r\n");
    expect_killed(fixture, false, true, false);
    EXPECT("CLIENT KILL USER bob", "-ERR No such user 'bob'\r\n");
    EXPECT("CLIENT KILL ID 0", "-ERR client-id should be greater than 0\r\n");
    EXPECT("CLIENT KILL TYPE foo", "-ERR Unknown client type 'foo'\r\n");
    EXPECT("CLIENT KILL foo bar", SYNTAX);
    EXPECT("CLIENT KILL ID 12 SKIPME", SYNTAX);
    EXPECT("CLIENT KILL ID 12 SKIPME maybe", SYNTAX);
    expect_killed(fixture, false, false, false);
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_client_pause)
{
    struct fixture *fixture = fixture_create();
    EXPECT("CLIENT PAUSE x", "-ERR timeout is not an integer or out of range\r\n");
    EXPECT("CLIENT PAUSE -1", "-ERR timeout is negative\r\n");
    EXPECT("CLIENT PAUSE 9223372036854775807", "-ERR timeout is out of range\r\n");
    EXPECT("CLIENT PAUSE 10 foo", "-ERR CLIENT PAUSE mode must be WRITE or ALL\r\n");
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_until_ms), 0);
    EXPECT("CLIENT PAUSE 10 WRITE", "+OK\r\n");
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_until_ms), NOW_MS + 10);
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_all_until_ms), 0);
    EXPECT("CLIENT PAUSE 20", "+OK\r\n");
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_until_ms), NOW_MS + 20);
    EXPECT("CLIENT PAUSE 9000 WRITE", "+OK\r\n");
    EXPECT("CLIENT PAUSE 10 WRITE", "+OK\r\n");
    EXPECT("CLIENT PAUSE 5 ALL", "+OK\r\n");
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_until_ms), NOW_MS + 9000);
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_all_until_ms), NOW_MS + 20);
    EXPECT("CLIENT UNPAUSE", "+OK\r\n");
    ck_assert_uint_eq(atomic_load(&fixture->node.pause_until_ms), 0);
    ck_assert(atomic_load(&fixture->workers[0].look_at_clients));
    ck_assert(atomic_load(&fixture->workers[1].look_at_clients));
    fixture_destroy(fixture);
}
END_TEST

/* ---- server ---- */

START_TEST(test_config)
{
    struct fixture *fixture = fixture_create();
    struct config *config = &fixture->node.config;
    EXPECT("CONFIG GET maxmemory", "*2\r\n$9\r\nmaxmemory\r\n$1\r\n0\r\n");
    EXPECT("CONFIG GET port PORT p?rt save",
           "*4\r\n$4\r\nport\r\n$4\r\n7001\r\n$4\r\nsave\r\n$0\r\n\r\n"); /* each once */
    EXPECT("CONFIG GET nothing", "*0\r\n");
    EXPECT("CONFIG SET foo 1",
           "-ERR Unknown option or number of arguments for CONFIG SET - 'foo'\r\n");
    EXPECT("CONFIG SET port 1", "-ERR CONFIG SET failed (possibly related to argument 'port') - "
                                "can't set immutable config\r\n");
    EXPECT("CONFIG SET acks primary", "-ERR CONFIG SET failed (possibly related to argument "
                                      "'acks') - can't set immutable config\r\n");
    EXPECT("CONFIG SET maxclients 0",
           "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - '0' is not a "
           "whole number from 1 to 10000000\r\n");
    EXPECT("CONFIG SET timeout 1 TIMEOUT 2", "-ERR CONFIG SET failed (possibly related to argument "
                                             "'TIMEOUT') - duplicate parameter\r\n");
    EXPECT("CONFIG SET timeout 1 maxclients", SYNTAX);
    EXPECT("CONFIG SET timeout 1 port 2", "-ERR CONFIG SET failed (possibly related to argument "
                                          "'port') - can't set immutable config\r\n");
    ck_assert_uint_eq(config->idle_timeout_s, 0); /* all or nothing */
    EXPECT("CONFIG SET timeout 1 maxmemory 1kb loglevel debug", "+OK\r\n");
    ck_assert_uint_eq(config->idle_timeout_s, 1);
    ck_assert_uint_eq(config->memory_bytes_max, 1024);
    ck_assert_int_eq(atomic_load(&fixture->node.log.level), LOG_DEBUG);
    expect_part(fixture, "CONFIG REWRITE", "-ERR CONFIG REWRITE is not supported");
    fixture->protocol = 3;
    EXPECT("CONFIG GET databases", "%1\r\n$9\r\ndatabases\r\n$2\r\n16\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_server)
{
    struct fixture *fixture = fixture_create();
    ck_assert_int_eq(strncmp(ask(fixture, "TIME"), "*2\r\n$10\r\n", 9), 0);
    EXPECT("DEBUG SLEEP 0", "+OK\r\n");
    EXPECT("DEBUG SLEEP 0.001", "+OK\r\n");
    expect_part(fixture, "DEBUG SLEEP x", "-ERR value is not a number of seconds");
    expect_part(fixture, "DEBUG SLEEP -1", "-ERR value is not a number of seconds");
    EXPECT("SHUTDOWN foo", SYNTAX);
    EXPECT("SHUTDOWN ABORT NOW", SYNTAX);
    EXPECT("SHUTDOWN ABORT", "-ERR No shutdown in progress.\r\n");
    ck_assert(!atomic_load(&fixture->node.stopping));
    ask(fixture, "SHUTDOWN NOSAVE NOW");
    ck_assert(atomic_load(&fixture->node.stopping));
    ck_assert(fixture->sessions[0].close_after_reply);
    ck_assert_int_eq(fixture->sessions[0].reply_mode, REPLY_OFF);
    expect_part(fixture, "SHUTDOWN ABORT", "-ERR The shutdown has begun");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_check)
{
    struct fixture *fixture = fixture_create();
    struct slot *slot = &fixture->node.slots[slot_of_key(BYTES_LITERAL("k"))];
    struct keyspace *keys = slot_keys(slot);
    ck_assert_int_eq(keyspace_set_string(keys, BYTES_LITERAL("k"), key_hash(BYTES_LITERAL("k")),
                                         BYTES_LITERAL("v"), 0, NULL),
                     TORC_OK);
    expect_part(fixture, "DEBUG DAMAGE k", "-ERR the node does not hold a replica");
    slot->copy.role = COPY_FOLLOWER;
    EXPECT("DEBUG DAMAGE k", "+OK\r\n");
    EXPECT("DEBUG DAMAGE k", "-ERR no such key\r\n");
    ck_assert_uint_eq(keyspace_count(keys), 0);

    fixture->node.incarnation = 1;
    const struct node_id other = {{0xab}};
    uint16_t peer = peers_get(fixture->node.peers, &other)->index;
    EXPECT("TORC.CHECK START", ":16777217\r\n");
    EXPECT("TORC.CHECK START", "-BUSY check 16777217 is under way\r\n");
    fixture->node.copy_audit->received[peer] =
        (struct copy_audit_received){.run = 9, .compared = 8, .passed = 7, .differing = 6};
    fixture->node.copy_audit->differing_from[5] = peer;
    atomic_store(&fixture->node.copy_audit->ranges_sent, 4);
    atomic_store(&fixture->node.copy_audit->slots_checked, 3);
    fixture->protocol = 3;
    EXPECT("TORC.CHECK STATUS",
           "%13\r\n$3\r\nrun\r\n:16777217\r\n$7\r\nrunning\r\n:1\r\n"
           "$14\r\nslots-to-check\r\n:0\r\n$13\r\nslots-checked\r\n:3\r\n"
           "$10\r\nslots-gone\r\n:0\r\n$11\r\nranges-sent\r\n:4\r\n"
           "$13\r\nranges-unsent\r\n:0\r\n$15\r\nranges-compared\r\n:8\r\n"
           "$18\r\nranges-passed-over\r\n:7\r\n$16\r\nranges-differing\r\n:6\r\n"
           "$8\r\nreceived\r\n*1\r\n*5\r\n$40\r\nab00000000000000000000000000000000000000\r\n"
           ":9\r\n:8\r\n:7\r\n:6\r\n$9\r\ndiffering\r\n*1\r\n*2\r\n:5\r\n"
           "$40\r\nab00000000000000000000000000000000000000\r\n$4\r\nbusy\r\n*0\r\n");
    fixture_destroy(fixture);
}
END_TEST

/* Worker 1 executes something; INFO asks worker 0. */
static void count_calls(struct fixture *fixture, const char *name, uint64_t calls, uint64_t time_ns)
{
    struct command_stats *stats = &fixture->workers[1].command_stats;
    const struct command *command = command_find(fixture->node.commands, bytes_of(name));
    for (uint64_t i = 0; i < calls; i++) {
        ck_assert(command_stats_due(stats, command));
        command_stats_time(stats, command, time_ns, true);
        command_stats_called(stats, command);
    }
}

START_TEST(test_info_commands)
{
    struct fixture *fixture = fixture_create();
    struct command_stats *stats = &fixture->workers[1].command_stats;
    const struct command *get = command_find(fixture->node.commands, BYTES_LITERAL("get"));
    EXPECT("INFO commandstats", "$16\r\n# Commandstats\r\n\r\n");
    EXPECT("INFO latencystats", "$16\r\n# Latencystats\r\n\r\n");
    EXPECT("INFO errorstats", "$14\r\n# Errorstats\r\n\r\n");
    count_calls(fixture, "get", 9, 2000);
    count_calls(fixture, "get", 1, 50000);
    count_calls(fixture, "torc.quorum", 1, 2000); /* only nodes send it */
    command_stats_failed(stats, get);
    command_stats_refused(stats, get);
    command_stats_refused(stats, get);
    expect_part(fixture, "INFO commandstats",
                "# Commandstats\r\ncmdstat_get:calls=10,usec=68,usec_per_call=6.80,"
                "rejected_calls=2,failed_calls=1\r\n\r\n");
    expect_part(fixture, "INFO latencystats",
                "# Latencystats\r\n"
                "latency_percentiles_usec_get:p50=2.047,p99=51.199,p99.9=51.199\r\n\r\n");
    EXPECT("CONFIG SET latency-tracking-info-percentiles 90~90.1", "+OK\r\n");
    expect_part(fixture, "INFO latencystats", "_get:p90=2.047,p90.1=51.199\r\n");
    EXPECT("CONFIG SET latency-tracking no", "+OK\r\n");
    EXPECT("INFO latencystats", "$16\r\n# Latencystats\r\n\r\n");
    EXPECT("CONFIG SET latency-tracking yes", "+OK\r\n");

    worker_count_errors(&fixture->workers[0], BYTES_LITERAL("-ERR x"), 1);
    worker_count_errors(&fixture->workers[1], BYTES_LITERAL("-" EXEC_ABORTED "OOM x"), 1);
    worker_count_errors(&fixture->workers[1], BYTES_LITERAL("-ERR x"), 2);
    expect_part(fixture, "INFO errorstats",
                "errorstat_ERR:count=3\r\nerrorstat_OOM:count=1\r\n\r\n");
    expect_part(fixture, "INFO stats", "total_error_replies:4\r\n");
    expect_part(fixture, "INFO", "# Errorstats\r\n");
    expect_part(fixture, "INFO all", "# Commandstats\r\n");
    ck_assert_ptr_null(strstr(ask(fixture, "INFO"), "# Commandstats"));
    ck_assert_ptr_null(strstr(ask(fixture, "INFO default"), "# Latencystats"));
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_config_resetstat)
{
    struct fixture *fixture = fixture_create();
    const struct command *get = command_find(fixture->node.commands, BYTES_LITERAL("get"));
    stat_add(&fixture->workers[1].stats.commands, 5);
    stat_add(&fixture->workers[1].stats.effects_sent, 7);
    count_calls(fixture, "get", 2, 2000);
    command_stats_refused(&fixture->workers[0].command_stats, get);
    worker_count_errors(&fixture->workers[0], BYTES_LITERAL("-OOM x"), 1);
    worker_count_errors(&fixture->workers[0], BYTES_LITERAL("-ERR x"), 1);
    EXPECT("CONFIG RESETSTAT", "+OK\r\n");
    expect_part(fixture, "INFO stats", "total_commands_processed:0\r\n");
    expect_part(fixture, "INFO replication", "master_repl_offset:7\r\n"); /* never gets less */
    EXPECT("INFO commandstats", "$16\r\n# Commandstats\r\n\r\n");
    EXPECT("INFO latencystats", "$16\r\n# Latencystats\r\n\r\n");
    EXPECT("INFO errorstats", "$14\r\n# Errorstats\r\n\r\n");

    stat_add(&fixture->workers[1].stats.commands, 1);
    count_calls(fixture, "get", 1, 4000);
    worker_count_errors(&fixture->workers[0], BYTES_LITERAL("-ERR x"), 1);
    expect_part(fixture, "INFO stats", "total_commands_processed:1\r\n");
    expect_part(fixture, "INFO commandstats",
                "cmdstat_get:calls=1,usec=4,usec_per_call=4.00,rejected_calls=0,failed_calls=0");
    expect_part(fixture, "INFO latencystats", "_get:p50=4.095,");
    EXPECT("INFO errorstats", "$37\r\n# Errorstats\r\nerrorstat_ERR:count=1\r\n\r\n");
    EXPECT("CONFIG RESETSTAT", "+OK\r\n");
    expect_part(fixture, "INFO stats", "total_commands_processed:0\r\n");
    EXPECT("INFO commandstats", "$16\r\n# Commandstats\r\n\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_info)
{
    struct fixture *fixture = fixture_create();
    stat_add(&fixture->workers[0].stats.commands, 4700);
    stat_add(&fixture->workers[1].stats.commands, 11);
    expect_part(fixture, "INFO", "# Server\r\nredis_version:7.4.0\r\ntorc_version:0.10.0\r\n");
    expect_part(fixture, "INFO", "\r\nuptime_in_seconds:90\r\n");
    expect_part(fixture, "INFO", "\r\n\r\n# Clients\r\nconnected_clients:3\r\n");
    expect_part(fixture, "INFO", "\r\nepoch:0\r\n");
    join(fixture, 0);
    expect_part(fixture, "INFO everything", "\r\nslots_primary:16384\r\nslots_replica:0\r\n");
    expect_part(fixture, "INFO stats", "total_commands_processed:4711\r\n");
    expect_part(fixture, "INFO persistence", "loading:0\r\n");
    expect_part(fixture, "INFO persistence", "\r\nrdb_last_save_time:1699999910\r\n");
    EXPECT("INFO cluster", "$30\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n");
    EXPECT("INFO foo", "$0\r\n\r\n");
    EXPECT("INFO KEYSPACE", "$12\r\n# Keyspace\r\n\r\n");
    struct keyspace *keys = store_keyspace(fixture->node.store, 7);
    ck_assert_int_eq(keyspace_set_string(keys, BYTES_LITERAL("k"), key_hash(BYTES_LITERAL("k")),
                                         BYTES_LITERAL("v"), NOW_MS + 1, NULL),
                     TORC_OK);
    fixture->node.slots[7].copy.role = COPY_PRIMARY;
    slot_roles_note(&fixture->node.slot_roles, &fixture->node.slots[7]);
    expect_part(fixture, "INFO server keyspace", "db0:keys=1,expires=1,avg_ttl=1\r\n");
    ck_assert_ptr_null(strstr(ask(fixture, "INFO server keyspace"), "# Memory"));
    fixture_destroy(fixture);
}
END_TEST

static void add_key(struct slot *slot, struct bytes key)
{
    ck_assert_int_eq(keyspace_set_string(slot_keys(slot), key, key_hash(key), key, 0, NULL), 0);
}

static void *finish_rename(void *slot)
{
    usleep(2000); /* so that INFO comes first, although either order must give the same count */
    add_key(slot, BYTES_LITERAL("new"));
    slot_unlock(slot);
    return NULL;
}

START_TEST(test_info_counts_no_half_command)
{
    struct fixture *fixture = fixture_create();
    struct slot *slot = &fixture->node.slots[7];
    const struct bytes old = BYTES_LITERAL("old");
    slot->copy.role = COPY_PRIMARY;
    slot_roles_note(&fixture->node.slot_roles, slot);
    add_key(slot, old);
    expect_part(fixture, "INFO keyspace", "db0:keys=1,");

    pthread_t thread;
    ck_assert(slot_try_lock(slot));
    (void)keyspace_delete(slot_keys(slot), old, key_hash(old));
    ck_assert_int_eq(pthread_create(&thread, NULL, finish_rename, slot), 0);
    expect_part(fixture, "INFO keyspace", "db0:keys=1,");
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_memory)
{
    struct fixture *fixture = fixture_create();
    expect_part(fixture, "MEMORY STATS", "total.allocated\r\n:");
    expect_part(fixture, "MEMORY DOCTOR", "No memory problem was found on this node.\n");
    ledger_enter(&fixture->node, ACCOUNT_REPLIES, INT64_C(300) << 20);
    expect_part(fixture, "MEMORY DOCTOR", "* Clients have 300 MiB of replies unread");
    expect_part(fixture, "INFO memory", "mem_clients_normal:314572800\r\n");
    atomic_store(&fixture->node.memory_peak, UINT64_C(1) << 40);
    expect_part(fixture, "INFO memory", "used_memory_peak_human:1.00T\r\n");
    EXPECT("CONFIG SET eviction lru maxmemory 0", "+OK\r\n");
    expect_part(fixture, "INFO memory", "maxmemory_policy:noeviction\r\n");
    EXPECT("CONFIG SET maxmemory 1gb", "+OK\r\n");
    expect_part(fixture, "INFO memory", "maxmemory_policy:allkeys-lru\r\n");
    ck_assert_uint_gt(strlen(ask(fixture, "MEMORY MALLOC-STATS")), 20);
    fixture_destroy(fixture);
}
END_TEST

/* ---- COMMAND ---- */

START_TEST(test_command_info)
{
    struct fixture *fixture = fixture_create();
    EXPECT("COMMAND INFO get",
           "*1\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n"
           "*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n*1\r\n*6\r\n$5\r\nflags\r\n*2\r\n+RO\r\n"
           "+access\r\n$12\r\nbegin_search\r\n*4\r\n$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n"
           "*2\r\n$5\r\nindex\r\n:1\r\n$9\r\nfind_keys\r\n*4\r\n$4\r\ntype\r\n$5\r\nrange\r\n"
           "$4\r\nspec\r\n*6\r\n$7\r\nlastkey\r\n:0\r\n$7\r\nkeystep\r\n:1\r\n$5\r\nlimit\r\n:0"
           "\r\n*0\r\n"); /* as redis-server 7.0.15 answers */
    EXPECT("COMMAND INFO nothing torc.ping client|nothing get|x |",
           "*5\r\n*-1\r\n*-1\r\n*-1\r\n*-1\r\n*-1\r\n");
    expect_part(fixture, "COMMAND INFO client|list", "$11\r\nclient|list\r\n:-2\r\n");
    expect_part(fixture, "COMMAND INFO mset", "lastkey\r\n:-1\r\n$7\r\nkeystep\r\n:2\r\n");
    expect_part(fixture, "COMMAND INFO del", "request_policy:multi_shard");
    expect_part(fixture, "COMMAND INFO client", "client|kill");
    expect_part(fixture, "COMMAND INFO lmpop",
                "$5\r\nlmpop\r\n:-4\r\n*2\r\n+write\r\n+movablekeys\r\n:0\r\n:0\r\n:0\r\n"
                "*3\r\n+@write\r\n+@list\r\n+@slow\r\n");
    expect_part(fixture, "COMMAND INFO lmpop",
                "$5\r\nindex\r\n:1\r\n$9\r\nfind_keys\r\n*4\r\n$4\r\ntype\r\n$6\r\nkeynum\r\n"
                "$4\r\nspec\r\n*6\r\n$9\r\nkeynumidx\r\n:0\r\n$8\r\nfirstkey\r\n:1\r\n$7\r\n"
                "keystep\r\n:1\r\n"); /* as redis-server 7.0.15 answers */
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_command_all)
{
    struct fixture *fixture = fixture_create();
    const char *reply = ask(fixture, "COMMAND");
    long count = strtol(reply + 1, NULL, 10);
    char expected[32];
    ck_assert_int_gt(count, 60);
    ck_assert_ptr_null(strstr(reply, "torc.ping"));
    snprintf(expected, sizeof(expected), ":%ld\r\n", count);
    EXPECT("COMMAND COUNT", expected);
    ck_assert_int_gt(strtol(ask(fixture, "COMMAND LIST") + 1, NULL, 10), count);
    ck_assert_ptr_nonnull(strstr(ask(fixture, "COMMAND LIST"), "\r\nconfig|set\r\n"));
    snprintf(expected, sizeof(expected), "*%ld\r\n", 2 * count);
    ck_assert_int_eq(strncmp(ask(fixture, "COMMAND DOCS"), expected, strlen(expected)), 0);
    EXPECT("COMMAND LIST FILTERBY PATTERN client|get*",
           "*2\r\n$14\r\nclient|getname\r\n$15\r\nclient|getredir\r\n");
    EXPECT("COMMAND LIST FILTERBY MODULE json", "*0\r\n");
    EXPECT("COMMAND LIST FILTERBY ACLCAT nothing", "*0\r\n");
    expect_part(fixture, "COMMAND LIST FILTERBY ACLCAT list", "*24\r\n");
    expect_part(fixture, "COMMAND LIST FILTERBY ACLCAT Connection", "client|kill\r\n");
    ck_assert_ptr_null(strstr(ask(fixture, "COMMAND LIST FILTERBY ACLCAT connection"), "\nconfig"));
    EXPECT("COMMAND LIST FILTERBY foo bar", SYNTAX);
    EXPECT("COMMAND LIST foo", SYNTAX);
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_command_docs)
{
    struct fixture *fixture = fixture_create();
    EXPECT("COMMAND DOCS nothing", "*0\r\n");
    expect_part(fixture, "COMMAND DOCS get nothing", "*2\r\n$3\r\nget\r\n*10\r\n$7\r\nsummary\r\n");
    expect_part(fixture, "COMMAND DOCS debug", "$5\r\ngroup\r\n$6\r\nserver\r\n");
    expect_part(fixture, "COMMAND DOCS debug",
                "$11\r\nsubcommands\r\n*32\r\n$18\r\ndebug|compress-all\r\n");
    EXPECT("SLOWLOG HELP", "*9\r\n+SLOWLOG <subcommand> [<argument> ...]. Subcommands are:\r\n"
                           "+GET\r\n+    Returns the latest slow commands.\r\n"
                           "+HELP\r\n+    Lists the subcommands.\r\n"
                           "+LEN\r\n+    Returns the number of entries in the slow log.\r\n"
                           "+RESET\r\n+    Empties the slow log.\r\n");
    expect_part(fixture, "CLIENT HELP", "+NO-EVICT\r\n+    ");
    expect_part(fixture, "CLUSTER HELP", "+CLUSTER <subcommand>");
    expect_part(fixture, "CONFIG HELP", "+RESETSTAT\r\n");
    expect_part(fixture, "COMMAND HELP", "+GETKEYSANDFLAGS\r\n");
    fixture_destroy(fixture);
}
END_TEST

START_TEST(test_command_keys)
{
    struct fixture *fixture = fixture_create();
    EXPECT("COMMAND GETKEYS mset a 1 b 2", "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    EXPECT("COMMAND GETKEYS MGET a b c", "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
    EXPECT("COMMAND GETKEYS object encoding k", "*1\r\n$1\r\nk\r\n");
    EXPECT("COMMAND GETKEYSANDFLAGS get a", "*1\r\n*2\r\n$1\r\na\r\n*2\r\n+RO\r\n+access\r\n");
    EXPECT("COMMAND GETKEYS lmpop 2 a b left", "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    EXPECT("COMMAND GETKEYS nothing a", "-ERR Invalid command specified\r\n");
    EXPECT("COMMAND GETKEYS torc.flushslot a", "-ERR Invalid command specified\r\n");
    EXPECT("COMMAND GETKEYS ping", "-ERR The command has no key arguments\r\n");
    EXPECT("COMMAND GETKEYS get", "-ERR Invalid number of arguments specified for command\r\n");
    EXPECT("COMMAND GETKEYS get a b", "-ERR Invalid number of arguments specified for command\r\n");
    fixture_destroy(fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node_commands");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_simple);
    tcase_add_test(tests, test_select);
    tcase_add_test(tests, test_hello);
    tcase_add_test(tests, test_client_own);
    tcase_add_test(tests, test_client_list);
    tcase_add_test(tests, test_transactions);
    tcase_add_test(tests, test_client_kill);
    tcase_add_test(tests, test_client_pause);
    tcase_add_test(tests, test_config);
    tcase_add_test(tests, test_server);
    tcase_add_test(tests, test_check);
    tcase_add_test(tests, test_info);
    tcase_add_test(tests, test_info_counts_no_half_command);
    tcase_add_test(tests, test_info_commands);
    tcase_add_test(tests, test_config_resetstat);
    tcase_add_test(tests, test_command_info);
    tcase_add_test(tests, test_command_all);
    tcase_add_test(tests, test_command_docs);
    tcase_add_test(tests, test_command_keys);
    tcase_add_test(tests, test_memory);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
