#include "base/error.h"
#include "base/log.h"
#include "node/config/config.h"
#include "node/config/config_options.h"
#include "node/resp/glob.h"
#include "node/store/store.h"
#include "ring/view/persistence.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ARGUMENTS_MAX 16

/* A parse of "torc-node <words>", split at spaces. */
struct parse {
    struct config config;
    enum config_outcome outcome;
    char text[32768];
};

static void parse_words(struct parse *parse, int argc, char **argv)
{
    struct buf out = {0};
    parse->outcome = config_parse_text(&parse->config, argc, argv, &out);
    ck_assert(!out.failed);
    ck_assert_uint_lt(buf_size(&out), sizeof(parse->text));
    memcpy(parse->text, buf_size(&out) == 0 ? "" : buf_head(&out), buf_size(&out));
    parse->text[buf_size(&out)] = '\0';
    buf_deinit(&out);
}

static void parse_line(struct parse *parse, const char *line)
{
    char copy[8192];
    char *argv[ARGUMENTS_MAX] = {"torc-node"};
    int argc = 1;
    ck_assert_uint_lt(strlen(line), sizeof(copy));
    snprintf(copy, sizeof(copy), "%s", line);
    char *save = NULL;
    for (char *word = strtok_r(copy, " ", &save); word != NULL; word = strtok_r(NULL, " ", &save)) {
        ck_assert_int_lt(argc, ARGUMENTS_MAX);
        argv[argc++] = word;
    }
    parse_words(parse, argc, argv);
}

static void expect_refused(const char *line, const char *text)
{
    struct parse parse;
    parse_line(&parse, line);
    ck_assert_int_eq(parse.outcome, CONFIG_EXIT_USAGE);
    ck_assert_msg(strcmp(parse.text, text) == 0, "%s:\ngot  %swant %s", line, parse.text, text);
}

START_TEST(test_defaults)
{
    struct parse parse;
    parse_line(&parse, "");
    const struct config *config = &parse.config;
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_str_eq(parse.text, "");
    ck_assert_uint_eq(config->port, 7001);
    ck_assert_uint_eq(config->direct_port, 8001);
    ck_assert_uint_eq(config->http_port, 9001);
    ck_assert_uint_eq(config->bus_port, 17001);
    ck_assert_str_eq(config->bind, "127.0.0.1");
    ck_assert_str_eq(config->announce, "");
    ck_assert_str_eq(config->join, "");
    ck_assert_str_eq(config->cluster_name, "torc");
    ck_assert_str_eq(config->state_dir, "./torc-7001");
    ck_assert_uint_ge(config->threads, 1);
    ck_assert_uint_le(config->threads, 16);
    ck_assert_uint_eq(config->copies, 2);
    ck_assert_uint_eq(config->weight, WEIGHT_UNIT);
    ck_assert_uint_eq(config->lease_ms, 2000);
    ck_assert_int_eq(config->acks, ACKS_IN_SYNC);
    ck_assert_uint_eq(config->memory_bytes_max, 0);
    ck_assert_int_eq(config->eviction, EVICTION_S3FIFO);
    ck_assert_int_eq(config->log_level, LOG_INFO);
    ck_assert_uint_eq(config->proxy_timeout_ms, 5000);
    ck_assert_uint_eq(config->clients_max, 10000);
    ck_assert_uint_eq(config->idle_timeout_s, 0);

    struct config plain;
    config_defaults(&plain);
    ck_assert_uint_eq(plain.bus_port, 17001);
    ck_assert_str_eq(plain.state_dir, "./torc-7001");
}
END_TEST

START_TEST(test_every_option)
{
    struct parse parse;
    parse_line(&parse, "--port 7100 --direct-port=7101 --http-port 7102 --bus-port=7103 "
                       "--bind=::1 --announce=cache-1.example.org");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_uint_eq(parse.config.port, 7100);
    ck_assert_uint_eq(parse.config.direct_port, 7101);
    ck_assert_uint_eq(parse.config.http_port, 7102);
    ck_assert_uint_eq(parse.config.bus_port, 7103);
    ck_assert_str_eq(parse.config.bind, "::1");
    ck_assert_str_eq(parse.config.announce, "cache-1.example.org");
    ck_assert_uint_eq(parse.config.announce_port, 7100);
    ck_assert_uint_eq(parse.config.announce_direct_port, 7101);
    ck_assert_uint_eq(parse.config.announce_bus_port, 7103);
    ck_assert_str_eq(parse.config.state_dir, "./torc-7100");

    parse_line(&parse, "--announce-port 1 --announce-direct-port 2 --announce-bus-port 3");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_uint_eq(parse.config.port, 7001);
    ck_assert_uint_eq(parse.config.announce_port, 1);
    ck_assert_uint_eq(parse.config.announce_direct_port, 2);
    ck_assert_uint_eq(parse.config.announce_bus_port, 3);

    parse_line(&parse, "--join a:1,[::1]:2,10.0.0.1:65535 --cluster-name c --copies 4 "
                       "--acks primary --weight 0.25 --zone=z1 --lease-ms 500");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_str_eq(parse.config.join, "a:1,[::1]:2,10.0.0.1:65535");
    ck_assert_str_eq(parse.config.cluster_name, "c");
    ck_assert_uint_eq(parse.config.copies, 4);
    ck_assert_int_eq(parse.config.acks, ACKS_PRIMARY);
    ck_assert_uint_eq(parse.config.weight, 250);
    ck_assert_str_eq(parse.config.zone, "z1");
    ck_assert_uint_eq(parse.config.lease_ms, 500);

    parse_line(&parse, "--threads 3 --memory 1gb --eviction volatile-ttl --clients-max 7 "
                       "--idle-timeout=9 --proxy-timeout-ms 11");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_uint_eq(parse.config.threads, 3);
    ck_assert_uint_eq(parse.config.memory_bytes_max, 1u << 30);
    ck_assert_int_eq(parse.config.eviction, EVICTION_TTL);
    ck_assert_uint_eq(parse.config.clients_max, 7);
    ck_assert_uint_eq(parse.config.idle_timeout_s, 9);
    ck_assert_uint_eq(parse.config.proxy_timeout_ms, 11);

    parse_line(&parse, "--state-dir /tmp/x --log-level debug");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_str_eq(parse.config.state_dir, "/tmp/x");
    ck_assert_int_eq(parse.config.log_level, LOG_DEBUG);
    ck_assert_str_eq(parse.config.data_dir, "/tmp/x/data");
    ck_assert(!parse.config.persist_given);
    ck_assert_int_eq(parse.config.persist, PERSIST_OFF);

    parse_line(&parse, "--persist always --data-dir /tmp/y --snapshot-every 0");
    ck_assert(parse.config.persist_given);
    ck_assert_uint_eq(parse.config.persist_asked, PERSIST_ALWAYS);
    ck_assert_str_eq(parse.config.data_dir, "/tmp/y");
    ck_assert_uint_eq(parse.config.snapshot_every_s, 0);
    parse_line(&parse, "--persist off");
    ck_assert(parse.config.persist_given);
}
END_TEST

START_TEST(test_refusals)
{
    expect_refused("--acks foo", "torc-node: --acks: 'foo' is not one of in-sync, primary\n");
    expect_refused("--acks=", "torc-node: --acks: '' is not one of in-sync, primary\n");
    expect_refused("--port 0",
                   "torc-node: --port: 0 closes the plain ports, and needs --tls-port\n");
    expect_refused("--port 65536",
                   "torc-node: --port: '65536' is not a whole number from 0 to 65535\n");
    expect_refused("--port 07001",
                   "torc-node: --port: '07001' is not a whole number from 0 to 65535\n");
    expect_refused("--port", "torc-node: --port needs a value\n");
    expect_refused("--config", "torc-node: --config needs a value\n");
    expect_refused("--copies 5", "torc-node: --copies: '5' is not a whole number from 1 to 4\n");
    expect_refused("--bogus 5", "torc-node: there is no option --bogus; see torc-node --help\n");
    expect_refused("--bogus", "torc-node: there is no option --bogus; see torc-node --help\n");
    expect_refused("7001", "torc-node: unexpected argument '7001'; see torc-node --help\n");
    expect_refused("--port 1 -x", "torc-node: unexpected argument '-x'; see torc-node --help\n");
    expect_refused("--bind ::1,10.0.0.1",
                   "torc-node: --bind: '::1,10.0.0.1' is not a list of addresses or names with "
                   "spaces between them, such as '127.0.0.1 -::1'\n");
    expect_refused("--state-dir=", "torc-node: --state-dir: '' is not a text of 1 to 1023 bytes\n");
    expect_refused("--zone=12345678901234567890123456789012",
                   "torc-node: --zone: '12345678901234567890123456789012' is not a text of 0 to 31 "
                   "bytes\n");
    expect_refused("--weight 100.001",
                   "torc-node: --weight: '100.001' is not a number from 0 to 100 with at most 3 "
                   "digits behind the point\n");
    expect_refused("--memory 1xb", "torc-node: --memory: '1xb' is not a size in bytes such as "
                                   "1048576, 100k, 512mb or 4gb\n");
    expect_refused("--log-level loud",
                   "torc-node: --log-level: 'loud' is not one of debug, info, warning, error\n");
    expect_refused("--config /nonexistent/torc.conf",
                   "torc-node: --config: cannot read /nonexistent/torc.conf: No such file or "
                   "directory\n");
}
END_TEST

START_TEST(test_ports)
{
    expect_refused("--replica-port 8001",
                   "torc-node: --replica-port: 8001 is taken by --direct-port already\n");
    expect_refused("--announce-replica-port 1",
                   "torc-node: --announce-replica-port has no effect without --replica-port\n");
    expect_refused("--tls-replica-port 1",
                   "torc-node: the options for TLS have no effect without --tls-port\n");
    struct parse parse;
    parse_line(&parse, "--port 55535");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    ck_assert_uint_eq(parse.config.bus_port, 65535);
    expect_refused("--port 55536", "torc-node: --bus-port: port 55536 + 10000 is past 65535; give "
                                   "--bus-port, or a --port up to 55535\n");
    expect_refused("--port 65000 --bus-port 1",
                   "torc-node: --direct-port: port 65000 + 1000 is past 65535; give --direct-port, "
                   "or a --port up to 64535\n");
    parse_line(&parse, "--port 55536 --bus-port 7000");
    ck_assert_int_eq(parse.outcome, CONFIG_RUN);
    expect_refused("--port 7001 --http-port 7001",
                   "torc-node: --http-port: 7001 is taken by --port already\n");
    expect_refused("--port 7001 --bus-port 8001",
                   "torc-node: --bus-port: 8001 is taken by --direct-port already\n");
}
END_TEST

static bool accepts(const char *option, const char *text, struct config_value *value)
{
    struct buf error = {0};
    const struct config_option *row = config_option_find(bytes_of(option));
    ck_assert_ptr_nonnull(row);
    int status = config_option_parse(row, NULL, bytes_of(text), value, &error);
    ck_assert(status == TORC_OK || status == TORC_EINVAL);
    ck_assert_int_eq(buf_size(&error) == 0, status == TORC_OK);
    buf_deinit(&error);
    return status == TORC_OK;
}

START_TEST(test_sizes)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } good[] = {
        {"0", 0},
        {"1", 1},
        {"12b", 12},
        {"100k", 100000},
        {"100kb", 102400},
        {"1m", 1000000},
        {"1MB", 1048576},
        {"2g", 2000000000},
        {"2Gb", 1ull << 31},
        {"9223372036854775807", INT64_MAX},
        {"0.5gb", 1 << 29},
        {"1.25MB", 1310720},
        {"2.000001k", 2000},
        {"512 mb", 512 << 20},
        {"2Gi", 1ull << 31},
        {"2 GiB", 1ull << 31},
        {"3ki", 3072},
        {"1t", 1000000000000},
        {"1tb", 1ull << 40},
        {"0.999999Ti", 1099510528264},
    };
    static const char *const bad[] = {"",
                                      "mb",
                                      "-1",
                                      "1.5",
                                      "1.gb",
                                      ".5gb",
                                      "1.5b",
                                      "1,5gb",
                                      "1.2.3gb",
                                      "0.1234567gb",
                                      "1 ",
                                      "1 0",
                                      "9223372036854775807.5k",
                                      "1kbb",
                                      "1ib",
                                      "1gbi",
                                      "16777216tb",
                                      "0x10",
                                      "01",
                                      "9223372036854775808",
                                      "18446744073709551615gb",
                                      "17179869185gb"};
    struct config_value value;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        ck_assert_msg(accepts("memory", good[i].text, &value), "%s", good[i].text);
        ck_assert_uint_eq(value.number, good[i].bytes);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        ck_assert_msg(!accepts("memory", bad[i], &value), "%s", bad[i]);
    }
}
END_TEST

START_TEST(test_weights)
{
    static const struct {
        const char *text;
        uint64_t thousandths;
        const char *shown;
    } good[] = {
        {"0", 0, "0"},         {"1", 1000, "1"},          {"1.0", 1000, "1"},
        {"0.5", 500, "0.5"},   {"2.125", 2125, "2.125"},  {"100", 100000, "100"},
        {"0.001", 1, "0.001"}, {"99.99", 99990, "99.99"}, {"100.000", 100000, "100"},
    };
    static const char *const bad[] = {"",
                                      ".",
                                      "1.",
                                      ".5",
                                      "-1",
                                      "1e1",
                                      "1.0001",
                                      "101",
                                      "1,5",
                                      "100.001",
                                      "18446744073709551615"};
    const struct config_option *row = config_option_find(BYTES_LITERAL("weight"));
    struct config_value value;
    struct config config;
    config_defaults(&config);
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        struct buf shown = {0};
        ck_assert_msg(accepts("weight", good[i].text, &value), "%s", good[i].text);
        ck_assert_uint_eq(value.number, good[i].thousandths);
        config_option_store(row, &config, &value);
        config_option_format(row, NULL, &config, &shown);
        ck_assert(bytes_equal(buf_bytes(&shown), bytes_of(good[i].shown)));
        buf_deinit(&shown);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        ck_assert_msg(!accepts("weight", bad[i], &value), "%s", bad[i]);
    }
}
END_TEST

START_TEST(test_texts)
{
    static const char *const good[][2] = {
        {"bind", "0.0.0.0"},
        {"bind", "::"},
        {"bind", "localhost"},
        {"bind", "* -::*"},
        {"bind", "'-::1' '127.0.0.1'"},
        {"announce", "10.1.2.3"},
        {"bind", "[::1] -[::2]"},
        {"http-hosts", "a,[fd09::3]"},
        {"announce", "fe80::1"},
        {"announce", "host_1"},
        {"announce", ""},
        {"join", ""},
        {"join", "a:1"},
        {"join", "[::1]:7001"},
        {"zone", ""},
        {"zone", "eu-west/1a"},
    };
    static const char *const bad[][2] = {
        {"bind", "0"},           {"bind", "-"},
        {"bind", " "},           {"bind", ""},
        {"bind", "1.2.3"},       {"bind", "1.2.3.4.5"},
        {"announce", "a b"},     {"announce", "a/b"},
        {"announce", "x:1"},     {"announce", "[]"},
        {"announce", "[a]"},     {"announce", "[::1"},
        {"announce", "[[::1]]"}, {"announce", "[::1]:7001"},
        {"join", "a"},           {"join", "a:0"},
        {"join", "a:65536"},     {"join", "a:1,"},
        {"join", ",a:1"},        {"join", "a:1,,b:1"},
        {"join", "::1:7001"},    {"join", "[a]:1"},
        {"join", ":1"},          {"zone", "a b"},
        {"zone", "\x7f"},        {"cluster-name", ""},
        {"state-dir", ""},       {"zone", "12345678901234567890123456789012"},
    };
    struct config_value value;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        ck_assert_msg(accepts(good[i][0], good[i][1], &value), "%s %s", good[i][0], good[i][1]);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        ck_assert_msg(!accepts(bad[i][0], bad[i][1], &value), "%s %s", bad[i][0], bad[i][1]);
    }
    ck_assert(accepts("announce", "[fd09::3]", &value));
    ck_assert(bytes_equal(value.text, BYTES_LITERAL("fd09::3")));
    ck_assert(accepts("announce-client-ip", "[fd09::3]", &value));
    ck_assert(bytes_equal(value.text, BYTES_LITERAL("fd09::3")));
    char host[HOST_SIZE_MAX + 2];
    memset(host, 'a', sizeof(host));
    host[HOST_SIZE_MAX + 1] = '\0';
    ck_assert(!accepts("announce", host, &value));
    host[HOST_SIZE_MAX] = '\0';
    ck_assert(accepts("announce", host, &value));
}
END_TEST

/* Writes `content` to a temporary file, parses "--config FILE <rest>". */
static void parse_file(struct parse *parse, const char *content, const char *rest, char path[32])
{
    snprintf(path, 32, "/tmp/torc-config-XXXXXX");
    int fd = mkstemp(path);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(write(fd, content, strlen(content)), (ssize_t)strlen(content));
    close(fd);
    char line[256];
    snprintf(line, sizeof(line), "%s --config %s", rest, path);
    parse_line(parse, line);
    unlink(path);
}

START_TEST(test_file)
{
    struct parse parse;
    char path[32];
    parse_file(&parse,
               "# a comment\n"
               "\n"
               "port 7100\r\n"
               "  zone\t z1  # where it stands\n"
               "announce\n"
               "memory 1kb\n"
               "weight 2",
               "--memory 5", path);
    ck_assert_msg(parse.outcome == CONFIG_RUN, "%s", parse.text);
    ck_assert_uint_eq(parse.config.port, 7100);
    ck_assert_str_eq(parse.config.zone, "z1");
    ck_assert_uint_eq(parse.config.weight, 2000);
    ck_assert_uint_eq(parse.config.memory_bytes_max, 5); /* options stand over the file */
    ck_assert_str_eq(parse.config.state_dir, "./torc-7100");
    ck_assert_str_eq(parse.config.config_file, path);
}
END_TEST

static void expect_file_refused(const char *content, const char *reason)
{
    struct parse parse;
    char path[32];
    char text[256];
    parse_file(&parse, content, "", path);
    ck_assert_int_eq(parse.outcome, CONFIG_EXIT_USAGE);
    snprintf(text, sizeof(text), "torc-node: %s:%s\n", path, reason);
    ck_assert_str_eq(parse.text, text);
}

/* `warning` is a part of what is printed; NULL = nothing is. */
static void expect_password(const char *line, const char *password, const char *warning)
{
    struct parse parse;
    char path[32];
    parse_file(&parse, line, "", path);
    ck_assert_msg(parse.outcome == CONFIG_RUN, "%s", parse.text);
    ck_assert_str_eq(parse.config.requirepass, password);
    ck_assert_msg(warning == NULL ? parse.text[0] == '\0' : strstr(parse.text, warning) != NULL,
                  "%s: %s", line, parse.text);
    ck_assert_ptr_null(strstr(parse.text, "Zq8"));
}

START_TEST(test_no_value_is_lost_in_silence)
{
    expect_password("requirepass #Zq8xk2Lm", "#Zq8xk2Lm", NULL);
    expect_password("requirepass Zq8#x", "Zq8#x", NULL);
    expect_password("requirepass \"Zq8 #x\" # comment", "Zq8 #x", NULL);
    expect_password("requirepass = Zq8", "Zq8", NULL);
    expect_password("requirepass \"\"", "", NULL);
    expect_password("requirepass Zq8 #Zq8", "Zq8", ":1: requirepass: the text from '#' on");
    expect_password("requirepass 'Zq8'#Zq8", "Zq8", ":1: requirepass: the text from '#' on");
    expect_password("requirepass =Zq8", "Zq8", ":1: requirepass: the '=' is not part");
    expect_password("requirepass =", "", ":1: requirepass: the '=' is not part");
    expect_password("requirepass", "", ":1: requirepass: nothing follows the name");
    expect_password("requirepass 'Zq8' x", "'Zq8' x", ":1: requirepass: text follows the closing");
    expect_password("requirepass Zq8\xc2\xa0", "Zq8\xc2\xa0", ":1: the password ends with a blank");
    expect_password("requirepass Zq8\nrequirepass ''", "", ":2: this replaces an earlier line");
    expect_password("include /tmp/torc-no-such-*.conf", "", ":1: include: no file matches");
    expect_password("aclfile # none", "", ":1: aclfile: the text from '#' on is a comment, so");
    expect_file_refused("requirepass #Zq8 xk2Lm",
                        "1: requirepass: the text from '#' on is a comment, so the value is "
                        "empty; write the value in quotes");
}
END_TEST

START_TEST(test_file_refusals)
{
    expect_file_refused("port 7001\n\nacks foo\n", "3: acks: 'foo' is not one of in-sync, primary");
    expect_file_refused("port\n", "1: port needs a value");
    expect_file_refused("#\nbogus 1\n", "2: there is no option 'bogus'; see torc-node --help");
    expect_file_refused("config x\n", "1: there is no option 'config'; see torc-node --help");
    expect_file_refused("--port 1\n", "1: there is no option '--port'; see torc-node --help");

    struct parse parse;
    parse_line(&parse, "--config /tmp"); /* a directory */
    ck_assert_int_eq(parse.outcome, CONFIG_EXIT_USAGE);
    ck_assert_str_eq(parse.text, "torc-node: --config: cannot read /tmp: Is a directory\n");
}
END_TEST

static void expect_file_says(const char *content, const char *says)
{
    struct parse parse;
    char path[32];
    char text[1024];
    parse_file(&parse, content, "", path);
    ck_assert_msg(parse.outcome == CONFIG_RUN, "%s", parse.text);
    snprintf(text, sizeof(text), says, path);
    ck_assert_str_eq(parse.text, text);
}

START_TEST(test_words_of_redis_choose_the_mode_below_persist)
{
    static const struct {
        const char *content;
        int mode; /* -1 = refused */
        unsigned seconds;
    } cases[] = {{"appendonly yes\npersist off\n", PERSIST_OFF, 300},
                 {"persist off\nappendfsync always\nappendonly yes\n", PERSIST_ALWAYS, 300},
                 {"persist everysec\nappendfsync always\n", PERSIST_ALWAYS, 300},
                 {"persist always\npersist everysec\nappendfsync no\n", PERSIST_EVERYSEC, 300},
                 {"persist off\nsave 60 1\nsave 900 1\n", PERSIST_SNAPSHOT, 60},
                 {"persist off\nappendonly yes\npersist snapshot\n", PERSIST_SNAPSHOT, 300},
                 {"persist everysec\nappendonly no\n", -1, 0},
                 {"persist snapshot\nsave \"\"\n", -1, 0},
                 {"persist off\nappendonly perhaps\n", -1, 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct parse parse;
        char path[32];
        parse_file(&parse, cases[i].content, "", path);
        const int mode = parse.outcome == CONFIG_RUN ? (int)parse.config.persist_asked : -1;
        ck_assert_msg(mode == cases[i].mode, "%s%s", cases[i].content, parse.text);
        ck_assert(mode < 0 || parse.config.snapshot_every_s == cases[i].seconds);
    }
}
END_TEST

START_TEST(test_appendonly_asks_for_a_mode_in_a_file_without_persist)
{
    static const struct {
        const char *content, *options;
        enum persist_mode mode;
        const char *says;
    } cases[] = {
        {"appendonly yes\n", "", PERSIST_EVERYSEC, "asks for persist everysec"},
        {"appendfsync always\nappendonly YES\n", "", PERSIST_ALWAYS, "asks for persist always"},
        {"appendonly yes\nappendfsync no\nsave 1 1\n", "", PERSIST_EVERYSEC, "uses everysec"},
        {"appendonly yes\nappendonly no\n", "", PERSIST_OFF, "Torc:\n    appendonly\n"},
        {"appendonly no\nappendfsync always\n", "", PERSIST_OFF, "Torc:\n    appendonly\n"},
        {"appendonly perhaps\n", "", PERSIST_OFF, "Torc:\n    appendonly\n"},
        {"save 1 1\n", "", PERSIST_OFF, "founds has persist snapshot"},
        {"appendonly yes\n", "--flash-dir /f --flash-size 4mb", PERSIST_OFF, "has --flash-dir"},
        {"appendonly yes\n", "--persist off", PERSIST_OFF, "'persist off' overrides"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct parse parse;
        char path[32];
        parse_file(&parse, cases[i].content, cases[i].options, path);
        ck_assert_msg(parse.outcome == CONFIG_RUN && parse.config.persist_asked == cases[i].mode &&
                          strstr(parse.text, cases[i].says) != NULL,
                      "%s%s", cases[i].content, parse.text);
        ck_assert(parse.config.persist_given == (strstr(cases[i].options, "--persist") != NULL));
        ck_assert_uint_eq(parse.config.snapshot_every_s, 300);
    }
}
END_TEST

/* A redis.conf starts a node with what has a meaning here. */
START_TEST(test_file_of_redis)
{
    struct parse parse;
    char path[32];
    const char *content = "bind 127.0.0.2 -::1\n"
                          "protected-mode yes\n"
                          "port 6379\n"
                          "timeout 7\n"
                          "loglevel notice\n"
                          "dir /var/lib/redis\n"
                          "proc-title-template \"{title} {listen-addr}\"\n"
                          "save 3600 1\n"
                          "save 300 100\n"
                          "maxmemory 100mb\n"
                          "maxmemory-policy volatile-lru\n";
    parse_file(&parse, content, "", path);
    ck_assert_msg(parse.outcome == CONFIG_RUN, "%s", parse.text);
    ck_assert_str_eq(parse.config.bind, "127.0.0.2 -::1");
    ck_assert_uint_eq(parse.config.port, 6379);
    ck_assert_uint_eq(parse.config.idle_timeout_s, 7);
    ck_assert_int_eq(parse.config.log_level, LOG_INFO);
    ck_assert_str_eq(parse.config.state_dir, "/var/lib/redis");
    ck_assert_uint_eq(parse.config.memory_bytes_max, 100 << 20);
    ck_assert_int_eq(parse.config.eviction, EVICTION_VOLATILE_LRU);
    expect_file_says(strchr(content, '\n'),
                     "torc-node: %1$s: these have no effect in Torc:\n"
                     "    proc-title-template\n"
                     "torc-node: Redis would write snapshots, so a cluster that this node founds "
                     "has persist snapshot\n");
    parse_file(&parse, "bind * -::*\n", "", path);
    ck_assert(parse.config.bind_is_lenient);
    parse_file(&parse, "bind * -::*\n", "--bind ::1", path);
    ck_assert(!parse.config.bind_is_lenient);

    parse_file(&parse,
               "array-slice-size 4096\ncommandlog-execution-slower-than 5\n"
               "commandlog-slow-execution-max-len 6\ncommandlog-reply-larger-than 1048576\n"
               "rdb-version-check strict\ncluster-port 0\ntls-auth-clients-user off\n",
               "", path);
    ck_assert_msg(parse.outcome == CONFIG_RUN, "%s", parse.text);
    ck_assert_uint_eq(parse.config.command_logs[COMMAND_LOG_SLOW].threshold, 5);
    ck_assert_uint_eq(parse.config.bus_port, 17001);

    /* Without these the node would be open, or hold something else. */
    expect_file_refused("port 1\nmasterauth secret\n",
                        "2: Torc does not support 'masterauth'; to start without it, remove the "
                        "line");
    expect_file_refused("replicaof 10.0.0.1 6379\n",
                        "1: Torc does not support 'replicaof'; to start without it, remove the "
                        "line");
}
END_TEST

START_TEST(test_warnings)
{
    expect_file_says("memory 512\n", "torc-node: warning: --memory is 512 bytes, which no key fits "
                                     "into; megabytes are written 512mb\n");
    expect_file_says("", "torc-node: warning: %s sets no option\n");
    expect_file_says("# port 1\n", "torc-node: warning: %s sets no option\n");
    expect_file_says("memory 0\n", "");
}
END_TEST

/* What changes nothing can be set, so that programs that tune Redis start. */
START_TEST(test_settings_without_effect)
{
    struct config config;
    struct buf error = {0};
    config_defaults(&config);
    ck_assert_int_eq(config_set(&config, BYTES_LITERAL("Hz"), BYTES_LITERAL("20"), &error), 0);
    ck_assert_int_eq(config_set(&config, BYTES_LITERAL("bogus"), BYTES_LITERAL("20"), &error),
                     TORC_ENOTFOUND);
    ck_assert_int_eq(config_set(&config, BYTES_LITERAL("requirepass"), BYTES_LITERAL("x"), &error),
                     TORC_EEXIST);
    ck_assert_int_eq(config_set(&config, BYTES_LITERAL("loadmodule"), BYTES_LITERAL("x"), &error),
                     TORC_ENOTFOUND);
    ck_assert(config_has_no_effect(BYTES_LITERAL("hz")));
    ck_assert(!config_has_no_effect(BYTES_LITERAL("timeout")));
    ck_assert(!config_has_no_effect(BYTES_LITERAL("bogus")));
    buf_deinit(&error);
}
END_TEST

START_TEST(test_help_and_version)
{
    struct parse parse;
    parse_line(&parse, "--port 1 --help");
    ck_assert_int_eq(parse.outcome, CONFIG_EXIT_OK);
    const struct config_option *option = NULL;
    for (size_t i = 0; (option = config_option_at(i)) != NULL; i++) {
        char shown[64];
        snprintf(shown, sizeof(shown), "  --%s %s", option->name, option->argument);
        ck_assert_msg(strstr(parse.text, shown) != NULL, "--help lacks %s", shown);
        if (option->initial != NULL && option->initial[0] != '\0') {
            snprintf(shown, sizeof(shown), "(default %s", option->initial);
            ck_assert_msg(strstr(option->help, shown) != NULL, "%s lacks %s", option->name, shown);
        }
    }
    char *save = NULL;
    for (char *line = strtok_r(parse.text, "\n", &save); line != NULL;
         line = strtok_r(NULL, "\n", &save)) {
        ck_assert_msg(strlen(line) <= 80, "too wide: %s", line);
        ck_assert_msg(line[strlen(line) - 1] != ' ', "ends in a space: %s", line);
    }
    parse_line(&parse, "--version");
    ck_assert_int_eq(parse.outcome, CONFIG_EXIT_OK);
    ck_assert_int_eq(strncmp(parse.text, "torc-node ", 10), 0);
}
END_TEST

struct found {
    const char *pattern;
    unsigned count;
    char value[4200];
};

static bool matches(void *context, const char *name)
{
    const struct found *found = context;
    return glob_match(bytes_of(found->pattern), bytes_of(name), true);
}

static void note(void *context, const char *name, const char *value)
{
    struct found *found = context;
    ck_assert_uint_gt(strlen(name), 0);
    found->count++;
    snprintf(found->value, sizeof(found->value), "%s", value);
}

static struct found get(const struct config *config, const char *pattern)
{
    struct found found = {.pattern = pattern};
    config_get(config, &(struct config_reader){matches, note, &found});
    return found;
}

static void expect_get(const struct config *config, const char *name, const char *value)
{
    const struct found found = get(config, name);
    ck_assert_msg(found.count == 1, "%s: found %u times", name, found.count);
    ck_assert_str_eq(found.value, value);
}

START_TEST(test_get)
{
    struct parse parse;
    parse_line(&parse, "--port 7100 --memory 512mb --eviction random --weight 0.5 --join a:1,b:2");
    const struct config *config = &parse.config;
    expect_get(config, "port", "7100");
    expect_get(config, "MEMORY", "536870912");
    expect_get(config, "maxmemory", "536870912");
    expect_get(config, "eviction", "random");
    expect_get(config, "maxmemory-policy", "allkeys-random");
    expect_get(config, "log-level", "info");
    expect_get(config, "loglevel", "notice");
    expect_get(config, "timeout", "0");
    expect_get(config, "weight", "0.5");
    expect_get(config, "join", "a:1,b:2");
    expect_get(config, "cluster-enabled", "yes");
    expect_get(config, "save", "");
    expect_get(config, "appendonly", "no");
    expect_get(config, "databases", "16");
    ck_assert_uint_eq(get(config, "maxmemory*").count, 3); /* and those of clients */
    ck_assert_uint_eq(get(config, "nothing").count, 0);
}
END_TEST

static int set(struct config *config, const char *name, const char *value)
{
    struct buf error = {0};
    int checked = config_check(bytes_of(name), bytes_of(value), &error);
    int status = config_set(config, bytes_of(name), bytes_of(value), &error);
    ck_assert_int_eq(checked, status);
    ck_assert_int_eq(buf_size(&error) > 0, status == TORC_EINVAL);
    buf_deinit(&error);
    return status;
}

START_TEST(test_set)
{
    struct config config;
    config_defaults(&config);
    ck_assert_int_eq(set(&config, "maxmemory", "100MB"), TORC_OK);
    ck_assert_uint_eq(config.memory_bytes_max, 100 * 1048576);
    ck_assert_int_eq(set(&config, "maxmemory-policy", "volatile-ttl"), TORC_OK);
    ck_assert_int_eq(config.eviction, EVICTION_TTL);
    ck_assert_int_eq(set(&config, "Eviction", "none"), TORC_OK);
    ck_assert_int_eq(config.eviction, EVICTION_NONE);
    ck_assert_int_eq(set(&config, "eviction", "s3fifo"), TORC_OK);
    expect_get(&config, "maxmemory-policy", "allkeys-s3fifo");
    ck_assert_int_eq(set(&config, "maxmemory-policy", "volatile-lfu"), TORC_OK);
    ck_assert_int_eq(config.eviction, EVICTION_VOLATILE_LFU);
    expect_get(&config, "eviction", "volatile-lfu");
    ck_assert_int_eq(set(&config, "loglevel", "verbose"), TORC_OK);
    ck_assert_int_eq(config.log_level, LOG_INFO);
    ck_assert_int_eq(set(&config, "log-level", "error"), TORC_OK);
    ck_assert_int_eq(config.log_level, LOG_ERROR);
    ck_assert_int_eq(set(&config, "timeout", "5"), TORC_OK);
    ck_assert_uint_eq(config.idle_timeout_s, 5);
    ck_assert_int_eq(set(&config, "maxclients", "77"), TORC_OK);
    ck_assert_uint_eq(config.clients_max, 77);
    ck_assert_int_eq(set(&config, "proxy-timeout-ms", "123"), TORC_OK);
    ck_assert_uint_eq(config.proxy_timeout_ms, 123);

    ck_assert_int_eq(set(&config, "maxmemory", "lots"), TORC_EINVAL);
    ck_assert_int_eq(set(&config, "maxmemory-policy", "lru"), TORC_EINVAL); /* not a Redis name */
    ck_assert_int_eq(set(&config, "maxclients", "0"), TORC_EINVAL);
    ck_assert_int_eq(set(&config, "port", "7001"), TORC_EEXIST);
    ck_assert_int_eq(set(&config, "cluster-node-timeout", "1000"), TORC_EEXIST);
    ck_assert_int_eq(set(&config, "databases", "17"), TORC_EEXIST);
    ck_assert_int_eq(set(&config, "masterauth", "secret"), TORC_EEXIST);
    ck_assert_int_eq(set(&config, "masterauth", ""), TORC_OK);
    ck_assert_uint_eq(config.memory_bytes_max, 100 * 1048576);
}
END_TEST

/* A program that sets one of these when it starts does not fail. What it reads stays true. */
START_TEST(test_set_without_effect)
{
    static const char *const settings[][3] = {
        {"activedefrag", "no", "yes"},
        {"lazyfree-lazy-expire", "no", "yes"},
    };
    struct config config;
    config_defaults(&config);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        ck_assert(config_has_no_effect(bytes_of(settings[i][0])));
        ck_assert_int_eq(set(&config, settings[i][0], settings[i][1]), TORC_OK);
        expect_get(&config, settings[i][0], settings[i][2]);
    }
    ck_assert_int_eq(set(&config, "hz", "100"), TORC_OK);
    ck_assert(!config_has_no_effect(BYTES_LITERAL("tcp-keepalive")));
}
END_TEST

START_TEST(test_set_unknown)
{
    struct config config;
    config_defaults(&config);
    ck_assert_int_eq(set(&config, "foo", "1"), TORC_ENOTFOUND);
    ck_assert_int_eq(set(&config, "", "1"), TORC_ENOTFOUND);
}
END_TEST

/* config_check must not write: every lawful change is seen only after config_set. */
START_TEST(test_check_changes_nothing)
{
    struct config config;
    struct buf error = {0};
    config_defaults(&config);
    ck_assert_int_eq(config_check(BYTES_LITERAL("maxclients"), BYTES_LITERAL("5"), &error),
                     TORC_OK);
    ck_assert_uint_eq(config.clients_max, 10000);
    buf_deinit(&error);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("config");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_defaults);
    tcase_add_test(tests, test_every_option);
    tcase_add_test(tests, test_refusals);
    tcase_add_test(tests, test_ports);
    tcase_add_test(tests, test_sizes);
    tcase_add_test(tests, test_weights);
    tcase_add_test(tests, test_texts);
    tcase_add_test(tests, test_file);
    tcase_add_test(tests, test_no_value_is_lost_in_silence);
    tcase_add_test(tests, test_file_refusals);
    tcase_add_test(tests, test_file_of_redis);
    tcase_add_test(tests, test_words_of_redis_choose_the_mode_below_persist);
    tcase_add_test(tests, test_appendonly_asks_for_a_mode_in_a_file_without_persist);
    tcase_add_test(tests, test_warnings);
    tcase_add_test(tests, test_settings_without_effect);
    tcase_add_test(tests, test_help_and_version);
    tcase_add_test(tests, test_get);
    tcase_add_test(tests, test_set);
    tcase_add_test(tests, test_set_without_effect);
    tcase_add_test(tests, test_set_unknown);
    tcase_add_test(tests, test_check_changes_nothing);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
