#include "node/access/user.h"

#include "base/limits.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdlib.h>

static const char hex_digits[] = "0123456789abcdef";

/* ---- creating and destroying ---- */

const char *user_name_fault(struct bytes name)
{
    static_assert(USER_NAME_SIZE_MAX == 255, "the text below names the limit");
    if (name.size == 0 || name.size > USER_NAME_SIZE_MAX) {
        return "Usernames must have 1 to 255 bytes";
    }
    return word_is_plain(name) ? NULL : "Usernames can't contain spaces or null characters";
}

struct user *user_create(struct bytes name, uint64_t id)
{
    struct user *user = calloc(1, sizeof(*user) + name.size + 1);
    struct selector *root = user == NULL ? NULL : calloc(1, sizeof(*root));
    if (root == NULL) {
        free(user);
        return NULL;
    }
    atomic_init(&user->references, 1);
    user->id = id;
    user->selectors = root;
    user->selector_count = 1;
    memcpy(user->name, name.data, name.size);
    return user;
}

static void clear_selectors(struct user *user)
{
    while (user->selector_count > 1) {
        selector_deinit(&user->selectors[--user->selector_count]);
    }
}

static void reset(struct user *user)
{
    user->enabled = user->nopass = user->skips_sanitizing = false;
    words_clear(&user->passwords);
    clear_selectors(user);
    selector_deinit(&user->selectors[0]);
}

struct user *user_retain(struct user *user)
{
    atomic_fetch_add(&user->references, 1);
    return user;
}

void user_release(struct user *user)
{
    if (user != NULL && atomic_fetch_sub(&user->references, 1) == 1) {
        reset(user);
        free(user->selectors);
        free(user);
    }
}

/* ---- passwords ---- */

struct password_hash password_hash(struct bytes password)
{
    struct password_hash hash = {{0}};
    unsigned char digest[SHA256_DIGEST_LENGTH];
    if (SHA256((const unsigned char *)password.data, password.size, digest) != NULL) {
        for (size_t i = 0; i < sizeof(digest); i++) {
            hash.digits[2 * i] = hex_digits[digest[i] >> 4];
            hash.digits[2 * i + 1] = hex_digits[digest[i] & 0xf];
        }
    }
    return hash;
}

bool user_accepts(const struct user *user, const struct password_hash *hash)
{
    bool matches = user->nopass;
    for (size_t i = 0; i < user->passwords.count; i++) {
        matches |=
            CRYPTO_memcmp(user->passwords.items[i].text.data, hash->digits, sizeof(*hash)) == 0;
    }
    return matches && user->enabled;
}

static bool is_hash(struct bytes text)
{
    bool valid = text.size == sizeof(struct password_hash);
    for (size_t i = 0; i < text.size && valid; i++) {
        valid = memchr(hex_digits, text.data[i], sizeof(hex_digits) - 1) != NULL;
    }
    return valid;
}

static const char *apply_password_rule(struct user *user, struct bytes rule)
{
    const char sign = rule.data[0];
    struct bytes text = bytes_after(rule, 1);
    struct password_hash hash;
    if (sign == '>' || sign == '<') {
        hash = password_hash(text);
        text = (struct bytes){hash.digits, sizeof(hash)};
    }
    if (!is_hash(text)) {
        return "The password hash must be exactly 64 characters and contain only lowercase "
               "hexadecimal characters";
    }
    struct word *known = words_find(&user->passwords, text);
    if (sign == '>' || sign == '#') {
        user->nopass = false;
        return known != NULL ? NULL : words_add(&user->passwords, text, 0);
    }
    if (known == NULL) {
        return "The password you are trying to remove from the user does not exist";
    }
    words_remove(&user->passwords, known);
    return NULL;
}

/* ---- rules ---- */

static bool begins_with_any(struct bytes rule, const char *signs)
{
    return rule.size > 0 && rule.data[0] != '\0' && strchr(signs, rule.data[0]) != NULL;
}

static bool closes_selector(struct bytes rule)
{
    return rule.size > 0 && rule.data[rule.size - 1] == ')';
}

/* The first of the rules begins with "(", and the last ends with ")". Sets *last to the last word
 * that was read. */
static const char *add_selector(struct user *user, const struct rule_reader *reader,
                                const struct bytes *rules, size_t count, struct bytes *last)
{
    if (user->selector_count > USER_SELECTORS_MAX) {
        return "Too many selectors";
    }
    struct selector *all = realloc(user->selectors, (user->selector_count + 1) * sizeof(*all));
    if (all == NULL) {
        return "Out of memory";
    }
    user->selectors = all;
    struct selector *selector = &all[user->selector_count++];
    *selector = selector_initial(reader);
    const char *fault = NULL;
    for (size_t i = 0; i < count; i++) {
        struct bytes text = bytes_after(rules[i], i == 0 ? 1 : 0);
        text.size -= i + 1 == count ? 1 : 0;
        while (fault == NULL && (*last = word_next(&text)).size > 0) {
            /* In the user's description, such a word would end the selector early. */
            fault = closes_selector(*last) ? RULE_SYNTAX_ERROR
                                           : selector_apply(selector, reader, *last);
        }
    }
    return fault;
}

static const char *apply_rule(struct user *user, const struct rule_reader *reader,
                              struct bytes rule)
{
    const bool on = bytes_equal_nocase(rule, "on");
    const bool nopass = bytes_equal_nocase(rule, "nopass");
    const bool skips = bytes_equal_nocase(rule, "skip-sanitize-payload");
    if (on || bytes_equal_nocase(rule, "off")) {
        user->enabled = on;
    } else if (nopass || bytes_equal_nocase(rule, "resetpass")) {
        user->nopass = nopass;
        words_clear(&user->passwords);
    } else if (skips || bytes_equal_nocase(rule, "sanitize-payload")) {
        user->skips_sanitizing = skips;
    } else if (bytes_equal_nocase(rule, "clearselectors")) {
        clear_selectors(user);
    } else if (bytes_equal_nocase(rule, "reset")) {
        reset(user);
        user->selectors[0] = selector_initial(reader);
    } else if (begins_with_any(rule, "><#!")) {
        return apply_password_rule(user, rule);
    } else if (rule.size > 0) {
        return selector_apply(&user->selectors[0], reader, rule);
    }
    return NULL;
}

/* Errors reach logs. A word that is not a permission may be a password, so only its position is
 * shown. */
static void explain(struct buf *error, struct bytes rule, size_t index, const char *fault)
{
    buf_append_text(error, "Error in ACL SETUSER modifier ");
    if (begins_with_any(rule, "+-~%&") || database_set_is_rule(rule)) {
        buf_append_format(error, "'%.*s': %s", word_shown(rule), rule.data, fault);
    } else {
        buf_append_format(error, "'(number %zu)': %s", index + 1, fault);
    }
}

bool user_apply(struct user *user, const struct rule_reader *reader, const struct bytes *rules,
                size_t count, struct buf *error)
{
    for (size_t first = 0, last = 0; first < count; first = ++last) {
        struct bytes rule = rules[first];
        const bool is_selector = begins_with_any(rule, "(");
        while (is_selector && last < count && !closes_selector(rules[last])) {
            last++;
        }
        if (last == count) {
            buf_append_format(error, "Unmatched parenthesis in acl selector starting at '%.*s'.",
                              word_shown(rule), rule.data);
            return false;
        }
        const char *fault = is_selector
                                ? add_selector(user, reader, rules + first, last - first + 1, &rule)
                                : apply_rule(user, reader, rule);
        if (fault != NULL) {
            explain(error, rule, first, fault);
            return false;
        }
    }
    return true;
}

bool user_apply_text(struct user *user, const struct rule_reader *reader, struct bytes text,
                     struct buf *error)
{
    struct bytes *rules = malloc((text.size / 2 + 2) * sizeof(*rules));
    size_t count = 0;
    if (rules == NULL) {
        buf_append_text(error, "out of memory");
        return false;
    }
    while ((rules[count] = word_next(&text)).size > 0) {
        count++;
    }
    const bool applied = user_apply(user, reader, rules, count, error);
    free(rules);
    return applied;
}

bool user_limits_databases(const struct user *user)
{
    bool limited = false;
    for (size_t i = 0; i < user->selector_count; i++) {
        limited = limited || user->selectors[i].databases.limited;
    }
    return limited;
}

static void describe(const struct user *user, bool stored, struct buf *out)
{
    buf_append_format(out, "%s%s %ssanitize-payload", user->enabled ? "on" : "off",
                      user->nopass ? " nopass" : "", user->skips_sanitizing ? "skip-" : "");
    for (size_t i = 0; i < user->passwords.count; i++) {
        buf_append_format(out, " #%s", user->passwords.items[i].text.data);
    }
    selector_describe(&user->selectors[0], stored, out);
    for (size_t i = 1; i < user->selector_count; i++) {
        buf_append_text(out, " ");
        const size_t first_space = buf_size(out);
        selector_describe(&user->selectors[i], stored, out);
        buf_append_text(out, ")");
        if (!out->failed) {
            buf_head(out)[first_space] = '(';
        }
    }
}

void user_describe(const struct user *user, struct buf *out)
{
    describe(user, false, out);
}

void user_describe_stored(const struct user *user, struct buf *out)
{
    describe(user, true, out);
}
