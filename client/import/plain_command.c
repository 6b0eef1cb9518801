#include "client/import/plain_command.h"

#include "rdb/aof.h"

unsigned plain_command_time_unit(struct bytes option)
{
    if (bytes_equal_nocase(option, "pxat") || bytes_equal_nocase(option, "px")) {
        return 1;
    }
    return bytes_equal_nocase(option, "exat") || bytes_equal_nocase(option, "ex") ? 1000 : 0;
}

static bool is_either(struct bytes word, const char *one, const char *other)
{
    return bytes_equal_nocase(word, one) || bytes_equal_nocase(word, other);
}

/* Keeps only the fields, preceded by the last expiry option: Valkey accepts several. Conditions are
 * dropped, because a field whose expiry is held in the cluster may have expired at the source. */
static size_t simplify_hsetex(struct bytes *argv, size_t argc)
{
    struct bytes option[2];
    size_t option_count = 0, fields_at = 0, fields_count = 0;
    for (size_t i = 2; i < argc; i++) {
        uint64_t pairs;
        if (bytes_equal_nocase(argv[i], "fields") && fields_at == 0 && i + 1 < argc &&
            aof_parse_number(argv[i + 1], &pairs) && pairs <= (argc - i - 2) / 2) {
            fields_at = i;
            fields_count = 2 + 2 * (size_t)pairs;
            i += fields_count - 1;
        } else if (plain_command_time_unit(argv[i]) != 0 && i + 1 < argc) {
            option[0] = argv[i];
            option[1] = argv[++i];
            option_count = 2;
        } else if (bytes_equal_nocase(argv[i], "keepttl")) {
            option[0] = argv[i];
            option_count = 1;
        } else if (!is_either(argv[i], "nx", "xx") && !is_either(argv[i], "fnx", "fxx")) {
            return argc;
        }
    }
    if (fields_at == 0) {
        return argc;
    }
    memmove(argv + 2 + option_count, argv + fields_at, fields_count * sizeof(*argv));
    memcpy(argv + 2, option, option_count * sizeof(*argv));
    return 2 + option_count + fields_count;
}

/* The source replicates XADD IDMP with the id that it chose, or with * if the message was a retry.
 * A client's XADD would mean something else, so nodes have options for this meaning. */
static bool mark_replayed(struct bytes *argv, size_t *index)
{
    const bool has_iid = bytes_equal_nocase(argv[*index], "idmp");
    if (!has_iid && !bytes_equal_nocase(argv[*index], "idmpauto")) {
        return false;
    }
    argv[*index] = has_iid ? BYTES_LITERAL("REPLAYIDMP") : BYTES_LITERAL("REPLAYIDMPAUTO");
    *index += has_iid ? 2 : 1;
    return true;
}

/* The source replicates "MAXLEN ~ 1000 LIMIT 50" as "MAXLEN = 1020 LIMIT 50", with the length that
 * remained. Replicas ignore that LIMIT, but a client may not send it. */
static size_t simplify_stream_options(struct bytes *argv, size_t argc)
{
    size_t limit_at = 0;
    bool is_rough = false;
    for (size_t i = 2; i + 1 < argc; i++) {
        if (is_either(argv[i], "maxlen", "minid")) {
            is_rough = bytes_equal_nocase(argv[i + 1], "~");
            i += is_either(argv[i + 1], "=", "~") ? 2 : 1;
        } else if (bytes_equal_nocase(argv[i], "limit")) {
            limit_at = i++;
        } else if (!is_either(argv[i], "nomkstream", "keepref") &&
                   !is_either(argv[i], "delref", "acked") && !mark_replayed(argv, &i)) {
            break; /* the id, and then fields of any name */
        }
    }
    if (limit_at == 0 || is_rough) {
        return argc;
    }
    memmove(argv + limit_at, argv + limit_at + 2, (argc - limit_at - 2) * sizeof(*argv));
    return argc - 2;
}

size_t plain_command(struct bytes *argv, size_t argc)
{
    if (bytes_equal_nocase(argv[0], "hsetex")) {
        return simplify_hsetex(argv, argc);
    }
    return is_either(argv[0], "xadd", "xtrim") ? simplify_stream_options(argv, argc) : argc;
}

/* In Redis 6, XCLAIM keeps an entry pending even if it was deleted from the stream. */
void plain_command_of_redis_6(struct bytes *argv, size_t argc)
{
    for (size_t i = 6; i < argc && bytes_equal_nocase(argv[0], "xclaim"); i++) {
        if (bytes_equal_nocase(argv[i], "justid")) {
            argv[i] = BYTES_LITERAL("KEEPDELETED");
        }
    }
}

static bool has_word(const struct bytes *argv, size_t argc, size_t from, const char *word)
{
    while (from < argc && !bytes_equal_nocase(argv[from], word)) {
        from++;
    }
    return from < argc;
}

/* Which entries ACKED trims depends on how the source has divided the stream into listpacks. */
static enum replay_effect effect_in_stream(const struct bytes *argv, size_t argc)
{
    enum replay_effect effect = EFFECT_SAME;
    for (size_t i = 2; i < argc; i++) {
        if (is_either(argv[i], "idmp", "idmpauto")) {
            i += bytes_equal_nocase(argv[i], "idmp") ? 2 : 1;
        } else if (is_either(argv[i], "maxlen", "minid") || bytes_equal_nocase(argv[i], "limit")) {
            i += i + 1 < argc && is_either(argv[i + 1], "=", "~") ? 2 : 1;
        } else if (bytes_equal_nocase(argv[i], "acked")) {
            effect = EFFECT_SIMILAR;
        } else if (!is_either(argv[i], "keepref", "delref") &&
                   !bytes_equal_nocase(argv[i], "nomkstream")) {
            break;
        }
    }
    return effect;
}

enum replay_effect plain_command_effect(const struct bytes *argv, size_t argc)
{
    if (is_either(argv[0], "xadd", "xtrim")) {
        return effect_in_stream(argv, argc);
    }
    /* The source's filters are left out. A replay would create filters that lack the older items,
     * and so would deny items that were added. */
    if (argv[0].size > 3 && bytes_equal_nocase((struct bytes){argv[0].data, 3}, "bf.")) {
        return EFFECT_FOREIGN;
    }
    if (bytes_equal_nocase(argv[0], "sort")) { /* ties may be ordered in any way */
        return has_word(argv, argc, 2, "by") && has_word(argv, argc, 2, "alpha") ? EFFECT_SIMILAR
                                                                                 : EFFECT_SAME;
    }
    if (is_either(argv[0], "georadius", "georadiusbymember") ||
        bytes_equal_nocase(argv[0], "geosearchstore")) {
        /* Ties and ANY make COUNT arbitrary. Valkey misses members of some large polygons. */
        return has_word(argv, argc, 3, "count") || has_word(argv, argc, 3, "bypolygon")
                   ? EFFECT_SIMILAR
                   : EFFECT_SAME;
    }
    return EFFECT_SAME;
}
