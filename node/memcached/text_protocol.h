/* memcached's text protocol, with its meta commands. Only for the files of this folder. */
#ifndef TORC_NODE_MEMCACHED_TEXT_PROTOCOL_H
#define TORC_NODE_MEMCACHED_TEXT_PROTOCOL_H

#include "node/memcached/line_words.h"
#include "node/memcached/reply.h"
#include "node/memcached/translator.h"

#define TEXT_BAD_FORMAT "CLIENT_ERROR bad command line format"

/* In the `detail` of a meta command's entry, each flag to return is its letter. These are special:
 */
#define RETURN_OPAQUE 'O'     /* followed by a byte with the size, and the opaque token */
#define RETURN_BASE64_KEY 'b' /* k, if the key is in base64 */
#define RETURN_TTL_BEFORE 'p' /* t, in front of the flag that changes the expiry */
#define RETURN_UNLESS 'C'     /* comes first; 8 bytes follow: no value if the item has this token */

/* Each of these reads from input that is not empty, and returns how many bytes it has used. 0: it
 * needs more input. */
size_t text_read_request(struct translator *self, struct bytes input);
size_t text_read_keys(struct translator *self, struct bytes input);

/* Handle one line each. */
void meta_get(struct translator *self, const struct line *line);
void meta_set(struct translator *self, const struct line *line);
void meta_delete(struct translator *self, const struct line *line);
void meta_arithmetic(struct translator *self, const struct line *line);
void meta_debug(struct translator *self, const struct line *line);

/* Appends the reply to the codec's output, which has room for REPLY_HEAD_SIZE_MAX bytes. True if
 * the item's value is to follow. */
bool text_write_reply(struct translator *self, const struct pending *pending,
                      const struct node_reply *reply);

#endif
