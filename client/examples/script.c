/*
 * A rate limiter as a Lua script. Its text is sent only to a server that does not know it.
 *
 *     cc script.c $(pkg-config --cflags --libs torc) -o script
 */
#include <stdio.h>
#include <torc/torc.h>

static const char limiter[] = "local count = redis.call('INCR', KEYS[1]) "
                              "if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end "
                              "return count <= tonumber(ARGV[1]) and 'allowed' or 'refused'";

int main(int argc, char **argv)
{
    struct torc_options options = {.seeds = argc > 1 ? argv[1] : "127.0.0.1:7001"};
    struct torc *torc;
    struct torc_script *script;
    const struct torc_bytes key = torc_text("logins:ada");
    const struct torc_bytes per_minute = torc_text("2");
    int error = torc_script_create(torc_text(limiter), &script);
    if (error != 0) {
        fprintf(stderr, "script: %s\n", torc_strerror(error));
        return 1;
    }
    error = torc_connect(&options, &torc);
    for (int i = 0; i < 3 && error == 0; i++) {
        redisReply *reply = torc_script_run(torc, script, &key, 1, &per_minute, 1);
        error = torc_error_code(torc);
        if (reply != NULL) {
            printf("%s\n", reply->str); /* the script's answer, or the server's error */
        }
        torc_reply_free(reply);
    }
    if (error != 0) {
        fprintf(stderr, "script: %s\n", torc_error(torc));
    }
    torc_close(torc);
    torc_script_destroy(script);
    return error == 0 ? 0 : 1;
}
