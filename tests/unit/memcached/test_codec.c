/*
 * Each case is what a client sends, the commands that the node must get, the node's replies, and
 * what the client must get. It runs with the input cut in two at every byte, and with rooms of
 * several sizes.
 */
#include "node/commands/item/item_format.h"
#include "node/memcached/counters.h"
#include "node/memcached/line_words.h"
#include "node/memcached/memcached_codec.h"
#include "node/resp/reply.h"
#include "node/resp/request_parser.h"

#include <check.h>
#include <errno.h>

#define TEXT(literal)                                                                              \
    {                                                                                              \
        literal, sizeof(literal) - 1                                                               \
    }
#define REPLIES_MAX 7
#define TOKEN 258

/* Headers of the binary protocol. Each argument is one byte, as a string. */
#define HEADER(magic, opcode, key, extras, status, body, token)                                    \
    magic opcode "\0" key extras "\0\0" status "\0\0\0" body "opaq\0\0\0\0\0\0" token
#define REQUEST(opcode, key, extras, body) HEADER("\x80", opcode, key, extras, "\0", body, "\0\0")
#define DONE(opcode, key, extras, body) HEADER("\x81", opcode, key, extras, "\0", body, "\1\2")
#define FAILED(opcode, status, body) HEADER("\x81", opcode, "\0", "\0", status, body, "\0\0")

struct conversation {
    struct bytes input;
    const char *commands; /* words end with a space, and commands with a semicolon */
    /* "=value" is an item with the flags 7; "!" is one whose token differs; all else is RESP. */
    const char *replies[REPLIES_MAX];
    struct bytes output;
    bool is_anonymous;
};

#define MISS "$-1\r\n"
#define OK "+OK\r\n"
#define BAD_FORMAT "CLIENT_ERROR bad command line format\r\n"

static const struct conversation conversations[] = {
    /* text */
    {TEXT("get  a\r\nget b\r\nget c\r\ngets d\n"),
     "item.get a ;item.get b ;item.get c ;item.get d c ;",
     {"=1", MISS, "=", "=four"},
     TEXT("VALUE a 7 1\r\n1\r\nEND\r\nEND\r\nVALUE c 7 0\r\n\r\nEND\r\nVALUE d 7 4 "
          "258\r\nfour\r\nEND\r\n"),
     false},
    {TEXT("gat 9 a b c\r\nmn\r\n"),
     "item.getex a T9 ;item.getex b T9 ;item.getex c T9 ;item.noop ;",
     {"=1", "-TRYAGAIN later\r\n", "=3", OK},
     TEXT("VALUE a 7 1\r\n1\r\nSERVER_ERROR TRYAGAIN later\r\nMN\r\n"),
     false},
    {TEXT("set a 0 4294967295 1\r\n1\r\nset a 0 2147483648 1\r\n1\r\n"),
     "item.set a 1 T-1 ;item.set a 1 T2147483648 ;",
     {"=", "="},
     TEXT("STORED\r\nSTORED\r\n"),
     false},
    {TEXT("set a 0 0 4\r\n\r\n\r\n\r\ncas b 1 -1 0 5\r\n\r\n"),
     "item.set a \r\n\r\n  ;item.set b  F1 T-1 C5 ;",
     {"=", "!"},
     TEXT("STORED\r\nEXISTS\r\n"),
     false},
    {TEXT("set a 0 0 1 noreply\r\nx\r\nset a 0 0 1\r\nx\r\nset a 0 0 1\r\nxyz"),
     "item.set a x  ;item.set a x  ;item.set a x ? ;",
     {"-OOM full\r\n", "-OOM full\r\n", "-ERR syntax\r\n"},
     TEXT("SERVER_ERROR out of memory storing object\r\nCLIENT_ERROR bad data chunk\r\n"),
     false},
    {TEXT("set a 0 0 600000000\r\nflush_all\r\n"),
     "item.del a ;",
     {MISS},
     TEXT("SERVER_ERROR object too large for cache\r\n"),
     false},
    {TEXT("add a 0 0 600000000\r\n"),
     "item.noop ;",
     {OK},
     TEXT("SERVER_ERROR object too large for cache\r\n"),
     false},
    {TEXT("incr a 2\r\nflush_all 5\r\nstats\r\nquit\r\nget a\r\n"),
     "item.incr a D2 ;item.flush 5 ;item.stats  ;quit ;",
     {"=18446744073709551615", OK, "*2\r\n$3\r\npid\r\n$1\r\n1\r\n", OK},
     TEXT("18446744073709551615\r\nOK\r\nSTAT pid 1\r\nEND\r\n"),
     false},
    {TEXT("get /a HTTP/1.1\r\nflush_all\r\n"),
     "refused",
     {"-ERR Protocol error\r\n"},
     TEXT(""),
     false},
    {TEXT("set a x 0 9\r\nflush_all\r\ncas a 0 0 9\r\nflush_all\r\nadd a 0 0 9 b "
          "c\r\nflush_all\r\n"),
     "item.noop ;item.noop ;item.noop ;",
     {OK, OK, OK},
     TEXT(BAD_FORMAT BAD_FORMAT BAD_FORMAT),
     false},
    {TEXT("get a\r\nset x 0 0 8\r\nann p  w\r\nget a\r\n"),
     "item.noop ;auth ann p  w ;item.get a ;",
     {OK, OK, MISS},
     TEXT("CLIENT_ERROR unauthenticated\r\nSTORED\r\nEND\r\n"),
     true},
    {TEXT(""), "", {"-ERR unasked\r\n"}, TEXT("SERVER_ERROR unasked\r\n"), false},

    /* meta */
    {TEXT("mg YQ== b k v f Oab c\r\nmg b q k\r\nmg c Ox\r\n"),
     "item.get a c w ;item.get b w n ;item.get c w n ;",
     {"=1", MISS, MISS},
     TEXT("VA 1 kYQ== b f7 Oab c258\r\n1\r\nEN Ox\r\n"),
     false},
    {TEXT("mg a v C258 s\r\nmg a v C1\r\n"),
     "item.get a c w ;item.get a c w ;",
     {"=same", "=new"},
     TEXT("HD s4\r\nVA 3\r\nnew\r\n"),
     false},
    {TEXT("ms a 1 q\r\nx\r\nms a 1 q C3 c\r\nx\r\nms a 2 ?\r\nmn\r\nmd a q\r\n"),
     "item.set a x  ;item.set a x C3 ;item.noop ;item.del a ;",
     {"=", "!", OK, "-NOPERM no\r\n"},
     TEXT("EX c0\r\nCLIENT_ERROR invalid flag\r\nCLIENT_ERROR NOPERM no\r\n"),
     false},

    /* binary */
    {TEXT(REQUEST("\x0d", "\1", "\0", "\1") "a" REQUEST("\x0d", "\1", "\0", "\1") "b"),
     "item.get a c ;item.get b c ;",
     {MISS, "=xy"},
     TEXT(DONE("\x0d", "\1", "\4", "\7") "\0\0\0\7bxy"),
     false},
    {TEXT(REQUEST("\1", "\1", "\x08", "\x0b") "\0\0\0\2\0\0\1\0kxy" REQUEST("\x19", "\1", "\0",
                                                                            "\1") "k"),
     "item.set k xy F2 T256 ;item.set k  MA ;",
     {"=", "-CLUSTERDOWN x\r\n"},
     TEXT(DONE("\1", "\0", "\0", "\0") FAILED("\x19", "\x86", "\x0d") "CLUSTERDOWN x"),
     false},
    {TEXT(REQUEST("\x21", "\5", "\0", "\x0c") "PLAIN\0ann\0pw"),
     "auth ann pw ;",
     {"-WRONGPASS no\r\n"},
     TEXT(FAILED("\x21", "\x20", "\x0d") "Auth failure."),
     true},
    {TEXT(REQUEST("\x55", "\0", "\0", "\2") "xy" REQUEST("\0", "\0", "\0", "\0") "more"),
     "item.noop ;refused",
     {OK, "-ERR Protocol error\r\n"},
     TEXT(FAILED("\x55", "\x81", "\x0f") "Unknown command" FAILED("\0", "\4",
                                                                  "\x11") "Invalid arguments"),
     false},
};

static void feed(struct transport_codec *codec, struct bytes input, size_t room_size,
                 struct buf *resp)
{
    buf_append(&codec->wire_in, input.data, input.size);
    for (ssize_t size = (ssize_t)room_size; size == (ssize_t)room_size;) {
        (void)buf_reserve(resp, room_size);
        size = codec->decode(codec, buf_tail(resp), room_size);
        buf_commit(resp, size == -EAGAIN ? 0 : (size_t)size);
    }
}

static struct buf describe_commands(struct buf *resp)
{
    struct buf text = {0};
    struct request_parser parser = {0};
    struct argument_list arguments = {0};
    struct parsed_request request;
    enum request_status status;
    while ((status = request_parse(&parser, buf_head(resp), buf_size(resp), &arguments,
                                   &request)) == REQUEST_COMPLETE) {
        for (size_t i = request.first; i < arguments.count; i++) {
            buf_append(&text, arguments.items[i].data, arguments.items[i].size);
            buf_append_text(&text, " ");
        }
        buf_append_text(&text, ";");
        buf_consume(resp, request.consumed);
    }
    buf_append_text(&text, status == REQUEST_ERROR ? "refused" : buf_size(resp) > 0 ? "more" : "");
    buf_append(&text, "", 1);
    request_parser_deinit(&parser);
    argument_list_deinit(&arguments);
    return text;
}

static void append_reply(struct buf *out, const char *reply)
{
    if (reply[0] != '=' && reply[0] != '!') {
        buf_append_text(out, reply);
        return;
    }
    const struct item_reply item = {
        .status = reply[0] == '=' ? ITEM_DONE : ITEM_EXISTS, .client_flags = 7, .token = TOKEN};
    char head[ITEM_REPLY_HEAD_SIZE_MAX];
    struct buf bulk = {0};
    buf_append(&bulk, head, item_reply_encode_head(&item, head));
    buf_append_text(&bulk, reply + 1);
    reply_bulk(&(struct reply_writer){.out = out, .protocol = 2}, buf_bytes(&bulk));
    buf_deinit(&bulk);
}

/* Offers the first `cut` bytes, and then the rest. */
static void answer(struct transport_codec *codec, struct buf *replies, size_t cut)
{
    const size_t first = cut < buf_size(replies) ? cut : buf_size(replies);
    const ssize_t used = codec->encode(codec, (struct bytes){buf_head(replies), first});
    ck_assert_int_ge(used, 0);
    buf_consume(replies, (size_t)used);
    ck_assert_int_eq(codec->encode(codec, buf_bytes(replies)), (ssize_t)buf_size(replies));
}

/* `cut` divides the replies, and `input_cut` the input. */
static void play(const struct conversation *self, size_t input_cut, size_t cut, size_t room_size)
{
    _Atomic uint64_t counters[MEMCACHED_COUNTER_COUNT] = {0};
    struct transport_codec *codec = memcached_codec_create(&self->is_anonymous, counters, false);
    const size_t first = input_cut < self->input.size ? input_cut : self->input.size;
    struct buf resp = {0};
    feed(codec, (struct bytes){self->input.data, first}, room_size, &resp);
    feed(codec, (struct bytes){self->input.data + first, self->input.size - first}, room_size,
         &resp);
    struct buf commands = describe_commands(&resp);
    struct buf replies = {0};
    for (size_t i = 0; i < REPLIES_MAX && self->replies[i] != NULL; i++) {
        append_reply(&replies, self->replies[i]);
    }
    ck_assert_str_eq(buf_head(&commands), self->commands);
    answer(codec, &replies, cut);
    ck_assert_msg(bytes_equal(buf_bytes(&codec->wire_out), self->output), "cut at %zu: %.*s", cut,
                  (int)buf_size(&codec->wire_out), buf_head(&codec->wire_out));
    ck_assert_uint_eq(codec->backlog, 0);
    ck_assert_uint_eq(counters[MEMCACHED_BYTES_READ], self->input.size);
    ck_assert_uint_eq(counters[MEMCACHED_BYTES_WRITTEN], self->output.size);
    codec->destroy(codec);
    buf_deinit(&resp);
    buf_deinit(&commands);
    buf_deinit(&replies);
}

START_TEST(a_conversation_does_not_depend_on_how_it_is_cut)
{
    for (size_t cut = 0; cut < 120; cut++) {
        play(&conversations[_i], cut, cut, cut % 3 == 0 ? 1 + cut / 3 : 4096);
    }
}
END_TEST

/* Keys that arrive together share a command. */
static const struct conversation joint_gets[] = {
    {TEXT("get a  b c \r\ngets d e\n"),
     "item.mget a b c ;item.mgets d e ;",
     {"*3\r\n", "=1", MISS, "=", "*2\r\n", MISS, "=five"},
     TEXT("VALUE a 7 1\r\n1\r\nVALUE c 7 0\r\n\r\nEND\r\nVALUE e 7 4 258\r\nfive\r\nEND\r\n"),
     false},
    {TEXT("get a b c\r\nget d e f\r\nmn\r\n"),
     "item.mget a b c ;item.mget d e f ;item.noop ;",
     {"-TRYAGAIN all\r\n", "*3\r\n", "=4", "-OOM one\r\n", "=6", OK},
     TEXT("SERVER_ERROR TRYAGAIN all\r\nVALUE d 7 1\r\n4\r\nSERVER_ERROR OOM one\r\nMN\r\n"),
     false},
    {TEXT("get a b c d e f g h i j k l m n o p q r\r\nmn\r\n"),
     "item.mget a b c d e f g h i j k l m n o p ;item.mget q r ;item.noop ;",
     {"-TRYAGAIN first\r\n", "*2\r\n", "=q", "=r", OK},
     TEXT("SERVER_ERROR TRYAGAIN first\r\nMN\r\n"),
     false},
};

START_TEST(keys_share_a_command)
{
    for (size_t cut = 0; cut < 120; cut++) {
        play(&joint_gets[_i], 0, cut, cut % 3 == 0 ? 1 + cut / 3 : 4096);
    }
}
END_TEST

/* Neither a long get nor a large value is held whole. */
START_TEST(long_requests_stream_through)
{
    static const char *const starts[] = {"get", "set a 0 0 60000\r\n", "set a 0 0 600000000\r\n"};
    _Atomic uint64_t counters[MEMCACHED_COUNTER_COUNT] = {0};
    const bool is_anonymous = false;
    struct transport_codec *codec = memcached_codec_create(&is_anonymous, counters, false);
    struct buf resp = {0};
    size_t most = 0;
    feed(codec, bytes_of(starts[_i]), 4096, &resp);
    for (size_t i = 0; i < 5000; i++) {
        feed(codec, BYTES_LITERAL(" 123456789"), 4096, &resp);
        most = buf_size(&codec->wire_in) > most ? buf_size(&codec->wire_in) : most;
    }
    ck_assert_uint_le(most, 8192);
    ck_assert_uint_le(buf_size(&codec->wire_in), 10);
    codec->destroy(codec);
    buf_deinit(&resp);
}
END_TEST

/* Each word with what it decodes to; "" if it is refused. */
static const char *const base64_words[][2] = {
    {"YQ==", "a"},
    {"YWI=", "ab"},
    {"YWJj", "abc"},
    {"+/+/YQ==", "\xfb\xff\xbf"
                 "a"},
    {"", ""},
    {"YQ", ""},
    {"Y===", ""},
    {"====", ""},
    {"YQ=j", ""},
    {"YQ==YQ==", ""},
    {"YW-_", ""},
    {"YWJ\xe3", ""},
    {"\t\t\t\tYWJj", ""},
    {"YWJj\t\t\t\t", ""},
    {"YWJj----", ""},
};

START_TEST(base64_is_read_strictly)
{
    char out[8];
    const struct bytes decoded = {out, word_decode_base64(bytes_of(base64_words[_i][0]), out)};
    ck_assert(bytes_equal(decoded, bytes_of(base64_words[_i][1])));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("memcached");
    TCase *tests = tcase_create("all");
    tcase_add_loop_test(tests, a_conversation_does_not_depend_on_how_it_is_cut, 0,
                        sizeof(conversations) / sizeof(conversations[0]));
    tcase_add_loop_test(tests, keys_share_a_command, 0, sizeof(joint_gets) / sizeof(joint_gets[0]));
    tcase_add_loop_test(tests, long_requests_stream_through, 0, 3);
    tcase_add_loop_test(tests, base64_is_read_strictly, 0,
                        sizeof(base64_words) / sizeof(base64_words[0]));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
