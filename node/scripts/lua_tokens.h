/*
 * Splits the text of a Lua 5.1 program into tokens (reference manual, section 2.1). It agrees with
 * Lua on every text that compiles, and terminates on any other text. Pure; allocates nothing.
 */
#ifndef TORC_NODE_SCRIPTS_LUA_TOKENS_H
#define TORC_NODE_SCRIPTS_LUA_TOKENS_H

#include "base/bytes.h"

enum token_kind {
    TOKEN_END,
    TOKEN_INVALID,
    TOKEN_NAME,
    TOKEN_SYMBOL, /* a keyword, an operator or punctuation */
    TOKEN_NUMBER,
    TOKEN_STRING,
};

struct token {
    enum token_kind kind;
    /* Borrowed from the program. For a string this is its value, or empty if the string has escapes
     * or long brackets. */
    struct bytes text;
};

/* Takes the next token from the front of the text, and the blanks and comments before it. */
struct token lua_token_next(struct bytes *text);

#endif
