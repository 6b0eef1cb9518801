#include "node/commands/item/item_format.h"

#include "node/resp/number.h"

#include <assert.h>
#include <string.h>

/* ---- options ---- */

/* The letter of each bit of enum item_option, from the lowest on. */
static const char option_letters[] = "FTMCENRDJIx-cwnudr";
static const char mode_letters[] = "SERAP"; /* by enum item_mode, as in the meta protocol */

static_assert(ITEM_TOUCH_FIRST == 1 << (sizeof(option_letters) - 2), "one letter for each option");

static size_t format_argument(const struct item_options *options, unsigned option, char *out)
{
    switch (option) {
    case ITEM_CLIENT_FLAGS: return format_uint64(out, options->client_flags);
    case ITEM_EXPIRY: return format_int64(out, options->expiry);
    case ITEM_MODE: *out = mode_letters[options->mode]; return 1;
    case ITEM_COMPARE: return format_uint64(out, options->compare);
    case ITEM_NEW_TOKEN: return format_uint64(out, options->new_token);
    case ITEM_VIVIFY: return format_int64(out, options->vivify);
    case ITEM_RECACHE: return format_int64(out, options->recache);
    case ITEM_DELTA: return format_uint64(out, options->delta);
    case ITEM_INITIAL: return format_uint64(out, options->initial);
    default: return 0;
    }
}

size_t item_options_format(const struct item_options *options, char out[ITEM_OPTIONS_SIZE_MAX])
{
    size_t size = 0;
    for (unsigned left = options->given; left != 0; left &= left - 1) {
        const int bit = __builtin_ctz(left);
        if (size > 0) {
            out[size++] = ' ';
        }
        out[size++] = option_letters[bit];
        size += format_argument(options, 1u << bit, out + size);
    }
    assert(size <= ITEM_OPTIONS_SIZE_MAX);
    return size;
}

/* -1 if the letter is not among them. */
static int index_of(const char *letters, char letter)
{
    for (int i = 0; letters[i] != '\0'; i++) {
        if (letters[i] == letter) {
            return i;
        }
    }
    return -1;
}

static bool parse_client_flags(struct bytes text, uint32_t *out)
{
    uint64_t number = 0;
    const bool is_valid = parse_uint64(text, &number) && number <= UINT32_MAX;
    *out = (uint32_t)number;
    return is_valid;
}

static bool parse_mode(struct bytes text, enum item_mode *out)
{
    const int mode = text.size == 1 ? index_of(mode_letters, text.data[0]) : -1;
    *out = mode < 0 ? ITEM_SET : (enum item_mode)mode;
    return mode >= 0;
}

static bool parse_argument(struct bytes text, unsigned option, struct item_options *out)
{
    switch (option) {
    case ITEM_CLIENT_FLAGS: return parse_client_flags(text, &out->client_flags);
    case ITEM_EXPIRY: return parse_int64(text, &out->expiry);
    case ITEM_MODE: return parse_mode(text, &out->mode);
    case ITEM_COMPARE: return parse_uint64(text, &out->compare);
    case ITEM_NEW_TOKEN: return parse_uint64(text, &out->new_token);
    case ITEM_VIVIFY: return parse_int64(text, &out->vivify);
    case ITEM_RECACHE: return parse_int64(text, &out->recache);
    case ITEM_DELTA: return parse_uint64(text, &out->delta);
    case ITEM_INITIAL: return parse_uint64(text, &out->initial);
    default: return text.size == 0;
    }
}

bool item_options_parse(struct bytes text, unsigned allowed, struct item_options *out)
{
    *out = (struct item_options){.delta = 1};
    for (size_t at = 0, end = 0; at < text.size; at = end + 1) {
        const int bit = index_of(option_letters, text.data[at]);
        const unsigned option = bit < 0 ? 0 : 1u << bit;
        end = at + 1;
        while (end < text.size && text.data[end] != ' ') {
            end++;
        }
        if ((option & allowed & ~out->given) == 0 ||
            !parse_argument((struct bytes){text.data + at + 1, end - at - 1}, option, out)) {
            return false;
        }
        out->given |= option;
    }
    return true;
}

/* ---- replies ---- */

#define HEAD_SIZE 14
#define DETAILS_SIZE 24

static_assert(HEAD_SIZE + DETAILS_SIZE == ITEM_REPLY_HEAD_SIZE_MAX, "the largest head");
static_assert(sizeof(struct item_details) == DETAILS_SIZE, "the struct is the format");
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "so are the format's numbers");

size_t item_reply_encode_head(const struct item_reply *reply, char out[ITEM_REPLY_HEAD_SIZE_MAX])
{
    out[0] = (char)reply->status;
    out[1] = (char)reply->state;
    memcpy(out + 2, &reply->client_flags, sizeof(reply->client_flags));
    memcpy(out + 6, &reply->token, sizeof(reply->token));
    if ((reply->state & ITEM_HAS_DETAILS) == 0) {
        return HEAD_SIZE;
    }
    memcpy(out + HEAD_SIZE, &reply->details, DETAILS_SIZE);
    return HEAD_SIZE + DETAILS_SIZE;
}

bool item_reply_decode(struct bytes bulk, struct item_reply *out)
{
    if (bulk.size < HEAD_SIZE || (uint8_t)bulk.data[0] > ITEM_NOT_NUMBER) {
        return false;
    }
    out->status = (enum item_status)bulk.data[0];
    out->state = (uint8_t)bulk.data[1];
    memcpy(&out->client_flags, bulk.data + 2, sizeof(out->client_flags));
    memcpy(&out->token, bulk.data + 6, sizeof(out->token));
    out->details = (struct item_details){0};
    size_t head_size = HEAD_SIZE;
    if ((out->state & ITEM_HAS_DETAILS) != 0) {
        head_size += DETAILS_SIZE;
        if (bulk.size < head_size) {
            return false;
        }
        memcpy(&out->details, bulk.data + HEAD_SIZE, DETAILS_SIZE);
    }
    out->value = bytes_after(bulk, head_size);
    return true;
}
