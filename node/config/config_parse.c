#include "base/error.h"
#include "base/log.h"
#include "base/text.h"
#include "node/config/config.h"
#include "node/config/config_file.h"
#include "node/config/config_notices.h"
#include "node/config/config_options.h"
#include "node/config/config_ports.h"
#include "node/config/group_line.h"
#include "node/config/persist_names.h"
#include "node/config/redis_habits.h"
#include "node/config/redis_names.h"
#include "node/config/redis_values.h"
#include "node/config/tenant_line.h"
#include "node/config/version.h"
#include "ring/view/persistence.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM "torc-node"
#define MEMORY_PLAUSIBLE_MIN (1 << 20)
#define NOT_GIVEN UINT64_MAX /* no option accepts this number of bytes */
#define CHOICE_NOT_GIVEN 255
#define INCLUDES_MAX 256    /* included files in total */
#define INCLUDE_DEPTH_MAX 8 /* levels of nested includes */

/* Warns if Torc does not do what the value asks for. `where` is as for `apply`. */
static void read_value(struct redis_value *value, const char *where, struct bytes name,
                       struct bytes text, struct buf *out)
{
    redis_value_read(value, name, text);
    if (value->difference[0] != '\0') {
        buf_append_format(out, PROGRAM ": warning: %s: %s\n", where, value->difference);
    }
}

/* Applies the value of an option. `where` says where it comes from: "--acks" or "FILE:3: acks". */
static bool apply(struct config *config, const char *where, const struct config_option *option,
                  const struct config_choice *choices, struct bytes text, struct buf *out)
{
    struct config_value value;
    size_t before = buf_size(out);
    buf_append_format(out, PROGRAM ": %s: ", where);
    if (config_option_parse(option, choices, text, &value, out) != TORC_OK) {
        buf_append_text(out, "\n");
        return false;
    }
    out->end = out->start + before;
    config_option_store(option, config, &value);
    return true;
}

/* For the options behind a mistake. They are not read, but may say how to print the mistake. */
static void apply_if_log_format(struct config *config, struct bytes name, struct bytes text)
{
    if (bytes_equal_nocase(name, "log-format")) {
        struct buf ignored = {0};
        (void)apply(config, "", config_option_find(name), NULL, text, &ignored);
        buf_deinit(&ignored);
    }
}

/* ---- the file of --config ---- */

/* What a file and those that it includes have in common. */
struct reading {
    struct redis_habits *habits;
    struct persist_words *loose_words; /* see keep_loose_word */
    struct buf options_set;            /* the offset of each, as a size_t */
    unsigned includes, depth;
    struct persist_words persist_words; /* Redis's directives since the last `persist` line */
};

struct file {
    struct reading *reading;
    const char *path;
    struct buf idle;        /* names that have no effect, as a list of words */
    struct bytes idle_last; /* the last of them, which may be repeated */
    bool says_something;
};

static int shown(struct bytes text)
{
    return (int)(text.size < 200 ? text.size : 200);
}

/* A name that is no option: false if the node must not start without it. */
static bool leave_out(struct file *file, const struct config_line *line, struct buf *out)
{
    const enum redis_name kind = redis_name_find(line->name);
    const bool has_value = line->quoted || line->value.size > 0;
    switch (has_value && redis_name_is_idle_with(line->name, line->value) ? REDIS_NAME_IDLE
                                                                          : kind) {
    case REDIS_NAME_IDLE:
        if (!bytes_equal(line->name, file->idle_last)) {
            buf_append_format(&file->idle, " %.*s", shown(line->name), line->name.data);
        }
        file->idle_last = line->name;
        return true;
    case REDIS_NAME_NEEDED:
        buf_append_format(out,
                          PROGRAM ": %s:%u: Torc does not support '%.*s'; to start without it, "
                                  "remove the line\n",
                          file->path, line->number, shown(line->name), line->name.data);
        return false;
    case REDIS_NAME_UNKNOWN: break;
    }
    buf_append_format(out, PROGRAM ": %s:%u: there is no option '%.*s'; see " PROGRAM " --help\n",
                      file->path, line->number, shown(line->name), line->name.data);
    return false;
}

/* Warns if a line may not mean what its author intended. A comment after a value is common, so it
 * is reported only if it leaves the value empty, or follows a password. Passwords are never
 * printed. False if the line is refused because a password would be lost. */
static bool report_doubt(const struct file *file, const struct config_line *line,
                         const struct config_option *option, struct buf *out)
{
    static const char *const texts[] = {
        [CONFIG_DOUBT_MISSING] = "nothing follows the name, so the value is empty",
        [CONFIG_DOUBT_QUOTES] =
            "text follows the closing quote, so the quotes are part of the value",
        [CONFIG_DOUBT_EMPTIED] = "the text from '#' on is a comment, so the value is empty",
        [CONFIG_DOUBT_CUT] = "the text from '#' on is a comment, not part of the value",
        [CONFIG_DOUBT_EQUALS] = "the '=' is not part of the value"};
    const bool emptied = line->doubt == CONFIG_DOUBT_EMPTIED;
    const char *doubt = option->hidden && !line->quoted ? text_password_doubt(line->value) : NULL;
    if (doubt != NULL) {
        buf_append_format(out, PROGRAM ": warning: %s:%u: the password %s\n", file->path,
                          line->number, doubt);
    }
    if (line->doubt == CONFIG_DOUBT_NONE || (line->value.size > 0 && !option->hidden)) {
        return true;
    }
    const bool refused = emptied && option->hidden;
    buf_append_format(out, PROGRAM ": %s%s:%u: %s: %s; write the value in quotes\n",
                      refused ? "" : "warning: ", file->path, line->number, option->name,
                      texts[line->doubt]);
    return !refused;
}

/* The later line wins, as in Redis. Output limits add up: each line has another class. */
static void report_repeat(const struct file *file, const struct config_line *line,
                          const struct config_option *option, struct buf *out)
{
    struct buf *set = &file->reading->options_set;
    for (size_t at = 0; at < buf_size(set); at += sizeof(option->offset)) {
        if (memcmp(buf_head(set) + at, &option->offset, sizeof(option->offset)) == 0) {
            buf_append_format(out,
                              PROGRAM ": warning: %s:%u: this replaces an earlier line for %s\n",
                              file->path, line->number, option->name);
            return;
        }
    }
    if (option->storage != STORE_OUTPUT_LIMITS) {
        buf_append(set, &option->offset, sizeof(option->offset));
    }
}

static bool read_file(struct config *config, struct reading *reading, const char *path,
                      struct buf *out);

/* As in Redis: a pattern names its files in alphabetical order, and may match none. */
static bool include(struct config *config, const struct file *file, const struct config_line *line,
                    struct buf *out)
{
    struct reading *reading = file->reading;
    char pattern[CONFIG_PATH_SIZE_MAX + 1];
    if (line->value.size == 0 || line->value.size > CONFIG_PATH_SIZE_MAX) {
        buf_append_format(out, PROGRAM ": %s:%u: include needs a path of 1 to %d bytes\n",
                          file->path, line->number, CONFIG_PATH_SIZE_MAX);
        return false;
    }
    snprintf(pattern, sizeof(pattern), "%.*s", (int)line->value.size, line->value.data);
    glob_t found = {0};
    const int result = glob(pattern, GLOB_ERR | GLOB_NOMAGIC, NULL, &found);
    bool good = result == 0 || result == GLOB_NOMATCH;
    if (result != 0) {
        buf_append_format(out, PROGRAM ": %s%s:%u: include: %s %s\n", good ? "warning: " : "",
                          file->path, line->number,
                          good ? "no file matches" : "cannot read the folder of", pattern);
    }
    reading->depth++;
    for (size_t i = 0; good && i < found.gl_pathc; i++) {
        if (reading->depth > INCLUDE_DEPTH_MAX || ++reading->includes > INCLUDES_MAX) {
            buf_append_format(out,
                              PROGRAM ": %s:%u: too many includes; does a file include itself?\n",
                              file->path, line->number);
            good = false;
        }
        good = good && read_file(config, reading, found.gl_pathv[i], out);
    }
    reading->depth--;
    globfree(&found);
    return good;
}

/* CONFIG REWRITE writes such a line for every user. A '#' begins the hash of a password there, so
 * the line has no comment. The rules are checked with those of an ACL file. */
static bool keep_user_line(struct config *config, const struct file *file,
                           const struct config_line *line, struct buf *out)
{
    const size_t used = strlen(config->user_lines);
    const size_t room = sizeof(config->user_lines) - used;
    const bool quoted = line->rest.size > 0 && strchr("\"'=", line->rest.data[0]) != NULL;
    const char *wrong = NULL;
    if (line->rest.size == 0 || quoted) {
        wrong = "write user NAME RULE ..., without quotes";
    } else if ((size_t)snprintf(config->user_lines + used, room, "user %.*s\n",
                                (int)line->rest.size, line->rest.data) >= room) {
        wrong = "these lines are too long together; move them to an --aclfile";
    }
    if (wrong != NULL) {
        buf_append_format(out, PROGRAM ": %s:%u: user: %s\n", file->path, line->number, wrong);
    }
    return wrong == NULL;
}

static bool append_line(char *lines, size_t size, struct bytes line)
{
    const size_t used = strlen(lines);
    return (size_t)snprintf(lines + used, size - used, "%.*s\n", (int)line.size, line.data) <
           size - used;
}

static void warn_of_prefixes(const struct file *file, const struct config_line *line,
                             const struct typed_prefixes *typed, const char *start, struct buf *out)
{
    struct buf warning = {0};
    if (typed_prefixes_warn(&warning, typed, start) && !warning.failed) {
        buf_append_format(out, PROGRAM ": warning: %s:%u: %.*s\n", file->path, line->number,
                          (int)buf_size(&warning), buf_head(&warning));
    }
    buf_deinit(&warning);
}

static bool keep_group_line(struct config *config, const struct file *file,
                            const struct config_line *line, struct buf *out)
{
    struct group_line group;
    char why[GROUPS_WHY_SIZE] = "these lines are too long together";
    if (group_line_read(&group, line->rest, why) &&
        append_line(config->group_lines, sizeof(config->group_lines), line->rest)) {
        const struct group_proposal *proposal = &group.proposal;
        char start[sizeof("group  --keep --rest") + GROUP_NAME_SIZE_MAX];
        snprintf(start, sizeof(start), "group %.*s%s%s", (int)proposal->name.size,
                 proposal->name.data, proposal->keep ? " --keep" : "",
                 proposal->rest ? " --rest" : "");
        warn_of_prefixes(file, line, &group.typed, start, out);
        return true;
    }
    buf_append_format(out, PROGRAM ": %s:%u: group: %s\n", file->path, line->number, why);
    return false;
}

static bool keep_tenant_line(struct config *config, const struct file *file,
                             const struct config_line *line, struct buf *out)
{
    struct tenant_line parsed;
    char why[TENANTS_WHY_SIZE] = "these lines are too long together";
    if (tenant_line_read(&parsed, line->rest, why) &&
        append_line(config->tenant_lines, sizeof(config->tenant_lines), line->rest)) {
        char start[sizeof("tenant ") + TENANT_NAME_SIZE_MAX];
        snprintf(start, sizeof(start), "tenant %s", parsed.tenant.name);
        warn_of_prefixes(file, line, &parsed.typed, start, out);
        return true;
    }
    buf_append_format(out, PROGRAM ": %s:%u: tenant: %s\n", file->path, line->number, why);
    return false;
}

/* Under Redis's name of an option, the port 0 and the TLS file "" stand for the default. */
static bool asks_for_default(const struct config_line *line, const struct config_option *option)
{
    const bool is_none = option->storage == STORE_U16
                             ? bytes_equal(line->value, BYTES_LITERAL("0"))
                             : option->storage == STORE_CHARS &&
                                   option->group == CONFIG_GROUP_ENCRYPTION && line->quoted &&
                                   line->value.size == 0;
    return is_none && !bytes_equal_nocase(line->name, option->name);
}

/* As persist_words_add. Lines with `save` add up as in Redis, so their shortest time counts. */
static bool add_persist_line(struct persist_words *words, const struct config_line *line,
                             struct buf *error)
{
    struct persist_words added = *words;
    struct redis_value value;
    redis_value_read(&value, line->name, line->value);
    if (persist_words_add(&added, persist_name_find(line->name), value.nearest, error) != TORC_OK) {
        return false;
    }
    const uint32_t earlier = words->values[NAME_SAVE];
    if (earlier != 0 && earlier < added.values[NAME_SAVE]) {
        added.values[NAME_SAVE] = earlier;
    }
    *words = added;
    return true;
}

/* Notes a line with save, appendonly or appendfsync that has a `persist` line above it. */
static bool keep_persist_word(const struct file *file, const struct config_line *line,
                              struct buf *out)
{
    struct buf error = {0};
    const bool good = add_persist_line(&file->reading->persist_words, line, &error);
    if (!good) {
        buf_append_format(out, PROGRAM ": %s:%u: %.*s: %.*s\n", file->path, line->number,
                          shown(line->name), line->name.data, (int)buf_size(&error),
                          buf_head(&error));
    }
    buf_deinit(&error);
    return good;
}

/* Notes a line with save or appendonly that has no `persist` line above it. False for any other
 * line, and if the line has no effect in any case. */
static bool keep_loose_word(struct persist_words *words, const struct config_line *line)
{
    const enum persist_name name = persist_name_find(line->name);
    if (name != NAME_SAVE && name != NAME_APPENDONLY) {
        return false;
    }
    struct buf ignored = {0};
    const bool is_valid = add_persist_line(words, line, &ignored);
    buf_deinit(&ignored);
    return is_valid && (name == NAME_SAVE || words->values[name] != 0);
}

static bool apply_line(struct config *config, struct file *file, const struct config_line *line,
                       struct buf *out)
{
    const struct config_choice *choices = NULL;
    const struct config_option *option = config_option_of_redis(line->name, &choices);
    redis_habits_note(file->reading->habits, line->name, line->value);
    if (bytes_equal_nocase(line->name, "include")) {
        return include(config, file, line, out);
    }
    if (bytes_equal_nocase(line->name, "user")) {
        return keep_user_line(config, file, line, out);
    }
    if (bytes_equal_nocase(line->name, "group")) {
        return keep_group_line(config, file, line, out);
    }
    if (bytes_equal_nocase(line->name, "tenant")) {
        return keep_tenant_line(config, file, line, out);
    }
    const enum persist_name persist_name = persist_name_find(line->name);
    if (persist_name == NAME_PERSIST) {
        file->reading->persist_words = (struct persist_words){0};
    } else if (persist_name != PERSIST_NAMES && config->persist != CHOICE_NOT_GIVEN) {
        return keep_persist_word(file, line, out);
    } else if (keep_loose_word(file->reading->loose_words, line)) {
        return true;
    }
    char where[CONFIG_PATH_SIZE_MAX + 64];
    snprintf(where, sizeof(where), "%s:%u: %.*s", file->path, line->number, shown(line->name),
             line->name.data);
    struct redis_value value;
    read_value(&value, where, line->name, line->value, out);
    if (option == NULL) {
        return leave_out(file, line, out);
    }
    if (asks_for_default(line, option)) {
        config_option_store(option, config, &(struct config_value){0});
        report_repeat(file, line, option, out);
        return true;
    }
    if (line->value.size == 0 && (option->min > 0 || option->storage == STORE_U16)) {
        buf_append_format(out, PROGRAM ": %s:%u: %s needs a value\n", file->path, line->number,
                          option->name);
        return false;
    }
    if (!report_doubt(file, line, option, out)) {
        return false;
    }
    if (bytes_equal_nocase(line->name, "tls-ca-cert-file") &&
        config->tls_clients == CHOICE_NOT_GIVEN) {
        config->tls_clients = TLS_CLIENTS_REQUIRED; /* a redis.conf relies on Redis's default */
    }
    config->bind_is_lenient |= strcmp(option->name, "bind") == 0;
    if (!apply(config, where, option, choices, value.nearest, out)) {
        return false;
    }
    report_repeat(file, line, option, out);
    return true;
}

static bool apply_lines(struct config *config, struct file *file, struct bytes text,
                        struct buf *out)
{
    struct config_file_reader reader = {.rest = text};
    struct config_line line;
    bool good = true;
    int result = 0;
    while (good && (result = config_file_next(&reader, &line)) > 0) {
        file->says_something = true;
        good = apply_line(config, file, &line, out);
    }
    if (good && result != 0) {
        buf_append_format(out, PROGRAM ": %s:%u: %.*s: %s\n", file->path, line.number,
                          shown(line.name), line.name.data,
                          result == TORC_EINVAL ? "the quote is not closed"
                                                : torc_strerror(result));
        good = false;
    }
    while (!good && config_file_next(&reader, &line) > 0) {
        apply_if_log_format(config, line.name, line.value);
    }
    buf_deinit(&reader.scratch);
    return good;
}

/* One list of all names, folded at 80 columns. */
static void list_idle(const struct file *file, struct buf *out)
{
    struct bytes rest = buf_bytes(&file->idle);
    size_t column = 80;
    if (rest.size == 0) {
        return;
    }
    buf_append_format(out, PROGRAM ": %s: these have no effect in Torc:", file->path);
    while (rest.size > 0) {
        const char *next = memchr(rest.data + 1, ' ', rest.size - 1);
        size_t size = next == NULL ? rest.size : (size_t)(next - rest.data);
        if (column + size > 80) {
            buf_append_text(out, "\n   ");
            column = 3;
        }
        buf_append(out, rest.data, size);
        column += size;
        rest = bytes_after(rest, size);
    }
    buf_append_text(out, "\n");
}

static bool read_file(struct config *config, struct reading *reading, const char *path,
                      struct buf *out)
{
    struct file file = {.reading = reading, .path = path};
    struct buf text = {0};
    const char *wrong = text_read_file(path, CONFIG_FILE_SIZE_MAX, &text);
    if (wrong != NULL) {
        buf_append_format(out, PROGRAM ": --config: cannot read %s: %s\n", path, wrong);
    }
    const bool good = wrong == NULL && apply_lines(config, &file, buf_bytes(&text), out);
    if (good) {
        list_idle(&file, out);
    }
    if (good && !file.says_something) {
        buf_append_format(out, PROGRAM ": warning: %s sets no option\n", path);
    }
    buf_deinit(&file.idle);
    text_erase(&text);
    return good;
}

static bool apply_persist_words(struct config *config, const struct persist_words *words,
                                const char *path, struct buf *out)
{
    const bool *given = words->given;
    if (!given[NAME_SAVE] && !given[NAME_APPENDONLY] && !given[NAME_APPENDFSYNC]) {
        return true;
    }
    const struct persist_choice said = persist_choice_of(config);
    struct persist_choice choice = said;
    const char *wrong = persist_words_apply(words, &choice);
    const bool ends_snapshots = said.mode == PERSIST_SNAPSHOT && choice.mode == said.mode &&
                                said.snapshot_every_s > 0 && choice.snapshot_every_s == 0;
    /* A line left over from a redis.conf must not weaken what `persist` promises. */
    if (wrong != NULL || choice.mode < said.mode || ends_snapshots) {
        buf_append_format(out,
                          PROGRAM ": %s: save, appendonly or appendfsync contradict 'persist %s' "
                                  "above them; remove one or the other\n",
                          path, persist_mode_name(said.mode));
        return false;
    }
    if (choice.mode != said.mode) {
        buf_append_format(out, PROGRAM ": %s: save, appendonly and appendfsync choose persist %s\n",
                          path, persist_mode_name(choice.mode));
    }
    config->persist = choice.mode;
    config->appendfsync = choice.appendfsync;
    if (given[NAME_SAVE]) {
        config->snapshot_every_s = choice.snapshot_every_s;
    }
    return true;
}

static bool read_config(struct config *config, struct redis_habits *habits,
                        struct persist_words *loose_words, const char *path, struct buf *out)
{
    if (strlen(path) > CONFIG_PATH_SIZE_MAX) {
        buf_append_format(out, PROGRAM ": --config: the path is longer than %d bytes\n",
                          CONFIG_PATH_SIZE_MAX);
        return false;
    }
    struct reading reading = {.habits = habits, .loose_words = loose_words};
    const bool good = read_file(config, &reading, path, out) &&
                      apply_persist_words(config, &reading.persist_words, path, out);
    buf_deinit(&reading.options_set);
    memcpy(config->config_file, path, strlen(path) + 1);
    return good;
}

/* An option on the command line: --name value (two arguments), --name=value, or --check-config. */
struct argument {
    struct bytes name; /* without the dashes */
    const char *value; /* NULL = missing */
    int word_count;    /* that it takes of the command line */
};

static bool asks_for_check(const struct argument *argument)
{
    return bytes_equal(argument->name, BYTES_LITERAL("check-config"));
}

static bool is_option(const char *text)
{
    return strncmp(text, "--", 2) == 0 && text[2] != '\0';
}

static bool take_argument(int argc, char **argv, int index, struct argument *out, struct buf *error)
{
    const char *text = argv[index];
    if (!is_option(text)) {
        buf_append_format(error, PROGRAM ": unexpected argument '%s'; ", text);
        if (strstr(text, ".conf") != NULL || access(text, R_OK) == 0) { /* as for redis-server */
            buf_append_format(error, "for a config file, write --config %s; ", text);
        }
        buf_append_text(error, "see " PROGRAM " --help\n");
        return false;
    }
    const char *equals = strchr(text, '=');
    size_t size = equals == NULL ? strlen(text + 2) : (size_t)(equals - text - 2);
    out->name = (struct bytes){text + 2, size};
    out->value = equals == NULL ? NULL : equals + 1;
    out->word_count = 1;
    if (out->value == NULL && index + 1 < argc && !asks_for_check(out)) {
        out->value = argv[index + 1];
        out->word_count = 2;
    }
    return true;
}

static bool apply_argument(struct config *config, const struct argument *argument, struct buf *out)
{
    bool names_file = bytes_equal(argument->name, BYTES_LITERAL("config"));
    const struct config_option *option = names_file ? NULL : config_option_find(argument->name);
    if (bytes_equal(argument->name, BYTES_LITERAL("check-data")) ||
        bytes_equal(argument->name, BYTES_LITERAL("export-data"))) {
        buf_append_format(out, PROGRAM ": --%.*s must be the first option\n",
                          (int)argument->name.size, argument->name.data);
        return false;
    }
    if (asks_for_check(argument)) {
        config->only_checks = true;
        if (argument->value != NULL) {
            buf_append_text(out,
                            PROGRAM ": --check-config takes no value; name a file with --config\n");
        }
        return argument->value == NULL;
    }
    if (option == NULL && !names_file) {
        buf_append_format(out, PROGRAM ": there is no option --%.*s; ", (int)argument->name.size,
                          argument->name.data);
        redis_habits_advise(argument->name, out);
        return false;
    }
    /* In "--zone $UNSET --check-config", a node must not start with the check as its zone. */
    if (argument->value == NULL ||
        (argument->word_count == 2 && strcmp(argument->value, "--check-config") == 0)) {
        buf_append_format(out, PROGRAM ": --%s needs a value\n",
                          names_file ? "config" : option->name);
        return false;
    }
    if (names_file) {
        return true; /* the file was read before, so that options override it */
    }
    config->bind_is_lenient &= strcmp(option->name, "bind") != 0;
    char where[64];
    snprintf(where, sizeof(where), "--%s", option->name);
    struct redis_value value;
    read_value(&value, where, argument->name, bytes_of(argument->value), out);
    return apply(config, where, option, NULL, value.nearest, out);
}

/* Sets the defaults of the choices that were not given. */
static bool finish_encryption(struct config *config, struct buf *out)
{
    if (config->tls_clients == CHOICE_NOT_GIVEN) {
        config->tls_clients = TLS_CLIENTS_NO;
    }
    if (config->secret_mode == CHOICE_NOT_GIVEN) {
        config->secret_mode = SECRET_REQUIRE;
    } else if (config->secret_mode == SECRET_NONE && config->secret_file[0] != '\0') {
        buf_append_text(out, PROGRAM ": --secret-mode none cannot be used with --secret-file\n");
        return false;
    } else if (config->secret_mode != SECRET_NONE && config->secret_file[0] == '\0') {
        buf_append_text(out, PROGRAM ": --secret-mode needs --secret-file, unless it is none\n");
        return false;
    }
    return true;
}

/* Without `persist`, a file's `appendonly yes` asks for a mode. It does not set persist_given: a
 * line that is left over from a redis.conf must neither lower the cluster's mode, nor keep a node
 * with flash from starting. */
static void finish_persistence(struct config *config, const struct persist_words *loose_words,
                               struct buf *out)
{
    config->persist_given = config->persist != CHOICE_NOT_GIVEN;
    config->persist = config->persist_given ? config->persist : PERSIST_OFF;
    config->persist_asked = (unsigned)config->persist;
    const enum persist_mode wanted = (enum persist_mode)config->appendfsync;
    if (loose_words->values[NAME_APPENDONLY] == 0 || wanted <= config->persist_asked) {
        return;
    }
    if (config->persist_given) {
        buf_append_format(out,
                          PROGRAM ": warning: 'appendonly yes' has no effect: 'persist %s' "
                                  "overrides it\n",
                          persist_mode_name((enum persist_mode)config->persist_asked));
    } else if (config->flash_dir[0] != '\0') {
        buf_append_text(out, PROGRAM ": warning: 'appendonly yes' has no effect, and nothing is "
                                     "saved: this node has --flash-dir\n");
    } else {
        config->persist_asked = wanted;
        buf_append_format(out,
                          PROGRAM ": 'appendonly yes' asks for persist %s, unless the cluster "
                                  "already has a mode\n",
                          persist_mode_name(wanted));
    }
}

static bool derive_directories(struct config *config, struct buf *out)
{
    if (config->state_dir[0] == '\0') {
        snprintf(config->state_dir, sizeof(config->state_dir), "./torc-%u",
                 config_main_port(config));
    }
    if (config->data_dir[0] == '\0' &&
        snprintf(config->data_dir, sizeof(config->data_dir), "%s/data", config->state_dir) >
            CONFIG_PATH_SIZE_MAX) {
        buf_append_text(out, PROGRAM ": --state-dir is too long to hold the data directory; "
                                     "give --data-dir\n");
        return false;
    }
    return true;
}

#define FLASH_SIZE_MIN (4u * 1024 * 1024)

static bool check_flash(const struct config *config, struct buf *out)
{
    const bool has_flash = config->flash_dir[0] != '\0';
    const char *fault =
        !has_flash ? (config->flash_size == 0 ? NULL : "--flash-size needs --flash-dir")
        : config->flash_size < FLASH_SIZE_MIN ? "--flash-dir needs a --flash-size of at least 4mb"
        : config->persist != PERSIST_OFF ? "--flash-dir cannot be used with --persist: checkpoints "
                                           "and loads need all values in memory"
                                         : NULL;
    if (fault != NULL) {
        buf_append_format(out, PROGRAM ": %s\n", fault);
    }
    return fault == NULL;
}

/* "memory 512" is half a kilobyte, not half a gigabyte. */
static void warn_of_little_memory(const struct config *config, struct buf *out)
{
    uint64_t bytes = atomic_load_explicit(&config->memory_bytes_max, memory_order_relaxed);
    if (bytes > 0 && bytes < MEMORY_PLAUSIBLE_MIN) {
        buf_append_format(out,
                          PROGRAM ": warning: --memory is %llu bytes, which no key fits into; "
                                  "megabytes are written 512mb\n",
                          (unsigned long long)bytes);
    }
}

static enum config_outcome print_and_exit(const char *argument, struct buf *out)
{
    if (strcmp(argument, "--help") == 0) {
        config_help(out);
    } else {
        buf_append_text(out, PROGRAM " " TORC_VERSION "\n");
    }
    return CONFIG_EXIT_OK;
}

static bool asks_for_text(const char *argument)
{
    return strcmp(argument, "--help") == 0 || strcmp(argument, "--version") == 0;
}

enum config_outcome config_parse_text(struct config *config, int argc, char **argv, struct buf *out)
{
    config_defaults(config);
    /* Zero, NOT_GIVEN and empty mean "not given" until everything was read. */
    const unsigned threads = config->threads;
    config->threads = 0;
    config->memory_bytes_max = NOT_GIVEN;
    config->direct_port = config->http_port = config->bus_port = 0;
    config->announce_port = config->announce_direct_port = config->announce_bus_port = 0;
    config->state_dir[0] = config->data_dir[0] = '\0';
    config->persist = CHOICE_NOT_GIVEN;
    config->tls_clients = CHOICE_NOT_GIVEN;
    config->secret_mode = CHOICE_NOT_GIVEN;
    struct redis_habits habits = {0};
    struct persist_words loose_words = {0};
    struct argument argument;
    /* The second pass refuses a stray word, after an unknown option as in "--save 60 1". */
    for (int i = 1; i < argc && is_option(argv[i]); i += argument.word_count) {
        if (asks_for_text(argv[i])) {
            return print_and_exit(argv[i], out);
        }
        if (!take_argument(argc, argv, i, &argument, out)) {
            return CONFIG_EXIT_USAGE;
        }
        if (bytes_equal(argument.name, BYTES_LITERAL("config")) && argument.value != NULL &&
            !read_config(config, &habits, &loose_words, argument.value, out)) {
            return CONFIG_EXIT_USAGE;
        }
    }
    for (int i = 1; i < argc; i += argument.word_count) {
        if (!take_argument(argc, argv, i, &argument, out) ||
            !apply_argument(config, &argument, out)) {
            return CONFIG_EXIT_USAGE;
        }
        if (argument.value != NULL) {
            redis_habits_note(&habits, argument.name, bytes_of(argument.value));
        }
    }
    if (!finish_encryption(config, out) || !config_derive_ports(config, out)) {
        return CONFIG_EXIT_USAGE;
    }
    config->threads_given = config->threads != 0;
    config->memory_given = config->memory_bytes_max != NOT_GIVEN;
    config->threads = config->threads_given ? config->threads : threads;
    config->memory_bytes_max = config->memory_given ? config->memory_bytes_max : 0;
    warn_of_little_memory(config, out);
    finish_persistence(config, &loose_words, out);
    if (!derive_directories(config, out) || !check_flash(config, out)) {
        return CONFIG_EXIT_USAGE;
    }
    redis_habits_apply(&habits, &loose_words, config, out);
    return CONFIG_RUN;
}

static void find_log_format(struct config *config, int argc, char **argv)
{
    struct buf ignored = {0};
    for (int i = 1; i < argc; i++) {
        struct argument argument;
        if (take_argument(argc, argv, i, &argument, &ignored) && argument.value != NULL) {
            apply_if_log_format(config, argument.name, bytes_of(argument.value));
        }
    }
    buf_deinit(&ignored);
}

enum config_outcome config_parse(struct config *config, int argc, char **argv)
{
    struct buf text = {0};
    enum config_outcome outcome = config_parse_text(config, argc, argv, &text);
    if (outcome == CONFIG_EXIT_USAGE) {
        find_log_format(config, argc, argv);
    }
    if (outcome != CONFIG_EXIT_OK && config->log_format == LOG_JSON) {
        config_notices_write_json(buf_bytes(&text), outcome == CONFIG_EXIT_USAGE);
    } else {
        FILE *stream = outcome == CONFIG_EXIT_OK ? stdout : stderr;
        fwrite(buf_head(&text), 1, buf_size(&text), stream);
        fflush(stream);
    }
    buf_deinit(&text);
    return outcome;
}
